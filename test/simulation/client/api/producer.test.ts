/** `send` and `transaction` of rookery/client under single faults. Most of them have broken another Kafka client. */

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { describe, expect, onTestFinished, test } from 'vitest'
import { createPartitions, deleteTopics } from '../../../../src/client/engine/index.ts'
import { BrokerLink } from '../../../../src/client/engine/producer/broker-link.ts'
import { Producer } from '../../../../src/client/engine/producer/index.ts'
import { partitionOfKey } from '../../../../src/client/engine/producer/partitioner.ts'
import type { Client, Transaction } from '../../../../src/client.ts'
import { KafkaClientError } from '../../../../src/foundation/network/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { numbers, outcomeOf } from '../../../support/clients/send-outcomes.ts'
import { watchRejections } from '../../../support/vitest/unhandled-rejections.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { firstBatchOf, intercept, refusal, startScene, topic, useTransactionVersion1 } from './producer-scene.ts'

const lost = () => new KafkaClientError('The response was lost')

/** Each value leaves in a batch of its own, without waiting for the one before, as on the way to a far broker. */
async function trickle(kafka: Client, sleep: (ms: number) => Promise<void>, values: readonly number[]) {
  const undo = replacing(BrokerLink, 'holdsBack', () => false)
  const outcomes = []
  for (const value of values) {
    outcomes.push(outcomeOf(kafka.send(topic, { value, partition: 0 })))
    await sleep(0.01)
  }
  return await Promise.all(outcomes).finally(undo)
}

describe('a topic whose partitions have changed', () => {
  test('takes the first send to a partition that was added after createTopic', async () => {
    const { kafka, run, inspect, simulation } = await startScene(1)
    await run(createPartitions(await inspect(), [topic], 2))
    await simulation.runFor(500)
    expect(await run(kafka.send(topic, { value: 1, partition: 1 }))).toMatchObject({ partition: 1, offset: 0 })
  })

  test.each([
    [1, 6],
    [6, 1],
  ])('places keys by the new count after this client has recreated it: %i, then %i', async (before, after) => {
    const { kafka, run, connect } = await startScene(1)
    const sendKeys = ({ send }: Pick<Client, 'send'>) =>
      Promise.all(numbers(8).map(async (n) => (await send('keyed', { key: `k${n}`, value: n })).partition))
    const placesBy = (client: Client) => run(sendKeys(client))
    const placesInTransaction = () => run(kafka.transaction(sendKeys))
    await run(kafka.createTopic('keyed', { partitions: before }))
    await placesBy(kafka)
    await placesInTransaction()
    await run(kafka.deleteTopic('keyed'))
    await run(kafka.createTopic('keyed', { partitions: after }))
    const places = await placesBy(await connect())
    expect([await placesBy(kafka), await placesInTransaction()]).toEqual([places, places])
  })

  test("places an exactlyOnce handler's keys by the new count after this client has recreated it", async () => {
    const { kafka, run, simulation } = await startScene(1)
    await run(kafka.createTopic('keyed', { partitions: 1 }))
    const options = { group: 'copy', topics: topic, from: 'earliest', exactlyOnce: true } as const
    const consumer = await run(
      kafka.consume(options, (_, { send }) => {
        for (const n of numbers(8)) send('keyed', { key: `k${n}`, value: n })
      }),
    )
    const copyOne = async () => {
      await run(kafka.send(topic, { value: 0 }))
      await simulation.runFor(2000)
    }
    await copyOne()
    await run(kafka.deleteTopic('keyed'))
    await run(kafka.createTopic('keyed', { partitions: 6 }))
    await copyOne()
    await run(consumer.stop())
    const places = new Map<number, number>()
    const reading = { group: 'check', topics: 'keyed', from: 'earliest' } as const
    await run(kafka.consume(reading, ({ value, partition }) => void places.set(Number(`${value}`), partition)))
    await simulation.runUntil(() => places.size === 8)
    expect(numbers(8).map((n) => places.get(n))).toEqual(numbers(8).map((n) => partitionOfKey(Buffer.from(`k${n}`), 6)))
  })

  test('places keys by the new count although a retry of another call has emptied the cache', async () => {
    const { kafka, run, inspect } = await startScene(1)
    const cluster = await inspect()
    const producer = new Producer(cluster)
    const key = Buffer.from('k1')
    await run(producer.send(topic, { key, value: null }))
    await run(kafka.deleteTopic(topic))
    await run(kafka.createTopic(topic, { partitions: 6 }))
    await run(cluster.refresh([topic]))
    cluster.forgetTopics()
    expect(partitionOfKey(key, 6)).not.toBe(0)
    expect((await run(producer.send(topic, { key, value: null }))).partition).toBe(partitionOfKey(key, 6))
  })
})

