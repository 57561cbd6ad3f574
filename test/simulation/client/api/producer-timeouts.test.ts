/** The time limits of rookery/client beside a blocking application, a quota, a proxy, a busy broker and a new cluster. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { connectOn } from '../../../../src/client/api/client.ts'
import { connectCluster } from '../../../../src/client/engine/index.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { KafkaClient, KafkaClientError } from '../../../../src/foundation/network/index.ts'
import { apis, ErrorCode, encodeRequest } from '../../../../src/foundation/protocol/index.ts'
import { numbers, outcomeOf } from '../../../support/clients/send-outcomes.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'
import { setQuota } from './hardships.ts'
import { firstBatchOf, intercept, refusal, startScene, topic } from './producer-scene.ts'

type Scene = Awaited<ReturnType<typeof startScene>>

/** The result of `work`, and the whole seconds that it took. */
async function timed<T>({ simulation, run }: Scene, work: Promise<T>): Promise<[T, number]> {
  const startMs = simulation.nowMs
  return [await run(work), Math.round((simulation.nowMs - startMs) / 1000)]
}

describe('a time limit', () => {
  test('leaves out a synchronous loop, before and after the request has left', async () => {
    const { kafka, run, simulation, values, sleep } = await startScene(1)
    const host = simulation.host('client')
    const sends = [kafka.send(topic, { value: 0 })]
    host.block(35_000)
    await run(sends[0]!)
    const calls = [kafka.send(topic, { value: 1 }), kafka.createTopic('other')]
    await run(sleep(0.02))
    host.block(35_000)
    expect([await run(Promise.all(calls)), await values()]).toEqual([
      [{ partition: 0, offset: 1 }, true],
      [0, 1],
    ])
  })

  test('still ends the send of an application that keeps blocking while the cluster is away', async () => {
    const { kafka, run, simulation, silence, sleep } = await startScene(1, { timeoutMs: 2000 })
    await run(kafka.send(topic, { value: 0 }))
    silence(1)
    let outcome: string | undefined
    void outcomeOf(kafka.send(topic, { value: 1 })).then((each) => (outcome = each))
    for (let turn = 0; turn < 15 && outcome === undefined; turn++) {
      simulation.host('client').block(3000)
      await run(sleep(1))
    }
    expect(outcome).toMatch(/ true$/)
  })

  test.each([undefined, 300_000])('leaves out a quota, with maxBufferBytes=%s', async (maxBufferBytes) => {
    const scene = await startScene(1, { clientId: 'import', maxBufferBytes })
    const { kafka, run, inspect } = scene
    await run(kafka.createTopic('wide', { partitions: 20 }))
    await run(setQuota(await inspect(), 'import', 50_000))
    const sends = numbers(500).map((i) => outcomeOf(kafka.send('wide', { key: `${i}`, value: Buffer.alloc(10_000) })))
    const [outcomes, seconds] = await timed(scene, Promise.all(sends))
    expect(new Set(outcomes)).toEqual(new Set(['ok']))
    expect(seconds).toBeGreaterThan(45)
  })

  test('ends a partition that is refused, while its broker acknowledges another one', async () => {
    const scene = await startScene(1)
    const { kafka, run, sleep } = scene
    await run(kafka.createTopic('other'))
    intercept(apis.Produce, async (request, pass) => {
      const { responses } = await pass()
      const refused = refusal(request, ErrorCode.NOT_LEADER_OR_FOLLOWER).responses
      return { responses: responses.map((each, i) => (each.name === topic ? refused[i] : each)), throttleTimeMs: 0 }
    })
    let isOver = false
    const keepSending = async () => {
      while (!isOver) await kafka.send('other', { value: 0 }).then(() => sleep(300))
    }
    void keepSending()
    const sends = [0, 2000].map((delayMs) => sleep(delayMs).then(() => outcomeOf(kafka.send(topic, { value: 1 }))))
    const [outcomes, seconds] = await timed(scene, Promise.all(sends))
    isOver = true
    expect(outcomes.map((each) => each.split(' ')[0])).toEqual(Array(2).fill('NOT_LEADER_OR_FOLLOWER'))
    expect(seconds).toBeLessThanOrEqual(33)
  })

  test('ends a send whose broker refuses and throttles it each time', async () => {
    const scene = await startScene(1)
    intercept(apis.Produce, async (request) => ({
      ...refusal(request, ErrorCode.NOT_ENOUGH_REPLICAS),
      throttleTimeMs: 4000,
    }))
    expect(await timed(scene, outcomeOf(scene.kafka.send(topic, { value: 1 })))).toEqual([
      'NOT_ENOUGH_REPLICAS false',
      32,
    ])
  })

  test.each(['from the start', 'later'])('lets a large record leave over a link that is slow %s', async (when) => {
    const { kafka, run, simulation } = await startScene(1)
    const send = () => run(outcomeOf(kafka.send(topic, { value: Buffer.alloc(900_000) })))
    if (when === 'later') await send()
    simulation.network.limit('client', 60_000)
    expect([await send(), await send()]).toEqual(['ok', 'ok'])
  })

  test('lets a large response arrive over a slow link', async () => {
    const scene = await startScene(1, { timeoutMs: 2000 })
    await scene.run(scene.kafka.send(topic, { value: Buffer.alloc(500_000) }))
    scene.simulation.network.limit('client', 50_000)
    const reading = scene.kafka.read(topic, { until: 'end' })[Symbol.asyncIterator]().next()
    const [{ value }, seconds] = await timed(scene, reading)
    expect([value.value.length, seconds]).toEqual([500_000, 10])
  })
})

