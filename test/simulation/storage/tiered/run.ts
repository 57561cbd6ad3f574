/**
 * A tiered topic under a store that is slow, fails, hangs and loses responses. A seed plays a few steps while clients write,
 * run transactions and read. Then every acknowledged record is read from the log start, at both isolation levels and by a
 * share group. `watch.ts` names the invariants.
 */
import { apis } from '../../../../src/foundation/protocol/index.ts'
import type { Machine } from '../../simulator/cluster/machine.ts'
import { type ScriptOptions, topic } from '../../simulator/cluster/script.ts'
import { logDirectory } from '../../simulator/node/directory-watch.ts'
import { TieredStage } from './stage.ts'
import { invariants } from './watch.ts'
import { partitions, type ReadBatch } from './workload.ts'

const steps = { crash, powerLoss, newDisk, move, deleteRecords, expire, switchOffAndOn, outage, unclean, lateUpload }
const stepsOfASeed = 3

export type TieredStep = keyof typeof steps

export interface TieredOptions extends ScriptOptions {
  /** Instead of those that the seed draws. */
  readonly steps?: readonly TieredStep[]
}

export async function runTiered(options: TieredOptions) {
  const stage = await TieredStage.create(options)
  const { simulation, workload, bucket } = stage
  const names = Object.keys(steps) as TieredStep[]
  const drawn = Array.from({ length: stepsOfASeed - 1 }, () => stage.pick(names))
  // Any ten seeds in a row play every step.
  drawn.splice(stage.random.between(0, drawn.length), 0, names[options.seed % names.length]!)
  await stage.begin(partitions.length, {
    'remote.storage.enable': 'true',
    'min.insync.replicas': '1',
    'internal.segment.bytes': stage.pick(['1500', '3000']),
    'local.retention.bytes': stage.pick(['1', '2000']),
    'file.delete.delay.ms': stage.pick(['0', '500']),
  })
  bucket.isProblemy = true
  const clients = workload.run()
  for (const name of options.steps ?? drawn) {
    await stage.untilTiered()
    workload.writesLeft = 80
    stage.tell(name)
    await steps[name](stage)
    await stage.untilWhole()
  }
  await stage.untilTiered()
  bucket.isProblemy = false
  workload.isRunning = false
  await stage.finish('the clients end', clients)
  // Every replica lists again, and no cache has a block.
  if (options.steps !== undefined || stage.random.chance(0.5)) await powerLoss(stage)
  await stage.untilWhole()
  await endTransactions(stage)
  await stage.finish('every partition takes writes', workload.writeToAll())
  let remoteRecords = 0
  for (const partition of partitions) remoteRecords += await verify(stage, partition)
  return {
    ...simulation.result(),
    remoteRecords,
    ...workload.counts,
    ...stage.watch.counts,
  }
}

async function end(stage: TieredStage, broker: Machine): Promise<void> {
  const how = stage.pick(['losePower', 'kill', 'stop'] as const)
  stage.tell(`n${broker.id}: ${how}`)
  await broker[how]()
}

/** One broker is away, at times until the leader no longer has the records that it needs. */
async function crash(stage: TieredStage): Promise<void> {
  const broker = stage.pick(stage.brokers)
  await end(stage, broker)
  await stage.wait(0, stage.pick([100, 4000]))
  broker.start()
  if (stage.random.chance(0.5)) return
  await stage.wait(0, 600)
  broker.losePower()
  broker.start()
}

async function powerLoss(stage: TieredStage): Promise<void> {
  for (const broker of stage.brokers) broker.losePower()
  for (const broker of stage.brokers) broker.start()
  await stage.until('the brokers start', () => stage.brokers.every(({ server }) => server.isUp))
}

/** A broker returns with an empty disk. Once it is in sync, it may have to lead. */
async function newDisk(stage: TieredStage): Promise<void> {
  await stage.untilWhole()
  const broker = stage.pick(stage.brokers)
  stage.tell(`n${broker.id} gets a new disk`)
  broker.losePower()
  for (const path of broker.host.disk.filesUnder(logDirectory)) broker.host.disk.loseFile(path)
  await stage.wait(0, 2000)
  broker.start()
  await stage.untilWhole()
  await lead(stage, broker)
}

