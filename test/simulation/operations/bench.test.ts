import { expect, test } from 'vitest'
import { LoadWatch } from '../../../src/broker/node/load/load-watch.ts'
import { pageOf } from '../../../src/cli/bench/page.ts'
import { reportText } from '../../../src/cli/bench/report.ts'
import {
  BrokerConnection,
  type Cluster,
  connectCluster,
  deleteTopics,
  Fetcher,
} from '../../../src/client/engine/index.ts'
import { Transactor } from '../../../src/client/engine/producer/index.ts'
import { pause } from '../../../src/foundation/platform/index.ts'
import { apis, buildBatch, ErrorCode, openRecordBytes, readRecords } from '../../../src/foundation/protocol/index.ts'
import { BenchTopic } from '../../../src/operations/bench/bench-topic.ts'
import { DiskGuard } from '../../../src/operations/bench/disk-guard.ts'
import { BenchError, type BenchResult, isBenchResult, Load, runBench } from '../../../src/operations/bench/index.ts'
import { firstBatchOf, intercept, refusal } from '../client/api/producer-scene.ts'
import { HandRunCluster } from '../simulator/cluster/hand-run-cluster.ts'
import { replacing } from '../simulator/cluster/replacing.ts'

type Options = Parameters<typeof runBench>[1]

const settings = { recordBytes: 100, keys: 0, partitions: 3, compression: 'none', transactions: false } as const

async function startStage(brokerIds: readonly number[]) {
  const nodes = await HandRunCluster.start({ brokerIds, settings: ['transaction.state.log.num.partitions=1'] })
  const { simulation } = nodes
  const { platform } = simulation.host('client')
  const options = { bootstrapServers: brokerIds.map((id) => `n${id}:9092`), timeoutMs: 20_000 }
  const connect = () => connectCluster(platform, options, 'bench')
  const cluster = await simulation.run(connect())
  return {
    nodes,
    cluster,
    after: (delayMs: number, action: () => void) => platform.timers.set(delayMs, action),
    /** Also checks that no topic is left. */
    async bench(changes: Partial<Options> = {}): Promise<BenchResult> {
      const running = runBench(cluster, {
        settings,
        rate: 50,
        durationMs: 2000,
        processes: { min: 1, max: 1 },
        signal: new AbortController().signal,
        openLoad: async (spec) => await Load.open(await connect(), spec, () => 0),
        onTopic: () => undefined,
        onProgress: () => undefined,
        onStep: () => undefined,
        ...changes,
      })
      try {
        return await simulation.run(running, { maxVirtualMs: 600_000 })
      } finally {
        await simulation.runFor(1000)
        expect((await simulation.run(cluster.allTopics())).filter(({ isInternal }) => !isInternal)).toEqual([])
      }
    },
    connect,
  }
}

test.each([
  ['without keys', settings],
  ['with keys, compression and transactions', { ...settings, keys: 5, compression: 'gzip', transactions: true }],
] as const)('two loads hold a fixed rate %s', async (_, given) => {
  const { bench } = await startStage([1])
  const result = await bench({
    settings: given,
    rate: 60,
    processes: { min: 2, max: 2 },
    meterStolenTime: () => () => (given.transactions ? 0.3 : 0.01),
  })
  expect(reportText([{ name: '', result }]).match(/took up to (\d+%)/)?.[1]).toBe(
    given.transactions ? '30%' : undefined,
  )
  expect(result).toMatchObject({ error: null, processes: 2, maxSteadyRate: null, settings: { replicationFactor: 1 } })
  expect(result.records).toEqual({ acknowledged: 240, failed: 0, lost: 0, duplicated: 0 })
  expect(result.steps).toMatchObject([{ name: 'warm-up' }, { name: 'fixed', isSteady: true, durationMs: 2000 }])
  expect(result.steps[1]!.endToEndMs!.p50 > 30).toBe(given.transactions)
  expect(isBenchResult(JSON.parse(JSON.stringify(result)))).toBe(true)
})

test('a broker that lacks processor time is named', async () => {
  const { bench } = await startStage([1])
  expect(reportText([{ name: '', result: await bench() }])).not.toContain('lacked')
  using _ = replacing(LoadWatch, 'report', (report) => ({
    ...report(),
    busyShare: 1,
    throttledShare: 0.7,
    clientShare: 0.3,
  }))
  const result = await bench({ durationMs: 4000 })
  expect(result.steps.at(-1)!.throttledBrokers).toEqual([1])
  expect(reportText([{ name: '', result }])).toContain('Broker 1 lacked processor time')
})