describe('after a proxy has dropped all connections silently', () => {
  const calls = {
    'a send': [10, ({ kafka }) => kafka.send(topic, { value: 1 })],
    'a send to a new topic': [3, ({ kafka }) => kafka.send('new', { value: 1 })],
    'a transaction': [10, ({ kafka }) => kafka.transaction(({ send }) => send(topic, { value: 1 }))],
    createTopic: [3, ({ kafka }) => kafka.createTopic('new')],
    groupOffsets: [3, ({ kafka }) => kafka.groupOffsets('billing')],
  } satisfies Record<string, [number, (scene: Scene) => Promise<unknown>]>

  test.each(Object.entries(calls))('%s succeeds after one wait', async (_, [seconds, call]) => {
    const scene = await startScene(1)
    for (const first of [calls['a send'], calls['a transaction'], calls.groupOffsets])
      await scene.run<unknown>(first[1](scene))
    await scene.simulation.runFor(1000)
    scene.simulation.network.dropSilently('client')
    expect((await timed<unknown>(scene, call(scene)))[1]).toBe(seconds)
  })

  test('a send succeeds although the new connection is dropped too, before its first response', async () => {
    const scene = await startScene(1)
    await scene.run(scene.kafka.send(topic, { value: 0 }))
    const { connect } = KafkaClient
    const spy = vi.spyOn(KafkaClient, 'connect').mockImplementationOnce(async (options) => {
      const client = await connect(options)
      scene.simulation.network.dropSilently('client')
      return client
    })
    onTestFinished(() => spy.mockRestore())
    scene.simulation.network.dropSilently('client')
    expect(await timed(scene, outcomeOf(scene.kafka.send(topic, { value: 1 })))).toEqual(['ok', 20])
  })
})