/** A replica is removed, and comes back empty. */
async function move(stage: TieredStage): Promise<void> {
  const broker = stage.pick(stage.brokers)
  await reassign(stage, othersOf(stage, broker))
  await stage.until('a move ends', () => stage.partitions.every(({ replicas }) => replicas.length === 2))
  await stage.wait(0, 1000)
  await lead(stage, broker)
}

/** Mostly while a follower in the ISR cannot learn of it. */
async function deleteRecords(stage: TieredStage): Promise<void> {
  const { workload } = stage
  await stage.untilWhole()
  const partition = stage.pick(partitions)
  const { leader } = stage.partitions[partition]!
  const log = stage.leaderLog(partition)!
  const offset = Math.min(log.highWatermark, stage.random.between(log.localStartOffset - 10, log.localStartOffset + 3))
  const follower = stage.pick(stage.brokers.filter(({ id }) => id !== leader))
  const isCutOff = stage.random.chance(0.75)
  stage.tell(
    `records of partition ${partition} are deleted before ${offset}${isCutOff ? ` without n${follower.id}` : ''}`,
  )
  follower.setSilent(isCutOff)
  workload.floors[partition] = Math.max(workload.floors[partition]!, offset)
  const request = {
    topics: [{ name: topic, partitions: [{ partitionIndex: partition, offset: Math.max(0, offset) }] }],
    timeoutMs: 100,
  }
  await stage.finish(
    'DeleteRecords ends',
    workload.ask('admin', leader, (client) => client.request(apis.DeleteRecords, 2, request)),
  )
  await stage.wait(600, 2500)
  follower.setSilent(false)
}

/** Retention by size applies for a while, with one broker away. */
async function expire(stage: TieredStage): Promise<void> {
  const broker = stage.pick(stage.brokers)
  await whileOffsetsMove(stage, 'logStart', async () => {
    await stage.configure({ 'retention.bytes': '4000' })
    await end(stage, broker)
    await stage.wait(1000, 3000)
    await stage.configure({ 'retention.bytes': '-1' })
    await stage.wait(500, 500)
  })
  broker.start()
}

