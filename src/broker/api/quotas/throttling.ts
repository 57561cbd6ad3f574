import type { Quota } from '../../../control-plane/security/index.ts'
import type { DataContext } from '../api.ts'
import type { Session } from '../session.ts'

/** A missing client id counts as the empty one, so that it escapes no default quota. */
export function quotaOf(
  kind: 'produce' | 'fetch' | 'request',
  { services, session, clientId }: DataContext,
): Quota | undefined {
  return services.quotas[kind].of(services.coordination.image, session.principal.name, clientId ?? '')
}

/** Counts usage, and throttles the connection if it exceeds the quota. Returns false if fetched bytes must not be sent. */
export function charge(quota: Quota, amount: number, { services, session }: DataContext): boolean {
  const nowMs = services.platform.clock.monotonic()
  const { throttleMs, isWithheld } = quota.charge(amount, nowMs)
  throttle(session, nowMs, throttleMs)
  return !isWithheld
}

export function throttle(session: Session, nowMs: number, throttleMs: number): void {
  session.throttledUntilMs = Math.max(session.throttledUntilMs, nowMs + throttleMs)
}