describe('a failover', () => {
  test.each([1, 2, 3])('sends to all partitions go on within 2 s after machine %i has vanished', async (nodeId) => {
    const { kafka, run, silence, simulation, values } = await startScene(3)
    const sendRound = (round: number) =>
      run(Promise.all(numbers(3).map((partition) => kafka.send(topic, { value: partition * 10 + round, partition }))))
    await sendRound(0)
    silence(nodeId)
    const startMs = simulation.nowMs
    await sendRound(1)
    expect(simulation.nowMs - startMs).toBeLessThan(2000)
    expect(await values()).toEqual([0, 1, 10, 11, 20, 21])
  })

  test('a new client connects and sends within 2 s although its first address is a dead machine', async () => {
    const { connect, run, silence, simulation } = await startScene(3)
    silence(1)
    await simulation.runFor(3000)
    const startMs = simulation.nowMs
    await run((await connect()).send(topic, { value: 1 }))
    expect(simulation.nowMs - startMs).toBeLessThan(2000)
  })

  test('a batch that the old leader had stored is not stored again by the new one', async () => {
    const { kafka, run, simulation, nodes, leaderOf, sleep, values } = await startScene(3)
    await run(kafka.send(topic, { value: 0, partition: 0 }))
    simulation.network.cut(`n${leaderOf(0)}`, 'client')
    const sending = trickle(kafka, sleep, [1, 2, 3, 4, 5, 6, 7])
    await simulation.runFor(200)
    nodes.kill([leaderOf(0)])
    expect(await run(sending)).toEqual(Array(7).fill('ok'))
    expect(await values()).toEqual(numbers(8))
  })

  test('old metadata does not take a partition back to its former leader', async () => {
    const { inspect, run, leaderOf, nodes, simulation } = await startScene(3)
    const cluster = await inspect()
    const old = await run(cluster.refresh([topic]))
    const formerId = leaderOf(0)
    await nodes.stop([formerId])
    await simulation.runFor(2000)
    await run(cluster.retrying(() => cluster.refresh([topic])))
    intercept(apis.Metadata, async () => old)
    const leaderAfterRefresh = async () => {
      cluster.forgetTopics()
      return await run(cluster.leaderIdOf(topic, 0))
    }
    expect(await leaderAfterRefresh()).toBe(leaderOf(0))
    // A cluster that keeps saying so has been restored from a backup.
    await simulation.runFor(11_000)
    expect(await leaderAfterRefresh()).toBe(formerId)
  })

  test('a connection that has broken silently is replaced, also with a single broker', async () => {
    const { kafka, run, simulation, values } = await startScene(1)
    await run(kafka.send(topic, { value: 0 }))
    let deadConnection: unknown
    intercept(apis.Produce, async (_, pass, connection) => {
      deadConnection ??= connection
      if (connection !== deadConnection) return await pass()
      // Only closing the connection ends this request.
      const wait = { replicaId: -1, maxWaitMs: 100_000, minBytes: 1 << 20, forgottenTopicsData: [] }
      const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: 1, partitionMaxBytes: 1 << 20 }] }]
      return await connection.call(apis.Fetch, { ...wait, topics }, { timeoutMs: Number.POSITIVE_INFINITY })
    })
    const startMs = simulation.nowMs
    await run(kafka.send(topic, { value: 1 }))
    expect(simulation.nowMs - startMs).toBeLessThan(11_000)
    expect(await values()).toEqual([0, 1])
  })

  test('while the only broker is down, the client tries about ten times a second', async () => {
    const { kafka, run, simulation, nodes, values } = await startScene(1)
    await run(kafka.send(topic, { value: 0 }))
    await nodes.stop([1])
    const sending = kafka.send(topic, { value: 1 })
    const { eventCount } = simulation
    await simulation.runFor(10_000)
    expect(simulation.eventCount - eventCount).toBeLessThan(2000)
    await nodes.serve([1])
    await run(sending)
    expect(await values()).toEqual([0, 1])
  })

  test('close ends within the timeout while the cluster is away, and each send tells its fate', async () => {
    const { kafka, run, simulation, silence } = await startScene(1, { timeoutMs: 3000 })
    await run(kafka.send(topic, { value: 0 }))
    await simulation.runFor(2000)
    silence(1)
    const startMs = simulation.nowMs
    const inFlight = outcomeOf(kafka.send(topic, { value: 1 }))
    await simulation.runFor(10)
    const others = [topic, 'other'].map((name) => outcomeOf(kafka.send(name, { value: 2 })))
    await run(kafka.close())
    expect(simulation.nowMs - startMs).toBeLessThan(3500)
    expect((await Promise.all([inFlight, ...others])).map((each) => each.split(' ')[1])).toEqual([
      'true',
      'false',
      'false',
    ])
  })
})

