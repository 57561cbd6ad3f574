import { counted } from '../../foundation/base/index.ts'
import { checkInteger, invalid, timeoutOf } from './arguments.ts'
import { type BrokerRecord, recordLine } from './broker-record.ts'
import { ObservationError } from './errors.ts'
import { lazyDecoding } from './lazy-decoding.ts'
import type { Observation } from './observation.ts'
import { TopicReader } from './topic-reader.ts'
import type { RecordPredicate, RecordsOptions } from './types.ts'

/** Records that a timeout's message shows. */
const shownRecords = 5

/** Waits only for partitions that have no leader: a result never lacks a partition. */
export async function readRecords(
  observation: Observation,
  topic: string,
  options: RecordsOptions,
): Promise<BrokerRecord[]> {
  const timeoutMs = timeoutOf(options)
  const selection = new Selection(observation, topic, options)
  const { reader } = selection
  const check = async (wake: () => void) => {
    const records = await selection.read(wake)
    if (!reader.exists && observation.newest !== undefined) {
      throw new ObservationError('UNKNOWN_TOPIC', `There is no topic ${topic}${observation.existingTopics()}`)
    }
    const failure = reader.errors.find(({ cause }) => cause !== undefined)
    if (failure !== undefined) throw failure
    return reader.exists && reader.errors.length === 0 ? records : undefined
  }
  const describe = () => reader.errors[0]?.message ?? `Topic ${topic} cannot be read: no broker is running`
  return await observation.until(timeoutMs, check, describe, 'UNREADABLE').finally(() => reader.close())
}

export async function waitForRecords(
  observation: Observation,
  topic: string,
  count: number,
  options: RecordsOptions,
): Promise<BrokerRecord[]> {
  checkInteger('The number of records', count, 1)
  const timeoutMs = timeoutOf(options)
  const selection = new Selection(observation, topic, options)
  const { reader } = selection
  let selected: BrokerRecord[] = []
  const check = async (wake: () => void) => {
    selected = await selection.read(wake)
    return selected.length >= count ? selected : undefined
  }
  const describe = () => {
    const { partition, where } = options
    const wanted = counted(count, where === undefined ? 'record' : 'matching record')
    const location = partition === undefined ? '' : ` in partition ${partition}`
    const matched = where === undefined || !reader.exists ? '' : `${selected.length} matched; `
    const found = `${matched}${reader.summary()}${newestRecords(reader.records)}`
    return `Topic ${topic} did not have ${wanted}${location} within ${timeoutMs} ms: ${found}`
  }
  return await observation.until(timeoutMs, check, describe).finally(() => reader.close())
}

function newestRecords(records: readonly BrokerRecord[]): string {
  const newest = records.toSorted((left, right) => left.timestamp - right.timestamp).slice(-shownRecords)
  if (newest.length === 0) return ''
  const title = newest.length < records.length ? `The newest ${newest.length} records` : 'The records'
  return `\n${title}:${newest.map((record) => `\n  ${recordLine(record)}`).join('')}`
}

/** The records of a topic that the options select. */
class Selection {
  readonly reader: TopicReader
  readonly #checkPartition: () => void
  readonly #decode: ReturnType<typeof lazyDecoding>
  readonly #where: RecordPredicate | undefined
  readonly #matches = new WeakMap<BrokerRecord, boolean>()

  constructor(observation: Observation, topic: string, options: RecordsOptions) {
    const { partition, where } = options
    if (partition !== undefined) checkInteger('partition', partition, 0)
    if (where !== undefined && typeof where !== 'function') throw invalid('where', 'a function', where)
    this.reader = new TopicReader(observation, topic, options)
    this.#checkPartition = () => observation.checkPartition(topic, partition ?? 0)
    this.#decode = lazyDecoding(observation, timeoutOf(options))
    this.#where = where
  }

  async read(wake: () => void): Promise<BrokerRecord[]> {
    this.#checkPartition()
    await this.reader.read(wake)
    const { records } = this.reader
    await this.#decode(records)
    const where = this.#where
    if (where === undefined) return records
    const unseen = records.filter((record) => !this.#matches.has(record))
    await Promise.all(unseen.map(async (record) => this.#matches.set(record, Boolean(await where(record)))))
    return records.filter((record) => this.#matches.get(record))
  }
}