test('a leader that dies shows in the timeline and on the page, and no record is lost', async () => {
  const { bench, nodes, after } = await startStage([1, 2, 3])
  const result = await bench({ rate: 30, durationMs: 15_000, onTopic: () => after(8000, () => nodes.kill([2])) })
  expect(result).toMatchObject({ error: null, records: { acknowledged: 600, failed: 0, lost: 0, duplicated: 0 } })
  expect(result.leaderChanges).toMatchObject([{ broker: 2, partitions: 1 }])
  const worst = result.timeline.toSorted((a, b) => (b.endToEndMs?.max ?? 0) - (a.endToEndMs?.max ?? 0))[0]!
  expect(worst.endToEndMs!.max).toBeGreaterThan(200)
  expect(Math.abs(worst.atMs - result.leaderChanges[0]!.atMs)).toBeLessThan(2000)
  const page = pageOf([{ name: '<b>', result }])
  expect(page).toContain('>broker 2</text>')
  expect(page).not.toMatch(/<b>|NaN|undefined/)
})

test('a stall of the benchmark itself counts for every record that was due meanwhile', async () => {
  const { bench, nodes } = await startStage([1])
  const client = nodes.simulation.host('client')
  let isStalled = false
  const onProgress: Options['onProgress'] = ({ name }) => {
    if (name !== 'fixed' || isStalled) return
    isStalled = true
    client.pause()
    nodes.host(1).platform.timers.set(3000, () => client.resume())
  }
  const { ackMs, isSteady } = (await bench({ durationMs: 4000, onProgress })).steps[1]!
  // Three quarters of the records wait for between 0 and 3 s.
  expect(ackMs!.p50).toBeGreaterThan(900)
  expect(ackMs!.max).toBeGreaterThan(2900)
  expect(isSteady).toBe(false)
})

test('the wait for the next tick of the timer does not count as latency', async () => {
  /** The median latency of a load whose timers fire `lateMs` late. */
  async function latencyWith(lateMs: number): Promise<number> {
    const { bench, nodes } = await startStage([1])
    const { timers } = nodes.simulation.host('client').platform
    const set = timers.set.bind(timers)
    timers.set = (delayMs, ...rest) => set(delayMs + lateMs, ...rest)
    return (await bench()).steps[1]!.ackMs!.p50
  }
  const onTime = await latencyWith(0)
  expect(Math.abs((await latencyWith(0.9)) - onTime)).toBeLessThan(0.4)
  expect((await latencyWith(5)) - onTime).toBeGreaterThan(3.5)
})

test('the search adds processes while they are the limit, and says when they still are', async () => {
  const { bench, connect } = await startStage([1])
  /** A process that cannot send more than 10 records a second. */
  const openLoad: Options['openLoad'] = async (spec) => {
    let isSaturated = false
    const load = await Load.open(await connect(), spec, () => (isSaturated ? 1 : 0.5))
    const run = load.run.bind(load)
    load.run = async (step) => {
      isSaturated = step.rate > 10
      return { ...(await run({ ...step, rate: Math.min(10, step.rate) })), ...(isSaturated && { unsentCount: 1 }) }
    }
    return load
  }
  const result = await bench({ rate: undefined, durationMs: 1000, processes: { min: 1, max: 8 }, openLoad })
  expect(result).toMatchObject({ error: null, processes: 3, isClientLimited: true })
  expect(result.maxSteadyRate).toBeGreaterThanOrEqual(27)
  expect(result.maxSteadyRate).toBeLessThanOrEqual(30)
  expect(result.steps.slice(-3)).toMatchObject([{ name: 'max' }, { name: 'half' }, { name: 'tenth', targetRate: 3 }])
  const page = pageOf([result, result].map((each, i) => ({ name: `run ${i}`, result: each })))
  expect(page).toContain('Latency by rate')
  expect(page).not.toMatch(/NaN|undefined/)
})

/** Loads that are never saturated. Each takes `connectionRate`, and all together take `clusterRate`. */
function limitedLoads(
  connect: () => Promise<Cluster>,
  connectionRate: number,
  clusterRate: number,
): Options['openLoad'] {
  return async (spec) => {
    const load = await Load.open(await connect(), spec, () => 0.1)
    const capacity = Math.min(connectionRate, (clusterRate * spec.partitions.length) / spec.settings.partitions)
    const run = load.run.bind(load)
    load.run = async (step) => {
      const outcome = await run({ ...step, rate: Math.min(capacity, step.rate) })
      return { ...outcome, unsentCount: Number(step.rate > capacity) }
    }
    return load
  }
}