describe('sequences', () => {
  test('with no option set, a send is idempotent and waits for all in-sync replicas', async () => {
    const { kafka, run } = await startScene(1)
    const seen: unknown[] = []
    intercept(apis.Produce, (request, pass) => {
      seen.push({ acks: request.acks, baseSequence: firstBatchOf(request).baseSequence })
      return pass()
    })
    await run(kafka.send(topic, { value: 0 }))
    expect(seen).toEqual([{ acks: -1, baseSequence: 0 }])
  })

  test('a second batch does not overtake a refused first one at a broker that does not know the producer', async () => {
    const { kafka, run, sleep, values } = await startScene(1)
    let count = 0
    intercept(apis.Produce, async (request, pass) =>
      count++ === 0 ? await sleep(50).then(() => refusal(request, ErrorCode.NOT_ENOUGH_REPLICAS)) : await pass(),
    )
    const first = kafka.send(topic, { value: 0 })
    await run(sleep(30))
    expect(count).toBe(1)
    await run(Promise.all([first, trickle(kafka, sleep, [1, 2])]))
    expect(await values()).toEqual([0, 1, 2])
  })

  test('five batches are in flight at most, and the refusal of the first costs no epoch and no order', async () => {
    const { kafka, run, sleep, values } = await startScene(1)
    await run(kafka.send(topic, { value: 0 }))
    const sent: string[] = []
    intercept(apis.Produce, async (request, pass) => {
      const { producerEpoch, baseSequence } = firstBatchOf(request)
      if (sent.push(`${producerEpoch}/${baseSequence}`) > 1) return await pass()
      return await sleep(50).then(() => refusal(request, ErrorCode.NOT_ENOUGH_REPLICAS))
    })
    expect(await run(trickle(kafka, sleep, [1, 2, 3, 4, 5, 6, 7]))).toEqual(Array(7).fill('ok'))
    expect(sent.slice(0, 6)).toEqual(['0/1', '0/2', '0/3', '0/4', '0/5', '0/1'])
    expect(await values()).toEqual(numbers(8))
  })

  test('NOT_LEADER_OR_FOLLOWER does not count as proof that a record is not stored', async () => {
    const { kafka, run, values } = await startScene(1, { timeoutMs: 1000 })
    intercept(apis.Produce, (request, pass) => pass().then(() => refusal(request, ErrorCode.NOT_LEADER_OR_FOLLOWER)))
    expect(await run(outcomeOf(kafka.send(topic, { value: 1 })))).toBe('NOT_LEADER_OR_FOLLOWER true')
    expect(await values()).toEqual([1])
  })

  test.each([true, false])(
    'after a timeout the next record is not taken for a repeat (stored: %s)',
    async (isStored) => {
      const { kafka, run, values } = await startScene(1, { timeoutMs: 1000 })
      await run(kafka.send(topic, { value: 0 }))
      let isBroken = true
      intercept(apis.Produce, async (_, pass) => {
        if (!isBroken) return await pass()
        if (isStored) await pass()
        throw lost()
      })
      expect(await run(outcomeOf(kafka.send(topic, { value: 1 })))).toBe('KAFKA_CLIENT_FAILED true')
      isBroken = false
      await run(kafka.send(topic, { value: 2 }))
      expect(await values()).toEqual(isStored ? [0, 1, 2] : [0, 2])
    },
  )

  test('a new epoch in one partition does not repeat a batch of another', async () => {
    const { kafka, run, values } = await startScene(3)
    const counts = [0, 0, 0]
    intercept(apis.Produce, async (request, pass) => {
      const { index } = request.topicData[0]!.partitionData[0]!
      if (counts[index]!++ !== 1) return await pass()
      return index === 0
        ? refusal(request, ErrorCode.UNKNOWN_PRODUCER_ID)
        : await pass().then(() => Promise.reject(lost()))
    })
    for (const round of [0, 1]) {
      await run(Promise.all([0, 1].map((partition) => kafka.send(topic, { value: partition * 10 + round, partition }))))
    }
    expect(await values()).toEqual([0, 1, 10, 11])
  })

  test('a batch that may be stored fails rather than getting a new sequence', async () => {
    const { kafka, run, values } = await startScene(1)
    await run(kafka.send(topic, { value: 0 }))
    let count = 0
    intercept(apis.Produce, async (request, pass) => {
      if (count++ === 0) await pass().then(() => Promise.reject(lost()))
      return count === 2 ? refusal(request, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER) : await pass()
    })
    expect(await run(outcomeOf(kafka.send(topic, { value: 1 })))).toBe('OUT_OF_ORDER_SEQUENCE_NUMBER true')
    await run(kafka.send(topic, { value: 2 }))
    expect(await values()).toEqual([0, 1, 2])
  })

  test('a producer that has used up its epochs gets a new id', async () => {
    const { kafka, run, values } = await startScene(1)
    let initCount = 0
    intercept(apis.InitProducerId, async (_, pass) => ({
      ...(await pass()),
      ...(initCount++ === 0 && { producerEpoch: 32_766 }),
    }))
    const epochs: number[] = []
    intercept(apis.Produce, (request, pass) => {
      epochs.push(firstBatchOf(request).producerEpoch)
      return pass()
    })
    for (const value of [Buffer.alloc(2 << 20), 1, Buffer.alloc(2 << 20), 2])
      await run(outcomeOf(kafka.send(topic, { value })))
    expect(epochs).toEqual([32_766, 32_767, 32_767, 0])
    expect(await values()).toEqual([1, 2])
  })

  test('without idempotence, a batch whose response was lost is not sent again', async () => {
    const { inspect, run, values } = await startScene(1)
    intercept(apis.Produce, (_, pass) => pass().then(() => Promise.reject(lost())))
    const producer = new Producer(await inspect(), { acks: 1 })
    await expect(run(producer.send(topic, { value: '1' }))).rejects.toThrow('The response was lost')
    expect(await values()).toEqual([1])
  })
})

