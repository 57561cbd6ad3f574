import { once } from 'node:events'
import { connect } from 'node:net'
import { gzipSync } from 'node:zlib'
import { CompressionTypes, Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Cluster } from '../../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { readableRanges } from '../../../../src/http/console/api/ranges.ts'
import { search } from '../../../../src/http/console/api/search.ts'
import { type Broker, startBroker, startCluster } from '../../../../src/index.ts'
import { callConsole, commit, write } from '../../../support/http/console.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { RookeryProcess } from '../../../support/processes/rookery-process.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const startMs = Date.now() - 3_600_000
const numbers = Array.from({ length: 900 }, (_, n) => n)
const longWait = { timeout: 60_000 }
let broker: Broker
let url: string

beforeAll(async () => {
  broker = await startBroker({
    topics: [{ name: 'numbers', partitions: 3 }, 'tail', 'aborted', 'large', 'heavy', 'packed'],
  })
  url = await broker.console()
  const records = numbers.map((n) => ({
    partition: n % 3,
    timestamp: startMs + n,
    key: `k${n % 100}`,
    value: `${n}`,
    headers: n % 400 === 0 ? { trace: `Über=${n}` } : {},
  }))
  await write(broker, 'numbers', records, 'gzip')
})
afterAll(() => broker.stop())

async function messageCounts(address: string) {
  return (await callConsole(address, 'topicUsage')).map(({ name, messages }) => [name, messages])
}

describe('messages', () => {
  test.each<[object, number[]]>([
    [{}, numbers.toReversed()],
    [{ from: 'beginning' }, numbers],
    [{ from: '298', partition: 1 }, [895, 898]],
    [{ from: '5000' }, []],
    [{ key: 'k1' }, [801, 701, 601, 501, 401, 301, 201, 101, 1]],
    [{ text: '7' }, numbers.filter((n) => `${n}`.includes('7')).reverse()],
    [{ text: 'über' }, [800, 400, 0]],
    [{ header: 'trace', from: '1' }, [400, 800]],
    [{ header: 'trace=Über=400' }, [400]],
  ])('the pages of search %j hold each match once', async (query, expected) => {
    const found: number[] = []
    let rest: readonly object[] | undefined
    do {
      const answer = await callConsole(url, 'messages', { topic: 'numbers', ...query, rest })
      expect(answer.records.length).toBeLessThanOrEqual(50)
      found.push(...answer.records.map(({ value }) => Number(value)))
      rest = answer.rest
    } while (rest.length > 0)
    expect(found.toSorted()).toEqual(expected.toSorted())
  })

  test('a search starts at a time', async () => {
    const { records } = await callConsole(url, 'messages', {
      topic: 'numbers',
      from: new Date(startMs + 896).toISOString(),
    })
    expect(records.map(({ value }) => value)).toEqual(['896', '897', '898', '899'])
  })

  test('a search merges partitions by time, and stops when its budget is used up', async () => {
    const platform = createRealPlatform()
    const cluster = await Cluster.connect({ platform, bootstrapServers: broker.bootstrapServers, timeoutMs: 60_000 })
    onTestFinished(() => cluster.close())
    const { ranges } = await readableRanges(cluster, ['numbers'])
    const run = (budgetMs: number) =>
      search(cluster, platform, {
        ranges,
        isNewestFirst: true,
        limit: 5,
        budgetMs,
        matches: ({ key }) => `${key}` === 'k1',
      })
    expect((await run(60_000)).records.map(({ value }) => Number(value))).toEqual([801, 701, 601, 501, 401])
    expect(await run(0)).toMatchObject({ records: [], rest: ranges.map((range) => ({ ...range, endOffset: 295 })) })
  })

  test.each([true, false])('a search of large records takes small steps (newest first: %s)', async (isNewestFirst) => {
    const platform = createRealPlatform()
    const cluster = await Cluster.connect({ platform, bootstrapServers: broker.bootstrapServers, timeoutMs: 60_000 })
    onTestFinished(() => cluster.close())
    await write(broker, 'heavy', Array(20).fill({ value: 'x'.repeat(900_000) }))
    const { ranges } = await readableRanges(cluster, ['heavy'])
    let readCount = 0
    const options = { isNewestFirst, limit: 50, matches: () => ++readCount > 0 }
    const first = await search(cluster, platform, { ...options, ranges, budgetMs: 0 })
    expect(readCount).toBeLessThan(12)
    expect(first.records).not.toEqual([])
    const second = await search(cluster, platform, { ...options, ranges: first.rest, budgetMs: 60_000 })
    const offsets = [...first.records, ...second.records].map(({ offset }) => offset)
    expect(isNewestFirst ? offsets.reverse() : offsets).toEqual(numbers.slice(0, ranges[0]!.endOffset))
  })

  test('a batch that is too large to unpack is named, and does not hide the others', async () => {
    const producer = new Kafka({ brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    for (const value of ['before', Buffer.alloc(33 * 2 ** 20), 'after']) {
      await producer.send({ topic: 'packed', compression: CompressionTypes.GZIP, messages: [{ value }] })
    }
    expect(await callConsole(url, 'messages', { topic: 'packed' })).toMatchObject({
      records: [{ value: 'after' }, { value: 'before' }],
      oversized: { partition: 0, offset: 1 },
    })
  })

  test('a tail returns the newest records of a burst and counts the rest', async () => {
    await write(broker, 'tail', [{ value: 'old' }])
    const { ends } = await callConsole(url, 'messages', { topic: 'tail' })
    await write(
      broker,
      'tail',
      numbers.map((value) => ({ value })),
    )
    const { records, left } = await callConsole(url, 'messages', { topic: 'tail', after: ends })
    expect([records.length, records[0]?.value, left]).toEqual([200, '899', 700])
  })

  test('an open transaction is reported, and aborted records are shown only on request', async () => {
    const producer = new Kafka({ brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING }).producer({
      transactionalId: 'console',
    })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'aborted', messages: [{ value: 'no' }] })
    expect(await callConsole(url, 'messages', { topic: 'aborted' })).toMatchObject({ records: [], unstable: 1 })
    await transaction.abort()
    await expect
      .poll(() => callConsole(url, 'messages', { topic: 'aborted' }), longWait)
      .toMatchObject({ records: [], searched: 2, unstable: 0 })
    expect((await callConsole(url, 'messages', { topic: 'aborted', uncommitted: true })).records).toMatchObject([
      { value: 'no' },
    ])
  })

  test('a large record is searched whole, listed cut, and fetched whole', async () => {
    const value = `${'€'.repeat(100_000)}end`
    const position = await callConsole(url, 'produce', { topic: 'large', keyBase64: '/wA=', value })
    const { records } = await callConsole(url, 'messages', { topic: 'large', text: 'END' })
    expect(records).toMatchObject([{ isCut: true, keyBase64: '/wA=', value: '€'.repeat(682) }])
    expect(await callConsole(url, 'message', { topic: 'large', ...position })).toMatchObject({ value })
  })
})

