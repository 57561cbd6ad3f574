import { describe, expect, test } from 'vitest'
import { type ConnectionFacts, KafkaServer, type RequestResult } from '../../../../src/foundation/network/index.ts'
import { type LogFields, Metrics, silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { seriesLength } from '../../../support/seeds.ts'
import { frameOf, type MemorySocket, memoryPlatform, settled } from '../../../unit/foundation/network/memory-network.ts'

const kib = 1024
const limitBytes = 8192 * kib
const produceKey = 0
const fetchKey = 1
const pollKey = 2
/** A produce request with acks=all: it is answered only after `append`. */
const replicatedKey = 3
const acknowledgement = { chunks: [frameOf(Buffer.alloc(4))] }
const records = { chunks: [frameOf(Buffer.alloc(100 * kib))] }

function request(key: number, bytes = 16): Buffer {
  const body = Buffer.alloc(bytes)
  body.writeInt16BE(key)
  return frameOf(body)
}

const produce = request(produceKey, 100 * kib)
const half = produce.subarray(0, 50 * kib)
const fetch = request(fetchKey)

/** A client whose bytes cross a link of `bytesPerTick`, and then wait in the system's buffer until the server reads. */
interface Sender {
  readonly socket: MemorySocket
  readonly bytesPerTick: number
  readonly closesAfter: boolean
  rest: Buffer
  bufferedBytes: number
}

async function setUp(maxIdleMs = 600_000) {
  const { platform, network, time } = memoryPlatform()
  const warnings: LogFields[] = []
  const appended = Promise.withResolvers<void>()
  const poll = async (connection: ConnectionFacts): Promise<RequestResult> => {
    await appended.promise
    const memory = connection.waitForResponseMemory()
    if (memory !== undefined) await memory
    const loan = connection.lendResponseBytes(100 * kib)
    await new Promise(setImmediate)
    loan.giveBack()
    return records
  }
  const handle = (frame: Buffer, connection: ConnectionFacts) => {
    if (frame.readInt16BE(0) === pollKey) return poll(connection)
    if (frame.readInt16BE(0) === replicatedKey) return appended.promise.then(() => acknowledgement)
    return frame.readInt16BE(0) === produceKey ? acknowledgement : records
  }
  const server = new KafkaServer({
    platform,
    handler: {
      open: (connection) => ({ handle: (frame) => handle(frame, connection) }),
      mayOverlap: (key) => key === produceKey || key === replicatedKey,
      isChange: (key) => key === produceKey,
      isBrief: (key) => key === produceKey || key === replicatedKey,
    },
    log: { ...silentLogger, warn: (fields, message) => void warnings.push({ ...fields, message }) },
    metrics: new Metrics(),
    maxRequestBytes: limitBytes / 2,
    maxQueuedBytes: limitBytes,
    maxIdleMs,
    connectionLimits: { max: 20_000, maxPerAddress: 20_000, overrides: new Map() },
  })
  await server.listen({ name: 'PLAINTEXT', host: 'localhost', port: 9092 })
  const senders = new Set<Sender>()
  const peak = { requestBytes: 0, responseBytes: 0 }

  /** One turn of the event loop: one read from each readable socket. Returns false if nothing changed. */
  const turn = async (): Promise<boolean> => {
    let hasRead = false
    const before = JSON.stringify(server.statistics)
    await settled()
    for (const sender of senders) {
      const { socket } = sender
      const bytes = Math.min(sender.bufferedBytes, sender.rest.length, socket.nextReadBytes)
      if (socket.isPaused || socket.isClosed) continue
      if (sender.rest.length === 0 && senders.delete(sender) && sender.closesAfter) socket.clientCloses()
      if (bytes === 0) continue
      socket.clientSends(sender.rest.subarray(0, bytes))
      sender.rest = sender.rest.subarray(bytes)
      sender.bufferedBytes -= bytes
      hasRead = true
    }
    peak.requestBytes = Math.max(peak.requestBytes, server.statistics.requestBytes)
    peak.responseBytes = Math.max(peak.responseBytes, server.statistics.responseBytes)
    return hasRead || JSON.stringify(server.statistics) !== before
  }

  return {
    server,
    warnings,
    peak,
    time,
    append: () => appended.resolve(),
    connect: (count: number) => Array.from({ length: count }, () => network.accept()),
    send(sockets: readonly MemorySocket[], rest: Buffer, { bytesPerTick = rest.length, closesAfter = false } = {}) {
      for (const socket of sockets) senders.add({ socket, rest, bytesPerTick, closesAfter, bufferedBytes: 0 })
    },
    /** Each tick is one second. */
    async tick(count = 1) {
      for (let i = 0; i < count; i++) {
        time.advance(1000)
        for (const sender of senders) sender.bufferedBytes += sender.bytesPerTick
        for (let isBusy = true; isBusy;) isBusy = await turn()
      }
    },
  }
}

const answered = (sockets: readonly MemorySocket[]) => sockets.filter(({ writes }) => writes.length > 0).length
const closed = (sockets: readonly MemorySocket[]) => sockets.filter(({ isClosed }) => isClosed).length
const notReading = (sockets: MemorySocket[]) => sockets.map((socket) => Object.assign(socket, { holdsWrites: true }))
/** The limit, its pools, and each connection's allowance with one read. */
const requestBound = (connections: number) => limitBytes * 1.75 + connections * 16 * kib

describe('requests', () => {
  test.each(seriesLength([1000], [1000, 3000]))(
    '%i producers on slow links are all answered, in bounded memory',
    async (count) => {
      const { connect, send, tick, peak, server, warnings } = await setUp()
      const sockets = connect(count)
      send(sockets, produce, { bytesPerTick: 30 * kib })
      await tick(5)
      expect(answered(sockets)).toBe(count)
      expect(peak.requestBytes).toBeLessThan(requestBound(count))
      expect(server.statistics).toEqual({ connections: count, requestBytes: 0, responseBytes: 0 })
      expect(warnings).toMatchObject([{ message: 'memory limit reached', pool: 'requests', limitBytes }])
    },
  )

  test('producers that take a minute are closed neither as stalled nor as idle', async () => {
    const { connect, send, tick } = await setUp(5000)
    const sockets = connect(400)
    send(sockets, produce, { bytesPerTick: 2 * kib })
    await tick(52)
    expect([answered(sockets), closed(sockets)]).toEqual([400, 0])
  })

  test('producers that end inside a request are all seen to be gone', async () => {
    const { connect, send, tick, server } = await setUp()
    send(connect(1000), half, { closesAfter: true })
    await tick()
    expect(server.statistics).toEqual({ connections: 0, requestBytes: 0, responseBytes: 0 })
  })

  test('producers that stop or trickle are closed, and a healthy one in their midst is answered', async () => {
    const { connect, send, tick } = await setUp()
    const [before, healthy, after] = [connect(200), connect(1), connect(200)]
    send(before, half)
    send(healthy, produce, { bytesPerTick: 20 * kib })
    send(after, half)
    await tick()
    send(before, half, { bytesPerTick: 1 })
    await tick(8)
    expect(closed([...before, ...after])).toBe(0)
    await tick(39)
    expect(closed(before)).toBeGreaterThan(100)
    expect([answered(healthy), closed(healthy)]).toEqual([1, 0])
  })

  test('an unfinished request counts with its buffer, which is in proportion to the bytes that arrived', async () => {
    const { connect, send, tick, server } = await setUp()
    send(connect(1), request(produceKey, 900 * kib).subarray(0, 70 * kib))
    await tick()
    expect(server.statistics.requestBytes).toBe(260 * kib + 4)
  })

  test.each([30, 100])(
    'a fetch of %i KiB gets in while produce requests that wait for it fill the memory',
    async (size) => {
      const { connect, send, tick, append } = await setUp()
      const [producers, follower] = [connect(1000), connect(1)]
      send(producers, request(replicatedKey, 24 * kib))
      await tick()
      send(follower, request(fetchKey, size * kib))
      await tick()
      expect([answered(producers), answered(follower)]).toEqual([0, 1])
      append()
      await tick()
      expect(answered(producers)).toBe(1000)
    },
  )

  test('a request of the largest size gets through beside slow producers', async () => {
    const { connect, send, tick } = await setUp()
    send(connect(500), produce, { bytesPerTick: 10 * kib })
    await tick(3)
    const large = connect(1)
    send(large, request(produceKey, limitBytes / 2))
    await tick()
    expect(answered(large)).toBe(1)
  })
})

describe('responses', () => {
  test('consumers that read slowly are never closed, and each gets its turn', async () => {
    const { connect, send, tick, peak } = await setUp(5000)
    const sockets = notReading(connect(200))
    for (let second = 0; second < 65; second++) {
      if (second % 20 === 0) send(sockets, fetch)
      await tick()
      for (const socket of sockets) socket.clientReads(5 * kib)
    }
    expect([answered(sockets), closed(sockets)]).toEqual([200, 0])
    expect(peak.responseBytes).toBeLessThan(limitBytes * 1.5)
  })

  test('long polls that wake together keep within the limit, and all are answered', async () => {
    const { connect, send, tick, append, peak } = await setUp()
    const sockets = notReading(connect(300))
    send(sockets, request(pollKey))
    await tick()
    append()
    await tick()
    expect(peak.responseBytes).toBeLessThan(limitBytes * 1.5)
    for (const socket of sockets) socket.drain()
    await expect.poll(() => answered(sockets), { timeout: 30_000 }).toBe(300)
  })

  test('consumers that give up while they wait for memory are seen to be gone', async () => {
    const { connect, send, tick } = await setUp()
    send(notReading(connect(150)), fetch)
    await tick()
    const sockets = connect(10)
    send(sockets, fetch, { closesAfter: true })
    await tick()
    expect([answered(sockets), closed(sockets)]).toEqual([0, 10])
  })

  test('a new consumer is answered at once beside clients that send request after request and never read', async () => {
    const { connect, send, tick } = await setUp()
    send(notReading(connect(1000)), Buffer.concat([fetch, fetch, fetch]))
    await tick()
    const consumer = connect(1)
    send(consumer, fetch)
    await tick()
    expect(answered(consumer)).toBe(1)
  })

  test('a new consumer waits at most 4 s beside consumers that have all stopped reading at once', async () => {
    const { connect, send, tick } = await setUp()
    send(notReading(connect(1000)), fetch)
    await tick()
    const first = connect(1)
    send(first, fetch)
    await tick(4)
    expect(answered(first)).toBe(1)
    for (let second = 0; second < 30; second++) {
      const later = connect(1)
      send(later, fetch)
      await tick()
      expect(answered(later)).toBe(1)
    }
  })

  test('stalled connections are closed a few at a time', async () => {
    const { connect, send, tick, time } = await setUp()
    const sockets = notReading(connect(200))
    send(sockets, Buffer.concat([fetch, fetch]))
    while (closed(sockets) === 0) await tick()
    expect(closed(sockets)).toBeLessThan(5)
    time.advance(1000)
    expect(closed(sockets)).toBeGreaterThan(50)
  })

  test('a client that never reads is closed as idle, also without a shortage', async () => {
    const { connect, send, tick } = await setUp(5000)
    const sockets = notReading(connect(1))
    send(sockets, fetch)
    await tick(12)
    expect(closed(sockets)).toBe(1)
  })
})

test('connections.max.idle.ms=-1 never closes an idle connection', async () => {
  const { connect, time } = await setUp(-1)
  const sockets = connect(1)
  time.advance(24 * 3_600_000)
  expect([closed(sockets), time.pendingTimers]).toEqual([0, 0])
})

test('others are served at once beside 2,000 half-sent requests, 10,000 silent connections and 1,000 clients that never read', async () => {
  const { connect, send, tick, peak } = await setUp()
  const exchange = async (sockets: MemorySocket[], rounds: number) => {
    for (let i = 0; i < rounds * 2; i++) {
      send(sockets, i % 2 === 0 ? produce : fetch)
      await tick()
      expect(sockets[0]!.writes.splice(0)).toHaveLength(1)
    }
  }
  const regular = connect(1)
  await exchange(regular, 20)
  const silent = connect(10_000)
  send(connect(2000), half)
  send(notReading(connect(1000)), Buffer.concat([fetch, fetch, fetch]))
  await exchange(regular, 7)
  await exchange(connect(1), 7)
  expect(closed(silent)).toBe(0)
  expect(peak.requestBytes).toBeLessThan(requestBound(2000))
  expect(peak.responseBytes).toBeLessThan(limitBytes * 1.5)
})
