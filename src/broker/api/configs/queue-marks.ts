import { queueMarkChanges, queuesResource } from '../../../control-plane/metadata/index.ts'
import { messageOf } from '../../../foundation/base/index.ts'
import type { RequestContext } from '../api.ts'

const timeoutMs = 60_000

/**
 * Marks those of the topics as queues whose jobs the client may add or run. The response does not wait for the controller,
 * because a queue must open without one. After a failure the next client's request tries again.
 */
export function markQueues(
  names: readonly string[],
  limitedGroup: string | null,
  { permissions, services }: RequestContext,
): void {
  if (limitedGroup !== null && !permissions.has('alterConfigs', 'group', limitedGroup)) return
  const { image, admin } = services.coordination
  const topicIds = names
    .filter((name) => permissions.has('write', 'topic', name) || permissions.has('read', 'topic', name))
    .flatMap((name) => image.topics.byName(name)?.topicId ?? [])
  const changes = queueMarkChanges(image, topicIds, limitedGroup)
  if (changes.size === 0) return
  admin
    .alterConfigs([{ ...queuesResource, changes, replaces: false }], { timeoutMs, validateOnly: false })
    .catch((error: unknown) =>
      services.log.warn({ topics: names, error: messageOf(error) }, 'topics not marked as queues'),
    )
}