test('groups are paged, filtered and sorted by lag', async () => {
  await commit(
    broker,
    numbers.slice(100, 350).map((n) => `g${n}`),
    'numbers',
    [299, 298],
  )
  await commit(broker, ['slow'], 'numbers', [0, 0, 100])
  const slow = { groupId: 'slow', topics: ['numbers'], lag: 800 }
  expect(await callConsole(url, 'groups', { page: 99 })).toMatchObject({ total: 251, page: 5, rows: [slow] })
  expect((await callConsole(url, 'groups', { sort: 'lag', isDescending: true })).rows[0]).toMatchObject(slow)
  expect((await callConsole(url, 'groups', { filter: 'G123' })).rows).toMatchObject([{ lag: 3 }])
  await commit(broker, ['g123'], 'numbers', [300])
  expect((await callConsole(url, 'groups', { filter: 'G123', isRepeat: true })).rows).toMatchObject([{ lag: 2 }])
})

test('a large cluster is measured again at once while it has no rates', async () => {
  await using large = await startBroker({ topics: ['wide:2000'] })
  const own = await large.console()
  expect(await callConsole(own, 'topicUsage')).toMatchObject([{ messages: 0, rate: null }])
  await large.produce('wide', { value: 'tea' })
  expect(await callConsole(own, 'topicUsage', { isRepeat: true })).toMatchObject([{ messages: 1 }])
})