const oneCore = { settings: { ...settings, partitions: 4 }, processes: { min: 1, max: 1, maxForConnections: 16 } }

test.each([
  ['the cluster is the limit', 99, 20, { rate: 20, processes: 1, mayBeConnectionLimited: false }],
  ['one connection takes less than the cluster', 12, 20, { rate: 20, processes: 2, mayBeConnectionLimited: false }],
  ['all connections take less than the cluster', 5, 99, { rate: 20, processes: 4, mayBeConnectionLimited: true }],
])('the search tries more connections when %s', async (_, connectionRate, clusterRate, { rate, ...expected }) => {
  const { bench, connect } = await startStage([1])
  const openLoad = limitedLoads(connect, connectionRate, clusterRate)
  const result = await bench({ ...oneCore, rate: undefined, durationMs: 1000, openLoad })
  expect(result).toMatchObject({ error: null, isClientLimited: expected.mayBeConnectionLimited, ...expected })
  expect(result.maxSteadyRate).toBeGreaterThanOrEqual(rate * 0.9)
  expect(result.maxSteadyRate).toBeLessThanOrEqual(rate)
  expect(reportText([{ name: '', result }]).includes('may take more')).toBe(expected.mayBeConnectionLimited)
})

test.each([
  ['gets more connections if they help', 10, 99, 4, true],
  ['keeps its one process if the cluster is the limit', 99, 20, 1, false],
])('a fixed rate %s', async (_, connectionRate, clusterRate, processes, isSteady) => {
  const { bench, connect } = await startStage([1])
  const result = await bench({ ...oneCore, rate: 36, openLoad: limitedLoads(connect, connectionRate, clusterRate) })
  expect(result).toMatchObject({ error: null, processes, mayBeConnectionLimited: false })
  expect(result.steps.at(-1)).toMatchObject({ name: 'fixed', isSteady })
})

test('a search that reaches the write limit reports its best whole trial as a lower bound', async () => {
  const { bench } = await startStage([1])
  const large = { ...settings, recordBytes: 102_400 }
  // The warm-up and the first trial write 10 records each, and the second trial gets half of its 40.
  const result = await bench({ settings: large, rate: undefined, durationMs: 1000, maxWriteBytes: 40 * 102_400 })
  expect(result).toMatchObject({ error: expect.stringContaining('--max-write'), maxSteadyRate: null })
  expect(reportText([{ name: '', result }])).toMatch(/^search .* yes$.* at least 10 records\/s/ms)
})

test('a record that is acknowledged but not stored is reported as lost, and one stored twice as duplicated', async () => {
  const { bench } = await startStage([1])
  let previous: Buffer | undefined
  let count = 0
  intercept(apis.Produce, (request, pass) => {
    const batch = firstBatchOf(request)
    const [record] = readRecords(batch, openRecordBytes(batch, 1000))
    const { producerId, producerEpoch, baseSequence } = batch
    const records = buildBatch({
      records: [{ ...record!, value: previous ?? null }],
      producerId,
      producerEpoch,
      baseSequence,
    })
    if (++count === 20) Object.assign(request.topicData[0]!.partitionData[0]!, { records })
    previous = Buffer.from(record!.value!)
    return pass()
  })
  const result = await bench({ rate: 20 })
  expect(result).toMatchObject({ error: 'Records were lost or duplicated', records: { lost: 1, duplicated: 1 } })
})

test('a cluster that refuses every record ends the run with its reason', async () => {
  const { bench } = await startStage([1])
  intercept(apis.Produce, async (request) => refusal(request, ErrorCode.TOPIC_AUTHORIZATION_FAILED))
  await expect(bench()).rejects.toThrow('TOPIC_AUTHORIZATION_FAILED')
})

test('an interrupted run keeps what it has measured', async () => {
  const { bench, after } = await startStage([1])
  const interruption = new AbortController()
  after(7000, () => interruption.abort())
  const result = await bench({ rate: 20, durationMs: 60_000, signal: interruption.signal })
  expect(result).toMatchObject({ error: 'The run was interrupted', steps: [{}, { name: 'fixed', isSteady: true }] })
  expect(result.steps[1]!.durationMs).toBeLessThan(3000)
})