describe('limits', () => {
  test('a call waits for room while records are acknowledged, and is rejected when that ends', async () => {
    const { kafka, run, sleep, values } = await startScene(1, { timeoutMs: 1000, maxBufferBytes: 1 })
    let count = 0
    intercept(apis.Produce, (_, pass) => (count++ < 3 ? sleep(700).then(pass) : new Promise(() => {})))
    const outcomes = await run(Promise.all(numbers(6).map((value) => outcomeOf(kafka.send(topic, { value })))))
    expect(outcomes).toEqual(['ok', 'ok', 'ok', 'REQUEST_TIMED_OUT true', 'BUFFER_FULL false', 'BUFFER_FULL false'])
    expect(await values()).toEqual([0, 1, 2])
  })

  test('a record for which a broker would close the connection fails alone, and at once', async () => {
    const { kafka, run, values } = await startScene(1)
    const sizes: number[] = []
    intercept(apis.Produce, (request, pass) => {
      sizes.push(request.topicData[0]!.partitionData[0]!.records!.length)
      return sizes.at(-1)! > 100 << 20 ? Promise.reject(lost()) : pass()
    })
    const sends = [0, Buffer.alloc(100 << 20), 1].map((value) => outcomeOf(kafka.send(topic, { value })))
    expect(await run(Promise.all(sends))).toEqual(['ok', 'MESSAGE_TOO_LARGE false', 'ok'])
    expect([sizes.length, await values()]).toEqual([2, [0, 1]])
  })

  test('a serializer that never returns holds back its topic only until the timeout', async () => {
    const serialize = (value: unknown) => (value === 0 ? new Promise<never>(() => undefined) : Buffer.from(`${value}`))
    const { kafka, run, sleep, values } = await startScene(1, { timeoutMs: 1000, serialize })
    const stuck = outcomeOf(kafka.send(topic, { value: 0 }))
    await run(sleep(500).then(() => kafka.send(topic, { value: 1 })))
    expect([await stuck, await values()]).toEqual(['SERIALIZE_FAILED false', [1]])
  })

  test('the client sends nothing while a quota throttles it', async () => {
    const { kafka, run, simulation } = await startScene(1)
    intercept(apis.Produce, async (_, pass) => ({ ...(await pass()), throttleTimeMs: 2000 }))
    await run(kafka.send(topic, { value: 0 }))
    const startMs = simulation.nowMs
    await run(kafka.send(topic, { value: 1 }))
    expect(Math.round((simulation.nowMs - startMs) / 100)).toBe(20)
  })
})