test.each([
  ['messages', { topic: 'number' }, '404 There is no topic number. Did you mean numbers?'],
  ['messages', { topic: 'numbers', partition: 3 }, '400 Partition 3: numbers has partitions 0 to 2'],
  ['messages', { topic: 'numbers', from: 'soon' }, '400 From soon: expected'],
  ['messages', { topic: 'numbers', rest: [null] }, '400 '],
  ['message', { topic: 'numbers', partition: 0, offset: 300 }, '400 Partition 0 has no readable message'],
  ['produce', { topic: 'misspelt' }, '404 '],
  ['produce', { topic: 'large', valueBase64: '?' }, '400 The message: valueBase64'],
  ['produce', { topic: 'large', value: 'x'.repeat(2e6) }, 'max.message.bytes'],
  ['produce', { topic: 'large', value: 'x'.repeat(5e6) }, '400 The request has'],
  ['createTopic', { topic: '<b>' }, 'INVALID_TOPIC_EXCEPTION'],
  ['createTopic', { topic: 'vast', partitions: 2 ** 31 - 1 }, '409 '],
  ['produce', { topic: 'large', partition: 7 }, '400 Partition 7: large has'],
  ['group', { group: 'nobody' }, '404 There is no group nobody'],
] as const)('%s explains bad input (%#)', async (name, input, message) => {
  await expect(callConsole(url, name, input)).rejects.toThrow(message)
})

test('a form or a link cannot make a change', async () => {
  const input = { topic: 'forged' }
  await expect(callConsole(url, 'createTopic', input, { 'content-type': 'text/plain' })).rejects.toThrow('415')
  await expect(callConsole(url, 'createTopic', input, { origin: 'null' })).rejects.toThrow('403')
  expect((await fetch(`${url}api/createTopic?topic=forged`)).status).toBe(405)
})

test('the page is small and may load nothing from elsewhere', async () => {
  let size = 0
  for (const path of ['', 'assets/main.js', 'assets/style.css', 'assets/icon.svg']) {
    const response = await fetch(url + path)
    expect(response.status).toBe(200)
    expect(response.headers.get('content-security-policy')).toContain("default-src 'self';")
    size += gzipSync(await response.text()).length
  }
  expect(size).toBeLessThan(100_000)
})

test('the console leaves injected faults to the code under test', async () => {
  const fault = broker.faults.disconnect({ api: 'Fetch', times: 1 })
  onTestFinished(() => broker.faults.clear())
  await callConsole(url, 'messages', { topic: 'numbers' })
  expect(fault.hits).toBe(0)
})

test('a password guards all but health, is never shown, and does not lift read-only', async () => {
  await using own = await startBroker({ config: { 'http.password': 'open:sesame', 'http.console': 'read-only' } })
  const address = await own.console()
  expect((await fetch(`${address}readyz`)).status).toBe(200)
  expect((await fetch(`${address}api/topics`)).headers.get('www-authenticate')).toMatch(/^Basic /)
  await expect(callConsole(address, 'topics', {}, { authorization: 'Bearer open' })).rejects.toThrow('401')
  const settings = await callConsole(
    address,
    'settings',
    { broker: 1 },
    { authorization: `Basic ${btoa('me:open:sesame')}` },
  )
  expect(settings).toContainEqual(expect.objectContaining({ key: 'http.password', sensitive: true }))
  expect(JSON.stringify(settings)).not.toContain('sesame')
  const topicChanges = ['createTopic', 'deleteTopic', 'emptyTopic', 'addPartitions', 'alterTopic'] as const
  const loginChanges = ['previewSchema', 'registerSchema', 'deleteSchema', 'setCompatibility', 'changeAcls'] as const
  for (const name of [
    ...topicChanges,
    ...loginChanges,
    'produce',
    'resetOffsets',
    'deleteGroup',
    'retryJobs',
    'discardJobs',
    'pauseQueue',
    'changeJob',
  ] as const) {
    await expect(callConsole(address, name, {}, { authorization: 'Bearer open:sesame' })).rejects.toThrow(
      '403 The console is read-only',
    )
  }
})

test('with a password, the health checks name topics only to those who send it', async () => {
  await using own = await startBroker({ topics: ['merger'], config: { 'http.password': 'sesame' } })
  const ask = async (headers = {}) => (await fetch(`${await own.console()}readyz?rolling`, { headers })).text()
  expect(await ask({ authorization: 'Bearer sesame' })).toContain('is down: merger-0')
  expect(await ask()).toContain('is down: 1 partition')
  expect(await ask({ accept: 'application/json' })).not.toContain('merger')
})

test('console() explains http.console=off', async () => {
  await using own = await startBroker({ config: { 'http.console': 'off' } })
  await expect(own.console()).rejects.toThrow('http.console is off')
})

