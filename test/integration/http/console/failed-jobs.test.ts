import { afterAll, beforeAll, expect, test } from 'vitest'
import { deadLetterPrefix } from '../../../../src/client/engine/index.ts'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { callConsole, write } from '../../../support/http/console.ts'

const longWait = { timeout: 60_000 }
let broker: Broker
let url: string

beforeAll(async () => {
  broker = await startBroker()
  url = await broker.console()
})
afterAll(() => broker.stop())

const target = (topic: string) => ({ bootstrapServers: broker.brokers, topic })
const failedCountOf = async (group: string) => (await callConsole(url, 'queue', { group })).topics[0]?.failed

/** The group has the name of its topic, and no worker afterwards. Returns the input that names all the jobs. */
async function failJobs(topic: string, count: number) {
  await callConsole(url, 'createTopic', { topic })
  await using queue = await openQueue(target(topic))
  await queue.addMany(Array.from({ length: count }, (_, value) => ({ value, id: `job-${value}` })))
  await using _worker = await work({ ...target(topic), group: topic, concurrency: 50 }, (job) => job.reject('no'))
  await expect.poll(() => failedCountOf(topic), longWait).toBe(count)
  return { group: topic, jobs: Array.from({ length: count }, (_, offset) => ({ name: `${topic}-0@${offset}` })) }
}

/** Writes dead letters for these offsets directly, which is quicker than a worker. */
function writeLetters(topic: string, firstOffset: number, count: number): Promise<void> {
  const letters = Array.from({ length: count }, (_, index) => {
    const fields = { group: topic, topic, partition: '0', offset: `${firstOffset + index}` }
    return { headers: Object.entries(fields).map(([name, value]) => ({ key: deadLetterPrefix + name, value })) }
  })
  return write(broker, `dlq.${topic}`, letters)
}

test('two people who retry one job at the same moment run it once', async () => {
  const input = await failJobs('twice', 1)
  const results = await Promise.all([1, 2].map(() => callConsole(url, 'retryJobs', input)))
  expect(results.flatMap(({ retried }) => retried)).toEqual(['twice-0@0'])
  expect(await broker.records('twice')).toHaveLength(2)
})

test('a retry is finished although its visitor leaves halfway', async () => {
  const input = await failJobs('left', 200)
  const left = new AbortController()
  const retrying = fetch(`${url}api/retryJobs`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(input),
    signal: left.signal,
  })
  // The record after the letters is the claim, with which a retry begins.
  const isClaimed = async () => (await callConsole(url, 'topic', { topic: 'dlq.left' })).partitions[0]!.endOffset! > 200
  await expect.poll(isClaimed, { ...longWait, interval: 1 }).toBe(true)
  left.abort()
  await retrying.catch(() => undefined)
  await expect.poll(() => failedCountOf('left'), longWait).toBe(0)
  expect(await broker.records('left')).toHaveLength(400)
})

test('the oldest of 12,000 failed jobs is counted, reached by paging, found and retried', async () => {
  await failJobs('outage', 2)
  await writeLetters('outage', 2, 11_998)
  await expect
    .poll(async () => (await callConsole(url, 'queue', { group: 'outage' })).topics, longWait)
    .toMatchObject([{ failed: 12_000 }])
  const names = new Set<string>()
  let after: string | undefined
  do {
    const { failedJobs, nextFailed } = await callConsole(url, 'queue', { group: 'outage', after })
    for (const { name } of failedJobs) names.add(name)
    after = nextFailed
  } while (after !== undefined)
  expect(names.size).toBe(12_000)
  for (const id of ['job-0', 'outage-0@0']) {
    const { jobs } = await callConsole(url, 'findJob', { group: 'outage', id })
    expect(jobs).toMatchObject([{ state: 'failed', failed: { name: 'outage-0@0' } }])
  }
  const input = { group: 'outage', jobs: [{ name: 'outage-0@0' }] }
  expect(await callConsole(url, 'retryJobs', input)).toEqual({ retried: ['outage-0@0'], failures: [] })
  expect(await failedCountOf('outage')).toBe(11_999)
})

test('a list of failed jobs that would fill the memory is given up, and its count is unknown', async () => {
  await failJobs('scattered', 1)
  const letters = Array.from({ length: 12_000 }, (_, index) => {
    // Each partition takes a buffer of its own. The newest letters have only one.
    const fields = {
      group: 'scattered',
      topic: 'scattered',
      partition: `${index < 2000 ? index : 0}`,
      offset: `${index}`,
    }
    return { headers: Object.entries(fields).map(([name, value]) => ({ key: deadLetterPrefix + name, value })) }
  })
  await write(broker, 'dlq.scattered', letters)
  const input = { group: 'scattered', jobs: [{ name: 'scattered-0@0' }] }
  await expect(callConsole(url, 'discardJobs', input)).rejects.toThrow('rookery queues')
  const { topics, problems } = await callConsole(url, 'queue', { group: 'scattered' })
  expect(topics).toMatchObject([{ failed: null }])
  expect(problems).toContainEqual(expect.stringContaining('rookery queues'))
})

test("a reset past unique jobs, and their topic's deletion, are refused until they are cleared", async () => {
  await failJobs('held', 1)
  await using queue = await openQueue(target('held'))
  await queue.add(1, { id: 'a', unique: { for: '1h' } })
  await expect.poll(() => broker.records('held'), longWait).toHaveLength(2)
  const { topicId } = (await callConsole(url, 'queue', { group: 'held' })).topics[0]!
  const topic = { topic: 'held', topicId }
  const reset = () =>
    callConsole(url, 'resetOffsets', { group: 'held', offsets: [{ ...topic, partition: 0, newOffset: 2 }] })
  for (const call of [reset, () => callConsole(url, 'deleteTopic', topic)])
    await expect(call()).rejects.toThrow(/ids held.*queues clear held/)
  expect(await callConsole(url, 'clearQueue', { group: 'held', state: 'waiting', topics: [topic] })).toEqual({
    cleared: 1,
  })
  expect(await reset()).toEqual({ partitions: 1 })
})
