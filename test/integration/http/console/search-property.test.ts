/** Compares the console's search with a plain scan of the records that the test has written. */
import * as fc from 'fast-check'
import { Kafka, logLevel, Partitioners } from 'kafkajs'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { deleteRecords } from '../../../../src/client/engine/index.ts'
import type { Responses } from '../../../../src/http/console/api/calls.ts'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { callConsole, withClient, write } from '../../../support/http/console.ts'
import { seedsOf, seriesLength } from '../../../support/seeds.ts'

const startMs = Date.now() - 86_400_000
const pageSize = 50
let broker: Broker
let url: string

beforeAll(async () => {
  broker = await startBroker({ config: { 'transaction.state.log.num.partitions': 1 } })
  url = await broker.console()
})
afterAll(() => broker.stop())

interface Written {
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly value: string
  readonly isAborted: boolean
}

/** Runs of records in one partition each. `shiftMs` makes a run a replay of old records, or that of a clock that is ahead. */
const topicPlan = fc.record({
  partitionCount: fc.integer({ min: 1, max: 6 }),
  deletedCounts: fc.array(fc.nat(20), { minLength: 6, maxLength: 6 }),
  runs: fc.array(
    fc.record({
      partition: fc.nat(5),
      jitters: fc.oneof(
        ...[2, 12, 120].map((maxLength) => fc.array(fc.nat(30), { minLength: 1, maxLength, size: 'max' })),
      ),
      shiftMs: fc.constantFrom(0, 0, 0, 0, -500, -3_600_000, 3_600_000),
      end: fc.constantFrom('none', 'none', 'none', 'none', 'commit', 'abort'),
    }),
    { minLength: 20, maxLength: 40 },
  ),
})

/** Returns the records that are left, by offset. Markers and deletions leave gaps. */
async function fill(topic: string, seed: number, isInOrder = false): Promise<Written[]> {
  const { partitionCount, deletedCounts, runs } = (await fc.sample(topicPlan, { seed, numRuns: 1 }))[0]!
  await callConsole(url, 'createTopic', { topic, partitions: partitionCount })
  const producer = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING }).producer({
    transactionalId: topic,
    createPartitioner: Partitioners.DefaultPartitioner,
    retry: { initialRetryTime: 10, retries: 30 },
  })
  await producer.connect()
  onTestFinished(() => producer.disconnect())
  const ends = Array<number>(partitionCount).fill(0)
  const all: Written[] = []
  for (const { jitters, shiftMs, end, ...run } of runs) {
    const partition = run.partition % partitionCount
    const records = jitters.map((jitter, index) => ({
      partition,
      offset: ends[partition]!++,
      timestamp: startMs + 10 * (all.length + index) + (isInOrder ? 0 : jitter + shiftMs),
      value: `${jitter === 0 ? 'rare' : 'plain'} ${all.length + index}`,
      isAborted: end === 'abort',
    }))
    all.push(...records)
    if (end === 'none')
      await write(
        broker,
        topic,
        records.map(({ offset: _offset, isAborted: _isAborted, ...record }) => record),
      )
    else {
      const transaction = await producer.transaction()
      await transaction.send({ topic, messages: records.map((each) => ({ ...each, timestamp: `${each.timestamp}` })) })
      await transaction[end]()
      ends[partition]!++
      const stableEnd = async () => (await callConsole(url, 'messages', { topic, partition })).ends[0]?.endOffset
      await expect.poll(stableEnd, { timeout: 60_000 }).toBe(ends[partition])
    }
  }
  const cuts = ends.map((end, partition) => ({
    topic,
    partition,
    beforeOffset: Math.min(end, deletedCounts[partition]!),
  }))
  await withClient(broker, (cluster) => deleteRecords(cluster, cuts))
  return all.filter(({ partition, offset }) => offset >= cuts[partition]!.beforeOffset)
}

const nameOf = ({ partition, offset, value }: Pick<Written, 'partition' | 'offset'> & { value?: string | null }) =>
  `${partition}@${offset} ${value}`