test('an interrupted run does not wait for a backlog', async () => {
  const { bench, after, nodes } = await startStage([1])
  const { clock } = nodes.host(1).platform
  const interruption = new AbortController()
  intercept(apis.Produce, () => new Promise(() => undefined))
  after(2000, () => interruption.abort())
  const startMs = clock.monotonic()
  expect(await bench({ signal: interruption.signal })).toMatchObject({ error: 'The run was interrupted' })
  expect(clock.monotonic() - startMs).toBeLessThan(10_000)
})

test('the search finds the lasting rate of a cluster that takes much more for a while', { tags: 'long' }, async () => {
  const { bench, connect } = await startStage([1])
  const openLoad: Options['openLoad'] = async (spec) => {
    const load = await Load.open(await connect(), spec, () => 0)
    const run = load.run.bind(load)
    load.run = async (step) => {
      const capacity = step.durationMs > 5000 ? 10 : 30
      const outcome = await run({ ...step, rate: Math.min(capacity, step.rate) })
      return { ...outcome, unsentCount: Number(step.rate > capacity) }
    }
    return load
  }
  expect(await bench({ rate: undefined, durationMs: 6000, openLoad })).toMatchObject({ error: null, maxSteadyRate: 10 })
})

test("records may be larger than the broker's default limit", async () => {
  const { bench } = await startStage([1])
  const result = await bench({ settings: { ...settings, recordBytes: 1_100_000 }, rate: 1, durationMs: 1000 })
  expect(result).toMatchObject({ error: null, records: { acknowledged: 2 } })
})

test('a hosted cluster that allows few topic settings is measured too', async () => {
  const { bench } = await startStage([1])
  intercept(apis.CreateTopics, async ({ topics: [topic] }, pass) => {
    if (topic!.configs!.every(({ name }) => name === 'retention.ms')) return await pass()
    return { throttleTimeMs: 0, topics: [{ name: topic!.name!, errorCode: ErrorCode.POLICY_VIOLATION }] }
  })
  expect(await bench()).toMatchObject({ error: null })
})

test('a broker that no longer reports its small disk still limits the run', async () => {
  const { bench, nodes } = await startStage([1, 2, 3])
  const { disk } = nodes.host(3)
  disk.capacityBytes = disk.usedBytes + 8 * 2 ** 20
  let reportCount = 0
  intercept(apis.DescribeLogDirs, async (_, pass) => {
    const response = await pass()
    const isSmall = response.results.some(({ usableBytes }) => Number(usableBytes) <= 8 * 2 ** 20)
    return isSmall && ++reportCount > 1 ? { ...response, results: [] } : response
  })
  const result = await bench({ settings: { ...settings, recordBytes: 20_000 }, rate: 20, durationMs: 4000 })
  expect(result.error).toContain("half of a broker's free disk space")
})

test('a run ends before it takes half of the free space', async () => {
  const { bench, nodes } = await startStage([1])
  const { disk } = nodes.host(1)
  const roomBytes = 8 * 2 ** 20
  disk.capacityBytes = disk.usedBytes + roomBytes
  let leastFreeBytes = roomBytes
  const onProgress = () => {
    leastFreeBytes = Math.min(leastFreeBytes, disk.capacityBytes - disk.usedBytes)
  }
  let deletionCount = 0
  // Kafka frees the space only minutes later.
  intercept(apis.DeleteRecords, async () => {
    deletionCount++
    return { topics: [], throttleTimeMs: 0 }
  })
  const result = await bench({
    settings: { ...settings, recordBytes: 20_000 },
    rate: 20,
    durationMs: 60_000,
    onProgress,
  })
  expect(result.error).toContain("half of a broker's free disk space")
  expect(deletionCount).toBeGreaterThan(0)
  expect(leastFreeBytes).toBeGreaterThanOrEqual(roomBytes / 2)
  expect(leastFreeBytes).toBeLessThan(roomBytes * 0.75)
})

test('a cluster that hides its free space gets no more than the limit', async () => {
  const { bench } = await startStage([1])
  intercept(apis.DescribeLogDirs, async (_, pass) => ({ ...(await pass()), results: [] }))
  const result = await bench({ maxWriteBytes: 15_000 })
  expect(result).toMatchObject({ error: expect.stringContaining('--max-write'), records: { acknowledged: 150 } })
})

const topicSettings = { ...settings, replicationFactor: 1 }