describe('a new connection that stays silent', () => {
  const jaas = 'org.apache.kafka.common.security.plain.PlainLoginModule required user_billing="secret";'
  const settings = [
    'listeners=PLAINTEXT://n1:9092,CONTROLLER://n1:9093,USERS://n1:9094',
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,USERS:SASL_PLAINTEXT',
    'sasl.enabled.mechanisms=PLAIN',
    `listener.name.users.plain.sasl.jaas.config=${jaas}`,
  ]
  const sasl = { mechanism: 'PLAIN', username: 'billing', password: 'secret' } as const

  test.each([
    ['the TCP handshake', 'ETIMEDOUT', { bootstrapServers: 'n1:9092' }],
    ['ApiVersions', 'No response to ApiVersions', { bootstrapServers: 'n1:9092' }],
    ['the login', 'No response to SaslHandshake', { bootstrapServers: 'n1:9094', sasl }],
  ])('in %s is given up after a third of timeoutMs, and the next one gets all of it', async (_, fault, options) => {
    const { simulation } = await HandRunCluster.start({ brokerIds: [1], settings })
    const { platform } = simulation.host('client')
    const cluster = await simulation.run(connectCluster(platform, options, 'billing'))
    await simulation.run(cluster.refresh([]))
    if (fault === 'ETIMEDOUT') simulation.network.cut('client', 'n1')
    const connect = platform.network.connect.bind(platform.network)
    using _spy = vi
      .spyOn(platform.network, 'connect')
      .mockImplementation((to) => connect(to).finally(() => simulation.network.dropSilently('client')))
    for (const limitMs of [10_000, 30_000]) {
      const startMs = simulation.nowMs
      await expect(simulation.run(cluster.connectAlone(1))).rejects.toThrow(fault)
      expect(simulation.nowMs - startMs).toBeCloseTo(limitMs, -2)
    }
  })
})

describe('connect', () => {
  const connectTo = ({ simulation }: Scene, bootstrapServers: string, signal?: AbortSignal) =>
    outcomeOf(connectOn(simulation.host('late').platform, { bootstrapServers, signal }))

  test('waits for a broker that starts later', async () => {
    const scene = await startScene(1)
    await scene.nodes.stop([1])
    const connecting = connectTo(scene, 'n1')
    await scene.simulation.runFor(20_000)
    await scene.nodes.serve([1])
    expect(await scene.run(connecting)).toBe('ok')
  })

  test.each(['n1:1', 'nobody', 'n1'])('gives up on %s after timeoutMs', async (address) => {
    const scene = await startScene(1)
    if (address === 'n1') scene.simulation.network.cut('late', 'n1')
    expect(await timed(scene, connectTo(scene, address))).toEqual(['CLUSTER_UNREACHABLE undefined', 30])
  })

  test('ends at once with its signal, and at a port that does not speak Kafka', async () => {
    const scene = await startScene(1)
    const controller = new AbortController()
    void scene.sleep(1000).then(() => controller.abort({ code: 'STOP' }))
    expect(await timed(scene, connectTo(scene, 'n1:1', controller.signal))).toEqual(['STOP undefined', 1])
    const listening = scene.simulation
      .host('web')
      .platform.network.listen({ host: '::', port: 80 }, (socket) =>
        socket.start({ onData: () => socket.write([Buffer.from('HTTP/1.1 400 Bad Request\r\n\r\n')]), onClose() {} }),
      )
    await scene.run(listening)
    expect(await timed(scene, connectTo(scene, 'web:80'))).toEqual(['CLUSTER_UNREACHABLE undefined', 0])
  })
})

