import type { Quota } from '../security/index.ts'
import type { DataContext } from './api.ts'

/** A missing client id counts as the empty one, so that it escapes no default quota. */
export function quotaOf(kind: 'produce' | 'fetch', { services, session, clientId }: DataContext): Quota | undefined {
  return services.quotas[kind].of(services.coordination.image, session.principal.name, clientId ?? '')
}

/** Counts bytes, and throttles the connection if they exceed the quota. Returns false if they must not be sent. */
export function charge(quota: Quota, bytes: number, { services, session }: DataContext): boolean {
  const nowMs = services.platform.clock.monotonic()
  const { throttleMs, isWithheld } = quota.charge(bytes, nowMs)
  session.throttledUntilMs = Math.max(session.throttledUntilMs, nowMs + throttleMs)
  return !isWithheld
}