test('a topic whose creation has timed out is deleted, and one that was refused is not', async () => {
  const { bench } = await startStage([1])
  let errorCode: number = ErrorCode.REQUEST_TIMED_OUT
  let deletionCount = 0
  intercept(apis.CreateTopics, async ({ topics: [topic] }, pass) => {
    if (errorCode === ErrorCode.REQUEST_TIMED_OUT) await pass()
    return { throttleTimeMs: 0, topics: [{ name: topic!.name!, errorCode }] }
  })
  intercept(apis.DeleteTopics, (_, pass) => {
    deletionCount++
    return pass()
  })
  await expect(bench()).rejects.toThrow('REQUEST_TIMED_OUT')
  errorCode = ErrorCode.TOPIC_AUTHORIZATION_FAILED
  await expect(bench()).rejects.toThrow('TOPIC_AUTHORIZATION_FAILED')
  expect(deletionCount).toBe(1)
})

test('the creation of the topic ends only when every broker knows it', async () => {
  const { cluster, nodes } = await startStage([1])
  const topic = new BenchTopic(cluster)
  let staleCount = 3
  intercept(apis.Metadata, async ({ topics }, pass) => {
    const response = await pass()
    if (topics?.[0]?.name !== topic.name || staleCount === 0) return response
    staleCount--
    return { ...response, topics: [{ ...response.topics[0], errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION }] }
  })
  await nodes.simulation.run(topic.create(topicSettings))
  expect(staleCount).toBe(0)
})

test('a topic that somebody else has deleted has no changes of leaders, and counts as removed', async () => {
  const { cluster, nodes } = await startStage([1])
  const { simulation } = nodes
  const topic = new BenchTopic(cluster)
  await simulation.run(topic.create(topicSettings).then(() => topic.findLeaderChanges()))
  await simulation.run(deleteTopics(cluster, [topic.name]))
  await simulation.runFor(1000)
  expect(await simulation.run(topic.findLeaderChanges())).toEqual([])
  await simulation.run(topic.delete())
})

test('a topic that cannot be deleted is named, with the command for it', async () => {
  const { cluster, nodes } = await startStage([1])
  const topic = new BenchTopic(cluster)
  await nodes.simulation.run(topic.create(topicSettings))
  const responses = [{ name: topic.name, errorCode: ErrorCode.TOPIC_DELETION_DISABLED }]
  intercept(apis.DeleteTopics, async () => ({ throttleTimeMs: 0, responses }))
  await expect(nodes.simulation.run(topic.delete())).rejects.toThrow(`rookery topics delete ${topic.name}`)
})

test('a bug is thrown as it is, after the topic is deleted', async () => {
  const { bench } = await startStage([1])
  const bug = new TypeError('A bug')
  await expect(bench({ openLoad: () => Promise.reject(bug) })).rejects.toBe(bug)
})

/** Loads that send nothing, and report a step as steady if `holds` says so. */
function pretendedLoads(holds: (step: Parameters<Load['run']>[0]) => boolean): Options['openLoad'] {
  const counts = { sentCount: 0, acknowledgedCount: 0, receivedCount: 0 }
  return async () => ({
    run: async (step) => ({
      records: { acknowledged: 0, failed: 0, lost: 0, duplicated: 0 },
      unsentCount: Number(!holds(step)),
      receivedCount: (step.rate * step.durationMs) / 1000,
      durationMs: step.durationMs,
      elapsedMs: step.durationMs,
    }),
    sample: async () => ({ ...counts, ackMs: [1], endToEndMs: [1], positions: [], busyShare: 0 }),
    stop: async () => undefined,
    close: async () => undefined,
  })
}

test('a search says so if no rate is steady, or none for the whole duration', async () => {
  const { bench } = await startStage([1])
  const search = (openLoad: Options['openLoad']) => bench({ rate: undefined, durationMs: 6000, openLoad })
  expect((await search(pretendedLoads(() => false))).error).toContain('No rate was steady. ')
  const result = await search(pretendedLoads(({ rate, durationMs }) => rate <= 1000 && durationMs < 6000))
  expect(result).toMatchObject({ error: expect.stringContaining('the whole duration'), steadyTrialRate: null })
  const tried = result.steps.filter(({ name }) => name === 'max').map(({ targetRate }) => targetRate)
  expect(tried).toEqual([1000, 850, 723, 615, 523])
})