describe('a broker that is busy or hosted', () => {
  /** For `delayMs` the broker's metadata lacks the topic. */
  function hideTopic({ simulation }: Scene, name: string, delayMs: number): void {
    const endMs = simulation.nowMs + delayMs
    intercept(apis.Metadata, async (_, pass) => {
      const response = await pass()
      const hidden = { name, errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] }
      const topics = response.topics.map((each) => (each.name === name ? { ...each, ...hidden } : each))
      return simulation.nowMs < endMs ? { ...response, topics } : response
    })
  }

  test.each(['createTopic', 'send'] as const)('%s waits 12 s for a new topic to show', async (call) => {
    const scene = await startScene(1)
    hideTopic(scene, 'new', 12_000)
    const calling = call === 'send' ? scene.kafka.send('new', { value: 1 }) : scene.kafka.createTopic('new')
    expect(await timed(scene, outcomeOf(calling))).toEqual(['ok', 12])
  })

  test('createTopic says that the topic exists, if it does not show within timeoutMs', async () => {
    const scene = await startScene(1, { timeoutMs: 2000 })
    hideTopic(scene, 'new', 3000)
    await expect(scene.run(scene.kafka.createTopic('new'))).rejects.toMatchObject({
      code: 'UNKNOWN_TOPIC_OR_PARTITION',
      message: expect.stringContaining('The controller has the topic'),
    })
    expect(await scene.run(scene.kafka.createTopic('new'))).toBe(false)
  })

  test("a send that waits for a new topic reads the broker's settings once", async () => {
    const scene = await startScene(1)
    let count = 0
    intercept(apis.DescribeConfigs, (_, pass) => pass().finally(() => count++))
    hideTopic(scene, 'new', 17_000)
    await scene.run(scene.kafka.send('new', { value: 1 }))
    expect(count).toBe(1)
  })

  test.each(['UNKNOWN_TOPIC_OR_PARTITION', 'KAFKA_STORAGE_ERROR'] as const)(
    'a send outlasts 12 s of %s',
    async (name) => {
      const scene = await startScene(1)
      const endMs = scene.simulation.nowMs + 12_000
      intercept(apis.Produce, async (request, pass) =>
        scene.simulation.nowMs < endMs ? refusal(request, ErrorCode[name]) : await pass(),
      )
      expect(await timed(scene, outcomeOf(scene.kafka.send(topic, { value: 1 })))).toEqual(['ok', 12])
    },
  )

  test('createTopic creates a topic that was still being deleted at its first try', async () => {
    const { kafka, run } = await startScene(1)
    let count = 0
    const exists = { name: 'new', errorCode: ErrorCode.TOPIC_ALREADY_EXISTS, errorMessage: null }
    intercept(apis.CreateTopics, async (_, pass) => (count++ === 0 ? { topics: [exists] } : await pass()))
    expect(await run(kafka.createTopic('new'))).toBe(true)
  })

  test('DUPLICATE_SEQUENCE_NUMBER after a lost response means that the record is stored', async () => {
    const { kafka, run } = await startScene(1)
    let count = 0
    intercept(apis.Produce, async (request) => {
      if (count++ === 0) throw new KafkaClientError('The response was lost')
      return refusal(request, ErrorCode.DUPLICATE_SEQUENCE_NUMBER)
    })
    expect(await run(kafka.send(topic, { value: 1 }))).toEqual({ partition: 0, offset: -1 })
  })

  test.for(['INVALID_PRODUCER_ID_MAPPING', 'UNKNOWN_PRODUCER_ID', 'INVALID_PRODUCER_EPOCH'] as const)(
    'a producer whose id is refused with %s takes a new one, and keeps the order',
    async (name) => {
      const { kafka, run, values, sleep } = await startScene(1)
      let forgottenId: number | undefined
      intercept(apis.Produce, async (request, pass) => {
        const { producerId } = firstBatchOf(request)
        if (producerId === forgottenId) return await sleep(20).then(() => refusal(request, ErrorCode[name]))
        forgottenId ??= producerId
        return await pass()
      })
      await run(kafka.send(topic, { value: 0 }))
      await run(Promise.all([1, 2, 3].map((value) => sleep(5 * value).then(() => kafka.send(topic, { value })))))
      expect(await values()).toEqual([0, 1, 2, 3])
    },
  )

  test('a send fails if the new producer id is refused too', async () => {
    const { kafka, run } = await startScene(1)
    const ids = new Set<number>()
    intercept(apis.Produce, async (request) => {
      ids.add(firstBatchOf(request).producerId)
      return refusal(request, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
    })
    await expect(run(kafka.send(topic, { value: 0 }))).rejects.toMatchObject({ mayBeStored: false })
    expect(ids.size).toBe(2)
  })

  test('a record that may be stored is not sent again under a new producer id', async () => {
    const { kafka, run, values } = await startScene(1)
    let forgottenId: number | undefined
    intercept(apis.Produce, async (request, pass) => {
      const { producerId } = firstBatchOf(request)
      if (producerId === forgottenId) return refusal(request, ErrorCode.INVALID_PRODUCER_ID_MAPPING)
      const response = await pass()
      if (forgottenId !== undefined) return response
      forgottenId = producerId
      throw new KafkaClientError('The response was lost')
    })
    await expect(run(kafka.send(topic, { value: 0 }))).rejects.toMatchObject({ code: 'INVALID_PRODUCER_ID_MAPPING' })
    await run(kafka.send(topic, { value: 1 }))
    expect(await values()).toEqual([0, 1])
  })

  test('REBOOTSTRAP_REQUIRED is followed by a new connection', async () => {
    const { kafka, run } = await startScene(1)
    let outdated: unknown
    intercept(apis.Metadata, async (_, pass, connection) => {
      outdated ??= connection
      const refused = { errorCode: ErrorCode.REBOOTSTRAP_REQUIRED, brokers: [], topics: [] }
      return connection === outdated ? refused : await pass()
    })
    expect(await run(kafka.listTopics())).toEqual([{ name: topic, partitions: 1 }])
  })

  test('a slow write is not repeated because the metadata names another leader each time', async () => {
    const { kafka, run, sleep, leaderOf } = await startScene(3)
    let [turn, produceCount] = [0, 0]
    intercept(apis.Metadata, async (_, pass) => {
      const response = await pass()
      const leaderId = produceCount === 0 ? leaderOf(0) : 1 + (turn++ % 3)
      const topics = response.topics.map((each) => ({
        ...each,
        partitions: each.partitions.map((one) => ({ ...one, leaderId })),
      }))
      return { ...response, topics }
    })
    intercept(apis.Produce, (_, pass) => sleep(++produceCount && 2000).then(pass))
    await run(kafka.listTopics())
    await run(kafka.send(topic, { value: 1, partition: 0 }))
    expect([produceCount, turn > 3]).toEqual([1, true])
  })

  test('the requests of a burst are large, but within the 1,046,528 bytes of Event Hubs', async () => {
    const { kafka, run } = await startScene(1)
    const name = 'x'.repeat(200)
    await run(kafka.createTopic(name, { partitions: 4 }))
    const sizes: number[] = []
    intercept(apis.Produce, (request, pass) => {
      sizes.push(
        Buffer.concat(encodeRequest(apis.Produce.request, 7, { correlationId: 0, clientId: '' }, request)).length,
      )
      return pass()
    })
    await run(Promise.all(numbers(700).map((i) => kafka.send(name, { key: `${i}`, value: Buffer.alloc(10_000) }))))
    expect(Math.max(...sizes)).toBeGreaterThan(800_000)
    expect(Math.max(...sizes)).toBeLessThanOrEqual(1_046_528)
  })
})