test('the console of a secured broker needs the secret in its address, and then sees everything', async () => {
  await using own = await startBroker({
    topics: ['t'],
    security: { tls: 'self-signed', users: { app: 'secret' }, allow: [] },
  })
  const address = await own.console()
  await callConsole(address, 'produce', { topic: 't', value: 'v' })
  expect((await callConsole(address, 'messages', { topic: 't' })).records).toMatchObject([{ value: 'v' }])
  expect((await fetch(`${address}assets/main.js`)).status).toBe(200)
  await expect(callConsole(new URL('/', address).href, 'topics')).rejects.toThrow('403')
  await expect(callConsole(new URL('/wrong/', address).href, 'topics')).rejects.toThrow('404')
})

test("the console's client id gives a Kafka client no rights", async () => {
  await using own = await startBroker({ topics: ['t'], security: { allow: [] } })
  const cluster = await Cluster.connect({
    platform: createRealPlatform(),
    bootstrapServers: own.bootstrapServers,
    timeoutMs: 60_000,
    clientId: 'rookery-console',
  })
  onTestFinished(() => cluster.close())
  expect(await cluster.allTopics()).toEqual([])
  expect(await messageCounts(await own.console())).toEqual([['t', 0]])
})

test("a cluster's console logs in to the other brokers, and outlives the node that it uses", async () => {
  await using cluster = await startCluster({
    topics: [{ name: 't', partitions: 3 }],
    security: { tls: 'self-signed', users: { app: 'sesame' }, allow: [] },
  })
  const consoleUrl = await cluster.console()
  await expect(callConsole(new URL('/', consoleUrl).href, 'topics')).rejects.toThrow('403')
  for (const partition of [0, 1, 2]) {
    await callConsole(consoleUrl, 'produce', { topic: 't', partition })
    expect(JSON.stringify(await callConsole(consoleUrl, 'settings', { broker: partition + 1 }))).not.toMatch(
      /sesame|BEGIN PRIVATE KEY/,
    )
  }
  expect(await messageCounts(consoleUrl)).toEqual([['t', 3]])
  await cluster.node((await callConsole(consoleUrl, 'status')).nodeId).stop()
  await expect.poll(() => messageCounts(consoleUrl), longWait).toEqual([['t', 3]])
  await Promise.all(cluster.nodes.map((node) => node.kill()))
  expect((await callConsole(consoleUrl, 'status')).problems).toContain('No broker of the cluster is running')
  await expect(callConsole(consoleUrl, 'produce', { topic: 't' })).rejects.toThrow(
    '. No broker of the cluster is running',
  )
  await cluster.stop()
  await expect(fetch(consoleUrl)).rejects.toThrow('fetch failed')
})

test('health checks pass while calls hang, and the console closes with its broker', async () => {
  await using own = await startBroker()
  const address = await own.console()
  expect(await own.console()).toBe(address)
  const hang = async (count: number) => {
    for (let i = 0; i < count; i++) {
      const socket = connect(Number(new URL(address).port), 'localhost')
        .on('error', () => undefined)
        .resume()
      socket.write(
        'POST /api/topics HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 2\r\n\r\n',
      )
      await once(socket, 'connect')
    }
  }
  const headers = { connection: 'close' }
  await hang(20)
  await expect
    .poll(() => callConsole(address, 'topics', {}, headers).catch(String), longWait)
    .toMatch('503 The console is busy')
  await hang(100)
  expect((await fetch(`${address}readyz`, { headers })).status).toBe(200)
  await own.stop()
  await expect(own.console()).rejects.toThrow('stopped')
})

test('the console works with a manual clock, on a broker that advertises another port', async () => {
  const [outside] = await freePorts(1)
  await using own = await startBroker({
    topics: ['t'],
    clock: 'manual',
    config: { 'advertised.listeners': `PLAINTEXT://localhost:${outside}` },
  })
  await callConsole(await own.console(), 'produce', { topic: 't', value: 'v' })
  expect(await messageCounts(await own.console())).toEqual([['t', 1]])
})

test('two nodes on one machine each show the address of their own console', async () => {
  await using folder = await temporaryFolder()
  const nodes = ['a', 'b'].map(
    (name) =>
      new RookeryProcess(['start', '--port', '0', '--log-format', 'human', '--topic', name, '-o', `log.dirs=${name}`], {
        cwd: folder.path,
      }),
  )
  try {
    for (const [index, node] of nodes.entries()) {
      await node.untilSays('Ctrl-C')
      const address = /Console +(http\S+)/.exec(node.stdout)![1]!
      expect(await messageCounts(address)).toEqual([['ab'[index], 0]])
    }
  } finally {
    expect(await Promise.all(nodes.map((node) => node.signal('SIGTERM')))).toMatchObject([{ code: 0 }, { code: 0 }])
  }
})