test.each([{ usableBytes: -1 }, { usableBytes: 0, errorCode: ErrorCode.KAFKA_STORAGE_ERROR }])(
  'a log directory with %j does not count as full',
  async (fields) => {
    const { cluster, nodes } = await startStage([1])
    intercept(apis.DescribeLogDirs, async (_, pass) => {
      const response = await pass()
      return { ...response, results: response.results.map((each) => ({ ...each, ...fields })) }
    })
    const guard = new DiskGuard(cluster, topicSettings, 1000)
    await nodes.simulation.run(cluster.refresh([]).then(() => guard.check(0, [])))
    expect(guard.maxSentCount).toBe(10)
  },
)

test.each([
  ['fails while records are sent', 500, 'The consumer has failed', 50],
  ['fails after the last record was sent', 5000, 'The consumer has failed', 100],
  ['gets no record', 500_000, 'The consumer has got no record for 20000 ms', 100],
])('a run ends if its consumer %s', async (_, failsAfterMs, message, maxSentCount) => {
  const { bench, cluster, connect } = await startStage([1])
  using _run = replacing(Fetcher, 'run', async () => {
    await pause(cluster.platform.timers, failsAfterMs)
    throw new BenchError('The consumer has failed')
  })
  const loads: Load[] = []
  const openLoad: Options['openLoad'] = async (spec) => {
    loads.push(await Load.open(await connect(), spec, () => 0))
    return loads[0]!
  }
  await expect(bench({ openLoad })).rejects.toThrow(message)
  expect((await loads[0]!.sample(0)).sentCount).toBeLessThanOrEqual(maxSentCount)
})

test('records that were read and then cut from the log count as lost', async () => {
  const { bench, after } = await startStage([1])
  let isCut = false
  using _ = replacing(BrokerConnection, 'callVersion', async (call, args) => {
    const response = await call(...args)
    if (!isCut || (args[0] as unknown) !== apis.Fetch) return response
    const { responses } = response as unknown as { responses: { partitions: object[] }[] }
    for (const each of responses.flatMap(({ partitions }) => partitions)) {
      Object.assign(each, { divergingEpoch: { epoch: 0, endOffset: 0 }, records: null })
      isCut = false
    }
    return response
  })
  const cut = () => {
    isCut = true
  }
  expect((await bench({ onTopic: () => after(1000, cut) })).records.lost).toBeGreaterThan(0)
})

test('a stop before the first step does nothing, and a failed record that is stored late counts for no step', async () => {
  const { bench, connect } = await startStage([1])
  let storeLate: (() => Promise<unknown>) | undefined
  intercept(apis.Produce, async (request, pass, connection) => {
    if (storeLate !== undefined) return await pass()
    const batch = firstBatchOf(request)
    const records = buildBatch({ records: [...readRecords(batch, openRecordBytes(batch, 1000))] })
    const topic = request.topicData[0]!
    const topicData = [{ ...topic, partitionData: [{ index: topic.partitionData[0]!.index, records }] }]
    storeLate = () => connection.call(apis.Produce, { ...request, topicData })
    return refusal(request, ErrorCode.INVALID_RECORD)
  })
  const receivedCounts: number[] = []
  const openLoad: Options['openLoad'] = async (spec) => {
    const load = await Load.open(await connect(), spec, () => 0)
    await load.stop()
    const run = load.run.bind(load)
    load.run = async (step) => {
      const [outcome] = await Promise.all([run(step), storeLate?.()])
      receivedCounts.push(outcome.receivedCount)
      return outcome
    }
    return load
  }
  await bench({ rate: 10, openLoad })
  expect(receivedCounts).toEqual([19, 20])
})

test('the records of an aborted transaction count as failed, and a transaction that cannot begin ends the run', async () => {
  const { bench } = await startStage([1])
  const options = { settings: { ...settings, transactions: true }, rate: 20, durationMs: 1000 }
  let [count, canBegin] = [0, true]
  using _ = replacing(Transactor, 'run', async (run, [timeoutMs, work]) => {
    if (!canBegin && ++count > 0) throw new BenchError('No coordinator')
    return await run(timeoutMs, async (transaction) => {
      await work(transaction)
      if (++count === 1) throw new BenchError('Aborted')
    })
  })
  const { records, error } = await bench(options)
  expect([error, records.failed > 0, records.failed + records.acknowledged, records.lost]).toEqual([null, true, 40, 0])
  ;[count, canBegin] = [0, false]
  await expect(bench(options)).rejects.toThrow('No coordinator')
  expect(count).toBe(1)
})