describe.each([1, 2])('transaction version %i', (version) => {
  const write =
    (value: unknown) =>
    ({ send }: Transaction) =>
      send(topic, { value, partition: 0 })
  const start: typeof startScene = (...args) => {
    if (version === 1) useTransactionVersion1()
    return startScene(...args)
  }

  test('transactions in a row need no long wait for the one before', async () => {
    const { kafka, run, simulation, values } = await start(3)
    await run(kafka.transaction(write(0)))
    const startMs = simulation.nowMs
    for (const value of numbers(10)) await run(kafka.transaction(write(value + 1)))
    expect(simulation.nowMs - startMs).toBeLessThan(800)
    expect(await values()).toEqual(numbers(11))
  })

  test("a transaction commits within 3 s after its coordinator's machine has vanished", async () => {
    const { kafka, run, silence, simulation, inspect, values } = await start(3)
    await run(kafka.transaction(write(0), { id: 'a' }))
    const coordinatorId = await run((await inspect()).coordinatorIdOf('a', 'transaction'))
    const startMs = simulation.nowMs
    await run(kafka.transaction((transaction) => write(1)(transaction).then(() => silence(coordinatorId)), { id: 'a' }))
    expect(simulation.nowMs - startMs).toBeLessThan(3000)
    expect(await values()).toEqual([0, 1])
  })

  test('a late copy of a commit does not commit half of the next transaction', async () => {
    const { kafka, run, inspect, values } = await start(1)
    const other = await run((await inspect()).any())
    let sendCopy: (() => Promise<unknown>) | undefined
    intercept(apis.EndTxn, (request, pass) => {
      if (sendCopy !== undefined) return pass()
      sendCopy = () => other.callVersion(apis.EndTxn, version === 1 ? 4 : 5, request)
      return Promise.reject(lost())
    })
    await run(kafka.transaction(write('first')))
    const aborting = async (transaction: Transaction) => {
      await write('half')(transaction)
      await sendCopy!()
      throw new Error('abort')
    }
    await expect(run(kafka.transaction(aborting))).rejects.toThrow('abort')
    expect(await values()).toEqual(['first'])
  })

  test('a commit without a response may be stored, is never aborted, and leaves the id usable', async () => {
    const { kafka, run, values } = await start(1, { timeoutMs: 1000 })
    await run(kafka.transaction(write(0), { id: 'a' }))
    const requested = new Set<boolean>()
    let isBroken = true
    intercept(apis.EndTxn, async ({ committed }, pass) => {
      requested.add(committed)
      const response = await pass()
      return isBroken ? await Promise.reject(lost()) : response
    })
    expect(await run(outcomeOf(kafka.transaction(write(1), { id: 'a' })))).toBe('KAFKA_CLIENT_FAILED true')
    isBroken = false
    await run(kafka.transaction(write(2), { id: 'a' }))
    expect([[...requested], await values()]).toEqual([[true], [0, 1, 2]])
  })

  test('after an outage in which the coordinator has aborted the transaction, the id goes on', async () => {
    const { kafka, run, silence, simulation, values } = await start(1, { timeoutMs: 1000 })
    const options = { id: 'a', timeoutMs: 2000 }
    const cutOff = (transaction: Transaction) =>
      write('lost')(transaction)
        .then(() => silence(1))
        .then(() => write('lost')(transaction))
    expect(await run(outcomeOf(kafka.transaction(cutOff, options)))).toMatch(/ false$/)
    await simulation.runFor(15_000)
    simulation.network.healAll()
    await simulation.runFor(2000)
    await run(kafka.transaction(write('next'), options))
    expect(await values()).toEqual(['next'])
  })

  test('a new process does not wait for the timeout of the transaction that a crashed one has left open', async () => {
    const { kafka, connect, run, simulation, values } = await start(1)
    let isOpen = false
    const crashing = (transaction: Transaction) =>
      write('open')(transaction).then(() => new Promise(() => (isOpen = true)))
    void outcomeOf(kafka.transaction(crashing, { id: 'a' }))
    await simulation.runUntil(() => isOpen)
    const startMs = simulation.nowMs
    await run((await connect()).transaction(write('next'), { id: 'a' }))
    expect(simulation.nowMs - startMs).toBeLessThan(1000)
    expect(await values()).toEqual(['next'])
  })

  test('a transaction whose work takes 50 s commits with no option set', async () => {
    const { kafka, run, sleep, values } = await start(1)
    await run(kafka.transaction((transaction) => write('slow')(transaction).then(() => sleep(50_000))))
    expect(await values()).toEqual(['slow'])
  })

  test('a transaction whose topic is deleted ends', async () => {
    const { kafka, run, inspect, simulation } = await start(3, { timeoutMs: 5000 })
    await run(kafka.transaction(write(0)))
    await run(deleteTopics(await inspect(), [topic]))
    await simulation.runFor(500)
    const startMs = simulation.nowMs
    // The broker creates the topic again, with one partition.
    const running = kafka.transaction(({ send }) => send(topic, { value: 1, partition: 2 }))
    expect(await run(outcomeOf(running))).toBe('UNKNOWN_TOPIC_OR_PARTITION false')
    expect(simulation.nowMs - startMs).toBeLessThan(6000)
  })
})