describe.each(['a new cluster id', 'the same cluster id'])('in a new cluster with %s', (variant) => {
  async function start() {
    if (variant === 'the same cluster id')
      intercept(apis.Metadata, async (_, pass) => ({ ...(await pass()), clusterId: 'fixed' }))
    const scene = await startScene(1)
    const replace = async () => {
      scene.nodes.kill([1])
      scene.nodes.host(1).disk.wipe()
      await scene.nodes.serve([1])
    }
    return { ...scene, replace }
  }

  test.each([topic, 'other'])("a producer's records to %s are not taken for those of a new producer", async (name) => {
    const { kafka, run, replace, connect, inspect } = await start()
    await run(kafka.send(topic, { value: 'old' }))
    await replace()
    const fresh = await connect()
    const offsets = []
    for (const value of numbers(6)) offsets.push((await run([fresh, kafka][value % 2]!.send(name, { value }))).offset)
    expect([offsets, await run((await inspect()).allTopics())]).toMatchObject([numbers(6), [{ name }]])
  })

  test('a batch in doubt is not sent again', async () => {
    const { kafka, run, replace, connect, simulation, values } = await start()
    await run(kafka.send(topic, { value: 'old' }))
    simulation.network.dropSilently('client')
    const inDoubt = outcomeOf(kafka.send(topic, { value: 'in doubt' }))
    await simulation.runFor(100)
    await replace()
    expect(await run(inDoubt)).toBe('UNKNOWN_TOPIC_ID true')
    for (const client of [await connect(), kafka]) await run(client.send(topic, { value: 'new' }))
    expect(await values()).toEqual(['new', 'new'])
  })

  test('a delayed job of a queue that was open before runs', async () => {
    const { run, replace, simulation, values } = await start()
    const queue = await run(openQueueOn(simulation.host('queue').platform, { bootstrapServers: 'n1', topic }))
    await run(queue.add('old', { delay: 100 }))
    await replace()
    await run(queue.add('new', { delay: 100 }))
    await simulation.runFor(5000)
    expect(await values()).toEqual(['new'])
  })
})

