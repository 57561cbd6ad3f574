import { clearedStates, clearJobs, keptIdsText, requireClearable } from '../../../client/jobs/index.ts'
import { CachedQueueStats, listWaitMs } from './cached-queue-stats.ts'
import type { CallContext } from './call.ts'
import { requireSameTopic } from './image.ts'
import type { Input } from './input.ts'
import { groupOf } from './queues.ts'

/** Throws if `clearQueue` would refuse, so that the dialog can say so first. */
export async function previewClear(input: Input, { withClient }: CallContext): Promise<object> {
  const state = input.oneOf('state', clearedStates)
  if (state === 'failed') return {}
  await withClient(async (cluster) => {
    for (const each of input.list('topics'))
      await requireClearable(cluster, { groupId: groupOf(input), topic: each.text('topic') }, state)
  })
  return {}
}

/** Ends the jobs of one state in `topics`, as `queue.clear` does. */
export async function clearQueue(
  input: Input,
  context: CallContext,
): Promise<{ readonly cleared: number; readonly note?: string }> {
  const [groupId, state] = [groupOf(input), input.oneOf('state', clearedStates)]
  // A refusal for one topic must come before the first is cleared.
  await previewClear(input, context)
  return await context.withClient(async (cluster) => {
    const stats = new CachedQueueStats(cluster, context, { maxListed: 0, waitMs: listWaitMs.anyJob })
    let [cleared, keepsIds] = [0, false]
    for (const each of input.list('topics')) {
      const topic = each.text('topic')
      // Failed jobs outlast their topic.
      if (state !== 'failed') await requireSameTopic(cluster, each)
      // Logged first, because it may end some jobs and then fail.
      context.audit('clearing a queue from the console', {
        resource: `topic ${topic}`,
        value: { group: groupId, state },
      })
      const result = await clearJobs(cluster, stats, { groupId, topic }, state)
      cleared += result.cleared
      keepsIds ||= result.keepsIds === true
    }
    return { cleared, ...(keepsIds && { note: keptIdsText }) }
  }, 'read_committed')
}
