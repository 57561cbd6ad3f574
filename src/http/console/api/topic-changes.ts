import {
  alterConfigsUnlessOpeningCopy,
  type ConfigChange,
  createPartitions,
  createTopics,
  deleteRecords,
  deleteTopics,
  settingsWarnings,
} from '../../../client/engine/index.ts'
import { requireNoJobsInTopics, requireNoUnfinishedJobs } from '../../../client/jobs/index.ts'
import { parseWholeNumber, UsageError } from '../../../foundation/base/index.ts'
import { isInternalTopic, isMirrorKey, protectedChangeProblem, schemasTopic } from '../../../foundation/config/index.ts'
import type { CallContext } from './call.ts'
import { imageOf, requireSameTopic } from './image.ts'
import type { Input } from './input.ts'
import { sizeOf } from './range-size.ts'
import { endsOf, readableRanges } from './ranges.ts'
import { CallRefusedError } from './visitor.ts'

export async function createTopic(
  input: Input,
  { withClient, audit }: CallContext,
): Promise<{ readonly name: string }> {
  const name = input.text('topic')
  const partitions = input.has('partitions') ? input.number('partitions') : -1
  const replicationFactor = input.has('replicationFactor') ? input.number('replicationFactor', 32_767) : -1
  const [outcome] = await withClient((cluster) =>
    createTopics(cluster, [{ name, partitions, replicationFactor, configs: {} }]),
  )
  if (outcome?.error !== undefined) throw outcome.error
  audit('topic was created from the console', { resource: `topic ${name}`, value: { partitions, replicationFactor } })
  return { name }
}

export async function deleteTopic(input: Input, { withClient, audit }: CallContext): Promise<object> {
  const topic = changeableTopic(input)
  const [outcome] = await withClient(async (cluster) => {
    await requireNoJobsInTopics(cluster, [topic])
    await requireSameTopic(cluster, input)
    return await deleteTopics(cluster, [topic])
  })
  if (outcome?.error !== undefined) throw outcome.error
  audit('topic was deleted from the console', { resource: `topic ${topic}` })
  return {}
}

/** Deletes the records up to `ends`, which the visitor has seen. Without them, it takes the ends that the partitions have now. */
export function emptyTopic(input: Input, { withClient, audit }: CallContext): Promise<{ readonly offsets: number }> {
  const topic = changeableTopic(input)
  return withClient(async (cluster) => {
    const { ranges: whole, unreadable } = await readableRanges(cluster, [topic])
    const ends = input.has('ends') ? endsOf(input.list('ends')) : undefined
    const ranges = whole.map((range) => ({
      ...range,
      endOffset: ends ? Math.min(range.endOffset, ends.get(range.partition) ?? 0) : range.endOffset,
    }))
    if (unreadable.length > 0)
      throw new UsageError(`Nothing was deleted, because partition ${unreadable[0]!.partition} is offline`)
    const offsets = sizeOf(ranges)
    const cuts = ranges.map(({ partition, endOffset }) => ({ topic, partition, beforeOffset: endOffset }))
    await requireNoUnfinishedJobs(cluster, cuts)
    await requireSameTopic(cluster, input)
    // Logged first, because some partitions may be emptied although another fails.
    audit('emptying a topic from the console', { resource: `topic ${topic}`, value: { offsets } })
    await deleteRecords(cluster, cuts)
    return { offsets }
  })
}

/** `partitions` is the new total, so that sending the call twice adds them once. */
export async function addPartitions(input: Input, { withClient, audit }: CallContext): Promise<object> {
  const topic = changeableTopic(input)
  const partitions = input.number('partitions')
  const [outcome] = await withClient(async (cluster) => {
    await requireSameTopic(cluster, input)
    return await createPartitions(cluster, [topic], partitions)
  })
  if (outcome?.error !== undefined) throw outcome.error
  audit('partitions were added from the console', { resource: `topic ${topic}`, value: { partitions } })
  return {}
}

/** Sets one setting of a topic. A `value` of null removes it, so that the broker's applies. */
export async function alterTopic(input: Input, { node, withClient, audit }: CallContext): Promise<object> {
  const topic = changeableTopic(input)
  const change = changeOf(input)
  // The console acts as the node's own user, whom the broker would not refuse.
  if (node.config.values.authorizerClassName !== '') {
    const problem = protectedChangeProblem(imageOf(node).configs.of('topic', topic), [[change.key, change.value]])
    if (problem !== undefined) throw new CallRefusedError(403, `${problem}. Use \`rookery configs alter\``)
    // The value is unchanged. It is not sent, because it could undo a newer one that this node has not seen yet.
    if (isMirrorKey(change.key)) return {}
  }
  const refusal = await withClient(async (cluster) => {
    await requireSameTopic(cluster, input)
    return await alterConfigsUnlessOpeningCopy(cluster, { kind: 'topic', name: topic }, [change], false)
  })
  if (refusal !== undefined) throw refusal
  audit('topic setting was changed from the console', {
    resource: `topic ${topic}`,
    value: { [change.key]: change.value },
  })
  return {}
}

/** The warnings that `rookery topics alter` gives before the same change, and one about a lower limit of size. */
export async function previewAlterTopic(input: Input, { node, withClient }: CallContext): Promise<readonly string[]> {
  const [name, change] = [changeableTopic(input), changeOf(input)]
  const found = await withClient((cluster) => settingsWarnings(cluster, [{ kind: 'topic', name }], [change]))
  const warnings = found.map(({ text }) => text)
  const limit = change.key === 'max.message.bytes' ? parseWholeNumber(change.value ?? '') : undefined
  const present = node.topicConfig(name)?.maxMessageBytes ?? 0
  if (limit === undefined || limit >= present) return warnings
  return [...warnings, `Writes would fail for every batch of more than ${limit} bytes. Now ${present} are allowed`]
}

function changeOf(input: Input): ConfigChange {
  const value = input.fields.value === null ? null : input.text('value')
  return { operation: value === null ? 'delete' : 'set', key: input.text('key'), value }
}

/** Any change to one of these topics can lose groups, transactions or schemas. */
export function isProtectedTopic(name: string): boolean {
  return isInternalTopic(name) || name === schemasTopic
}

export function changeableTopic(input: Input): string {
  const topic = input.text('topic')
  if (isProtectedTopic(topic)) throw new UsageError(`${topic} is an internal topic, which the console does not change`)
  return topic
}