test('close rejects the calls on topics and groups that are under way with CLIENT_CLOSED', async () => {
  const { kafka, run, silence, simulation } = await startScene(1)
  silence(1)
  const calls = [kafka.listTopics(), kafka.createTopic('late'), kafka.groupOffsets('billing')]
  const codes = Promise.all(calls.map((call) => call.catch((error) => error.code)))
  await simulation.runFor(100)
  await run(kafka.close())
  expect(await run(codes)).toEqual(calls.map(() => 'CLIENT_CLOSED'))
})

describe('close with timeoutMs', () => {
  test('aborts the handler, rejects the sends, and ends 2 s later at most, while the cluster is away', async () => {
    const scene = await startScene(1)
    const { kafka, run, silence, simulation } = scene
    await run(kafka.send(topic, { value: 0 }))
    let signal: AbortSignal | undefined
    const options = { group: 'billing', topics: topic, from: 'earliest', onError() {} } as const
    const consumer = await run(kafka.consume(options, (_, context) => new Promise(() => (signal = context.signal))))
    consumer.done.catch(() => undefined)
    await simulation.runUntil(() => signal !== undefined)
    silence(1)
    const calls = [kafka.send(topic, { value: 1 }), kafka.transaction(({ send }) => send(topic, { value: 2 }))].map(
      outcomeOf,
    )
    void kafka.close()
    expect(await timed(scene, kafka.close({ timeoutMs: 1000 }))).toEqual([undefined, 3])
    expect([signal!.aborted, await calls[0], await calls[1]]).toEqual([
      true,
      'CLIENT_CLOSED true',
      expect.stringMatching(/ false$/),
    ])
  })

  test('commits what is finished, and leaves the group', async () => {
    const scene = await startScene(1)
    const { kafka, run, connect, simulation } = scene
    for (const value of [0, 1]) await run(kafka.send(topic, { value }))
    let isStuck = false
    const options = { group: 'billing', topics: topic, from: 'earliest', onError() {} } as const
    await run(kafka.consume(options, ({ offset }) => offset === 0 || new Promise(() => (isStuck = true))))
    await simulation.runUntil(() => isStuck)
    await expect(kafka.close({ timeoutMs: -1 })).rejects.toMatchObject({ code: 'CONFIG_INVALID' })
    expect(await timed(scene, kafka.close({ timeoutMs: 1000 }))).toEqual([undefined, 1])
    const other = await connect()
    expect(await run(Promise.all([other.groupOffsets('billing'), other.listGroups()]))).toMatchObject([
      [{ offset: 1 }],
      [{ state: 'Empty' }],
    ])
  })
})