/** At times one broker sees both changes only afterwards. */
async function switchOffAndOn(stage: TieredStage): Promise<void> {
  const absent = stage.random.chance(0.5) ? stage.pick(stage.brokers) : undefined
  if (absent !== undefined) await end(stage, absent)
  await whileOffsetsMove(stage, 'localStart', async () => {
    await stage.configure({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
    await stage.wait(300, 1000)
    for (const partition of partitions)
      stage.watch.forgottenBelow[partition] = stage.watch.highest(partition, 'localStart')
  })
  await stage.configure({ 'remote.storage.enable': 'true' })
  await stage.wait(0, 1000)
  if (absent === undefined) return
  absent.start()
  // Its local start may have risen just before it ended, unseen. The switch gives up those records too.
  const { watch, workload } = stage
  for (const partition of partitions) {
    if (!stage.partitions[partition]!.replicas.some((id) => id === absent.id)) continue
    await stage.until('its log is loaded', () => stage.logOf(absent.id, partition) !== undefined)
    const { localStartOffset } = stage.logOf(absent.id, partition)!
    watch.forgottenBelow[partition] = Math.max(watch.forgottenBelow[partition]!, localStartOffset)
    workload.floors[partition] = Math.max(workload.floors[partition]!, localStartOffset)
  }
}

/** While the store is down, a leader restarts, and clients write and read new records. */
async function outage(stage: TieredStage): Promise<void> {
  const { workload } = stage
  await stage.untilWhole()
  const kind = stage.pick(['fails', 'hangs'] as const)
  stage.tell(`the store ${kind}`)
  const comeBack = stage.bucket.goDown(kind)
  await stage.finish(
    invariants.outage,
    Promise.all(partitions.map((partition) => workload.pollShared(partition, kind === 'fails'))),
  )
  const leader = stage.brokers[stage.partitions[0]!.leader - 1]!
  await end(stage, leader)
  leader.start()
  await stage.until(invariants.outage, () => leader.server.isUp, 8000)
  await stage.finish(invariants.outage, workload.writeToAll(), 8000)
  const newest = Math.max(...workload.acknowledged[0]!.keys())
  await stage.finish(invariants.outage, workload.read(0, newest, 0), 8000)
  await stage.wait(1500, 2500)
  comeBack()
}

/** One broker goes on alone and fails, and another is elected uncleanly. All that was uploaded must stay. */
async function unclean(stage: TieredStage, isUploadLate = false): Promise<void> {
  const { workload, bucket } = stage
  await endTransactions(stage)
  await stage.untilWhole()
  const last = stage.pick(stage.brokers)
  const [next, third] = othersOf(stage, last) as [Machine, Machine]
  await lead(stage, last)
  const leaderEpochs = stage.partitions.map(({ leaderEpoch }) => leaderEpoch)
  // The upload that is held is then one of this epoch.
  await stage.until('a leader uploads', () => {
    workload.writesLeft = 80
    const uploadedEpochOf = (partition: number) => stage.watch.uploadedEpochs[partition] ?? -1
    return !isUploadLate || partitions.every((partition) => uploadedEpochOf(partition) >= leaderEpochs[partition]!)
  })
  await stage.wait(50, 50)
  if (isUploadLate) bucket.holdUploads()
  await stage.wait(300, 600)
  const safeOffsets = partitions.map((partition) => stage.leaderLog(partition)?.highWatermark ?? 0)
  const floors = workload.floors.splice(0, partitions.length, ...partitions.map(() => Number.POSITIVE_INFINITY))
  // Without a warning, the leader still appends in the epoch that its successor knows.
  for (const broker of [next, third]) await (isUploadLate ? broker.losePower() : end(stage, broker))
  await stage.until('the ISR shrinks', () => stage.partitions.every(({ isr }) => isr.length === 1))
  workload.writesLeft = 80
  await stage.wait(1000, 2500)
  stage.tell(`n${last.id} fails, and n${next.id} is elected uncleanly`)
  last.losePower()
  const letArrive = bucket.stopHolding()
  await stage.until('the partitions lose their leader', () => stage.partitions.every(({ leader }) => leader < 0))
  for (const partition of partitions) {
    const uploaded = bucket
      .slicesOf(partition, stage.generation)
      .filter((slice) => slice.leaderEpoch >= leaderEpochs[partition]!)
    const keptEnd = Math.max(safeOffsets[partition]!, ...uploaded.map(({ endOffset }) => endOffset))
    const acknowledged = workload.acknowledged[partition]!
    for (const offset of acknowledged.keys()) if (offset >= keptEnd) acknowledged.delete(offset)
  }
  next.start()
  await elect(stage, next, 'unclean')
  if (stage.random.chance(0.4)) {
    await stage.wait(0, 60)
    stage.tell(`n${next.id} loses power`)
    next.losePower()
    next.start()
    await stage.until('the unclean leader starts', () => next.server.isUp)
    // It may be in doubt now, and would wait for the other replicas.
    await elect(stage, next, 'unclean')
  }
  await stage.finish('an unclean leader takes writes', workload.writeToAll())
  letArrive()
  workload.floors.splice(0, partitions.length, ...floors)
  workload.writesLeft = 80
  await stage.wait(500, 1500)
  for (const broker of [last, third]) broker.start()
  workload.hasTransactions = true
}

/** The uploads of the failed leader reach the store only after its successor has written other records at their offsets. */
function lateUpload(stage: TieredStage): Promise<void> {
  return unclean(stage, true)
}

/** No reader starts meanwhile. Afterwards the logs may start at the highest offset of that kind that a replica had. */
async function whileOffsetsMove(
  stage: TieredStage,
  kind: 'logStart' | 'localStart',
  work: () => Promise<void>,
): Promise<void> {
  const { floors } = stage.workload
  const before = floors.splice(0, partitions.length, ...partitions.map(() => Number.POSITIVE_INFINITY))
  await work()
  for (const partition of partitions)
    floors[partition] = Math.max(before[partition]!, stage.watch.highest(partition, kind))
}

/** An unclean election could lose a marker, and leave its transaction open for ever. */
async function endTransactions(stage: TieredStage): Promise<void> {
  const { workload } = stage
  workload.hasTransactions = false
  await stage.until('a transaction ends', () => !workload.isInTransaction)
  await stage.finish(
    'the last transaction is aborted',
    workload.retry(() => workload.initProducer()),
  )
  await stage.until('all markers are committed', () =>
    partitions
      .map((partition) => stage.leaderLog(partition))
      .every((log) => log && log.lastStableOffset === log.logEndOffset),
  )
}

function othersOf(stage: TieredStage, broker: Machine): Machine[] {
  const others = stage.brokers.filter((each) => each !== broker)
  return stage.random.chance(0.5) ? others : others.reverse()
}

async function reassign(stage: TieredStage, brokers: readonly Machine[]): Promise<void> {
  const replicas = brokers.map(({ id }) => id)
  stage.tell(`the replicas become [${replicas}]`)
  const topics = [{ name: topic, partitions: partitions.map((partitionIndex) => ({ partitionIndex, replicas })) }]
  const request = { timeoutMs: 1000, allowReplicationFactorChange: true, topics }
  const reassigned = stage.workload.retry(async () => {
    const response = await stage.admin.request(apis.AlterPartitionReassignments, 1, request)
    const isAccepted = response?.errorCode === 0 && response.responses[0]?.partitions.every((it) => it.errorCode === 0)
    return isAccepted || stage.admin.onRefused('anything')
  })
  await stage.finish('a move begins', reassigned)
}

async function lead(stage: TieredStage, broker: Machine): Promise<void> {
  await reassign(stage, [broker, ...othersOf(stage, broker)])
  await stage.untilWhole()
  await elect(stage, broker, 'preferred')
}

/** Resolves in the event in which the controller has elected `broker`. */
async function elect(stage: TieredStage, broker: Machine, kind: 'preferred' | 'unclean'): Promise<void> {
  const request = {
    electionType: Number(kind === 'unclean'),
    topicPartitions: [{ topic, partitions }],
    timeoutMs: 1000,
  }
  let isElected = false
  void stage.workload.retry(async () => {
    if (!isElected)
      await stage.workload.ask('elect', broker.id, (client) => client.request(apis.ElectLeaders, 2, request))
    return isElected
  })
  await stage.until(`the ${kind} election ends`, () => stage.partitions.every(({ leader }) => leader === broker.id))
  isElected = true
}

/** Reads one partition in three ways. Returns the number of offsets that only the store has. */
async function verify(stage: TieredStage, partition: number): Promise<number> {
  const { workload } = stage
  const floor = workload.floors[partition]!
  const log = stage.leaderLog(partition)!
  const check = (property: string, isTrue: boolean, message: string) => {
    if (!isTrue) throw stage.violation(property, `Partition ${partition}: ${message}`)
  }
  const kept = 'acknowledged records are kept'
  check(kept, log.logStartOffset <= floor, `the log starts at ${log.logStartOffset}`)
  const read = (isolationLevel: number) =>
    stage.finish('every record can be read', workload.read(partition, log.logStartOffset, isolationLevel))
  const batches = await read(0)
  for (const { baseOffset, leaderEpoch } of batches) {
    const epoch = log.epochForOffset(Math.max(baseOffset, log.logStartOffset))
    check(
      invariants.history,
      leaderEpoch === epoch,
      `offset ${baseOffset} is of epoch ${leaderEpoch} instead of ${epoch}`,
    )
  }
  const values = new Map(batches.flatMap((batch) => batch.values))
  for (const [offset, value] of workload.acknowledged[partition]!) {
    check(kept, offset < log.logStartOffset || values.get(offset) === value, `offset ${offset} has another record`)
  }
  const visible = (list: readonly ReadBatch[]) =>
    `${list.filter(({ marker }) => !marker).map(({ baseOffset }) => baseOffset)}`
  const committed = batches.filter(({ producerId }, index) => {
    return (
      producerId < 0 ||
      batches.slice(index).find((each) => each.marker && each.producerId === producerId)?.marker === 'commit'
    )
  })
  const seen = visible((await read(1)).filter(({ isAborted }) => !isAborted))
  check(
    'read_committed sees exactly the committed records',
    seen === visible(committed),
    `${seen} instead of ${visible(committed)}`,
  )
  const shared = await stage.finish(
    'a share group reads',
    workload.readShared(partition, Math.max(...values.keys()) + 1),
  )
  for (const [offset, value] of values) {
    check(
      'a share group gets every record',
      offset < log.logStartOffset || shared.get(offset) === value,
      `not offset ${offset}`,
    )
  }
  return log.localStartOffset - log.logStartOffset
}
