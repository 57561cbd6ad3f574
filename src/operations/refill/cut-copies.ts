/**
 * Copies in `cut-records/`. Each is only the end of a log, and its partition has usually gone on with other records at the same
 * offsets. So a copy is never mixed with whole logs.
 */
import { counted, suggested } from '../../foundation/base/index.ts'
import { isInternalTopic } from '../../foundation/config/index.ts'
import type { DescribedTopic } from '../copy/index.ts'
import type { FoundLog } from './found-logs.ts'

/** Earlier releases cut damaged logs without their topic id. Such a copy takes the id of the topic that has its name. */
export function withLiveTopicId(log: FoundLog, described: readonly DescribedTopic[]): FoundLog {
  if (log.kind !== 'records' || log.topicId !== null) return log
  return { ...log, topicId: described.find(({ name }) => name === log.topic)?.topicId ?? null }
}

/**
 * The logs that a refill uses. It takes cut copies only for a topic without whole logs, and only `into` a new name or if the
 * operator has named them. `passedOver` has a sentence for each topic whose copies stay.
 */
export function chooseSources(logs: readonly FoundLog[], into: string | undefined) {
  const whole = logs.filter(({ kind }) => kind === 'log')
  const wholeTopics = new Set(whole.map(({ topic }) => topic))
  const cuts = logs.filter(({ kind, topic }) => kind === 'records' && !isInternalTopic(topic))
  const isUsed = ({ topic, isNamed }: FoundLog) => isNamed || (into !== undefined && !wholeTopics.has(topic))
  const unused = Map.groupBy(
    cuts.filter((log) => !isUsed(log)),
    ({ topic }) => topic,
  )
  const passedOver = [...unused].map(([topic, { length }]) => {
    const command = wholeTopics.has(topic)
      ? suggested`rookery strays refill ${topic} --at TIME --into NEW-NAME`
      : suggested`rookery strays refill ${topic} --into NEW-NAME`
    const text = `Topic ${topic} has ${counted(length, 'copy', 'copies')} of records that were cut. To read them, run: ${command}`
    return { topic, text }
  })
  const named = logs.filter((log) => log.kind === 'records' && (isInternalTopic(log.topic) ? log.isNamed : isUsed(log)))
  return { sources: [...whole, ...named], passedOver }
}
