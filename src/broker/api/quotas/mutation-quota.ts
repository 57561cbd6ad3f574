import type { MutationQuota } from '../../../control-plane/security/index.ts'
import type { RequestContext } from '../api.ts'
import { throttle } from './throttling.ts'

export const mutationQuotaMessage =
  'The client has exceeded its controller_mutation_rate: retry after the throttle time'

interface Mutations<Change, Result> {
  /** False for the versions that lack THROTTLING_QUOTA_EXCEEDED. Their changes are made, and the client is paused. */
  readonly mayRefuse: boolean
  readonly validateOnly?: boolean
  /** The partitions that a change creates or deletes. */
  readonly partitionCountOf: (change: Change) => number
  /** Returns one result for each change. */
  readonly apply: (changes: readonly Change[]) => Promise<readonly Result[]>
}

/** Applies the changes that the client's `controller_mutation_rate` admits. The result of any other is undefined. */
export async function withinMutationQuota<Change, Result extends { readonly ok: boolean }>(
  changes: readonly Change[],
  context: RequestContext,
  { mayRefuse, validateOnly = false, partitionCountOf, apply }: Mutations<Change, Result>,
): Promise<readonly (Result | undefined)[]> {
  if (changes.length === 0) return []
  const { services, session } = context
  const quota = quotaOf(context)
  if (quota === undefined || validateOnly) return await apply(changes)
  const { clock } = services.platform
  const startMs = clock.monotonic()
  const costs: number[] = []
  for (const change of changes) {
    if (mayRefuse && quota.isExceeded(startMs)) break
    costs.push(Math.max(0, partitionCountOf(change)))
    quota.spend(costs.at(-1)!, startMs)
  }
  // Tokens are spent first, so that concurrent requests see them. Rejected changes get them back.
  const results = costs.length === 0 ? [] : await apply(changes.slice(0, costs.length))
  const nowMs = clock.monotonic()
  for (const [i, { ok }] of results.entries()) if (!ok) quota.spend(-costs[i]!, nowMs)
  // A client that can be refused is paused only when it is.
  if (!mayRefuse || costs.length < changes.length) throttle(session, nowMs, quota.throttleMs(nowMs))
  return changes.map((_, i) => results[i])
}

/** Charges topics that a Metadata request creates. Returns false if the client must ask again later. */
export function admitsAutoCreation(topicCount: number, context: RequestContext): boolean {
  const quota = quotaOf(context)
  if (quota === undefined) return true
  const { platform, config } = context.services
  const nowMs = platform.clock.monotonic()
  if (quota.isExceeded(nowMs)) return false
  quota.spend(topicCount * config.values.numPartitions, nowMs)
  return true
}

function quotaOf({ services, session, clientId, connection }: RequestContext): MutationQuota | undefined {
  if (connection.isInProcess) return undefined
  return services.quotas.mutation.of(services.coordination.image, session.principal.name, clientId ?? '')
}