test.each(seedsOf(seriesLength(4, 40)))(
  'the steps of a search give what a plain scan gives (seed %i)',
  async (seed) => {
    const topic = `seed-${seed}`
    const written = await fill(topic, seed)
    for (const query of [
      {},
      { text: 'rare' },
      { text: '1' },
      { uncommitted: true },
      { from: 'beginning' },
      { from: 'beginning', text: 'rare' },
    ]) {
      const label = JSON.stringify(query)
      let left = written.filter(
        ({ value, isAborted }) => value.includes(query.text ?? '') && (query.uncommitted || !isAborted),
      )
      if (query.from === undefined) left.reverse()
      let rest: Responses['messages']['rest'] | undefined
      do {
        const answer = await callConsole(url, 'messages', { topic, ...query, rest })
        const { records, reachedTimestamp } = answer
        // Each partition continues where it has stopped, without a gap or a repeat.
        for (const [partition, own] of Map.groupBy(records, (record) => record.partition)) {
          const next = left.filter((record) => record.partition === partition).slice(0, own.length)
          expect(own.map(nameOf), label).toEqual(next.map(nameOf))
          left = left.filter((record) => !next.includes(record))
        }
        const newerThan = (time: number | null | undefined) =>
          left.filter(({ timestamp }) => query.from === undefined && timestamp > (time ?? Number.POSITIVE_INFINITY))
        expect(newerThan(reachedTimestamp), `${label} claims a time that it has not searched`).toEqual([])
        const isShown = ({ partition }: Written) => records.some((record) => record.partition === partition)
        // A step may be longer than a page. The record at the page's end may then be a replay that newer ones follow.
        const fromPageEnd = records.slice(pageSize - 1).map(({ timestamp }) => timestamp)
        const pageEndMs = fromPageEnd.length === 0 ? undefined : Math.max(...fromPageEnd)
        const hidden = newerThan(pageEndMs).filter((record) => !isShown(record))
        expect(hidden, `${label} leaves out a partition with newer messages`).toEqual([])
        rest = answer.rest
      } while (rest.length > 0)
      expect(left, label).toEqual([])
    }
  },
)

test.each(seedsOf(seriesLength(2, 10)))(
  'with timestamps in order, a search gives the sorted scan (seed %i)',
  async (seed) => {
    const topic = `sorted-${seed}`
    const committed = (await fill(topic, seed, true)).filter(({ isAborted }) => !isAborted)
    for (const query of [{}, { text: '1' }, { from: 'beginning' }]) {
      const found: string[] = []
      let rest: Responses['messages']['rest'] | undefined
      do {
        const answer = await callConsole(url, 'messages', { topic, ...query, rest })
        // A transaction's marker has the time of today, so a step may add the matches of a partition that seems newer.
        const records = answer.records.slice(0, pageSize)
        const left = committed.filter((each) => each.value.includes(query.text ?? '') && !found.includes(nameOf(each)))
        expect(records.map(nameOf)).toEqual((query.from ? left : left.toReversed()).slice(0, pageSize).map(nameOf))
        found.push(...answer.records.map(nameOf))
        rest = answer.rest
      } while (rest.length > 0)
    }
  },
)

test.each([
  ['a replayed message at the end', 600, -3_600_000, 1],
  ['five replayed messages at the end', 600, -3_600_000, 5],
  ['a message from the future', 480, 3_600_000, 1],
])('%s leaves the newest messages of every partition in the first step', async (_name, position, shiftMs, count) => {
  const topic = `replay-${position}-${count}`
  await callConsole(url, 'createTopic', { topic, partitions: 6 })
  const records = Array.from({ length: 600 }, (_, n) => ({ partition: n % 6, timestamp: startMs + n, value: `${n}` }))
  const odd = Array(count).fill({ partition: 3, timestamp: startMs + shiftMs, value: 'odd' })
  await write(broker, topic, records.toSpliced(position, 0, ...odd))
  const values = (await callConsole(url, 'messages', { topic })).records.map(({ value }) => value)
  expect(values).toEqual(expect.arrayContaining(records.slice(-40).map(({ value }) => value)))
})