describe('a send in a transaction that is not awaited', () => {
  test('leaves no rejection unhandled if the transaction has timed out before it', async () => {
    const { kafka, run, sleep, values } = await startScene(1)
    const unhandled = watchRejections()
    const slow = ({ send }: Transaction) => sleep(200).then(() => void send(topic, { value: 1 }))
    expect(await run(outcomeOf(kafka.transaction(slow, { timeoutMs: 100 })))).toBe('TRANSACTION_TIMED_OUT false')
    await run(sleep(200))
    expect([await unhandled(), await values()]).toEqual([[], []])
  })

  test('leaves no rejection unhandled if it fails while sends are traced', async () => {
    const { kafka, run } = await startScene(1)
    const unhandled = watchRejections()
    const trace = () => {}
    subscribe('tracing:rookery.client.send:start', trace)
    onTestFinished(() => void unsubscribe('tracing:rookery.client.send:start', trace))
    const failing = kafka.transaction(({ send }) => void send(topic, { value: 1, partition: 7 }))
    expect([await run(outcomeOf(failing)), await unhandled()]).toEqual(['UNKNOWN_TOPIC_OR_PARTITION false', []])
  })
})

test('a send finds a topic that was created while an earlier send was being told that it is missing', async () => {
  const { kafka, connect, run, sleep } = await startScene(1)
  const other = await connect()
  let later: Promise<string> | undefined
  // The client asks for these settings last, to learn whether the broker creates topics.
  intercept(apis.DescribeConfigs, async () => {
    await other.createTopic('late')
    later = outcomeOf(kafka.send('late', { value: 2 }))
    await sleep(10)
    return { results: [] }
  })
  intercept(apis.Metadata, async (request, pass) => {
    Object.assign(request, { allowAutoTopicCreation: false })
    return await pass()
  })
  expect(await run(outcomeOf(kafka.send('late', { value: 1 })))).toBe('TOPIC_UNKNOWN false')
  expect(await run(later!)).toBe('ok')
})
