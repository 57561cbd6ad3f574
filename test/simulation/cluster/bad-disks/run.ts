/**
 * Three brokers with failing disks. A seed plays one short scenario, and then reads everything.
 *
 * The invariant: while one replica that was in sync keeps its data, no record that was acknowledged with acks=all is
 * lost, and the others return to the ISR without an operator. That replica's machine is the keeper. A rollback leaves
 * no trace, so it gets a weaker promise: no committed record is dropped silently.
 */

import { apis } from '../../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { executeRepair } from '../../../../src/storage/log/index.ts'
import type { Machine } from '../../simulator/cluster/machine.ts'
import { type ScriptOptions, topic } from '../../simulator/cluster/script.ts'
import { nodeNames } from '../../simulator/cluster/world.ts'
import { logDirectory } from '../../simulator/node/directory-watch.ts'
import { damage, hasText } from './damage.ts'
import { Stage } from './stage.ts'

const scenarios = {
  damageAtPowerLoss,
  allInDoubt,
  damageWhileRunning,
  failedSync,
  twoReturn,
  rollback,
  restoredCopy,
  fullFollower,
}

export type BadDiskScenario = keyof typeof scenarios

/** The other scenarios vary little with the seed, and run only by name. */
const mix: readonly BadDiskScenario[] = [
  ...Array<BadDiskScenario>(3).fill('damageAtPowerLoss'),
  'allInDoubt',
  'allInDoubt',
  'damageWhileRunning',
  'damageWhileRunning',
  'failedSync',
  'twoReturn',
  'rollback',
]

export interface BadDiskOptions extends ScriptOptions {
  /** Instead of the one that the seed chooses. */
  readonly scenario?: BadDiskScenario
}

export async function runBadDisks(options: BadDiskOptions) {
  const scenario = options.scenario ?? mix[options.seed % mix.length]!
  // Raft assumes that a voter forgets nothing, and voters that stop take the quorum's majority with them.
  const hasOwnController = scenario === 'rollback' || scenario === 'restoredCopy'
  const stage = await Stage.create(options, hasOwnController ? [['n4']] : [['n4'], ['n4'], nodeNames])
  const { simulation, workload, complaints } = stage
  stage.tell(scenario)
  await scenarios[scenario](stage)
  const count = (pattern: RegExp) => complaints.filter((message) => pattern.test(message)).length
  return {
    ...simulation.result(),
    acked: workload.acknowledged.length,
    repairs: count(/^repairing a damaged replica/),
    replacedLeaders: count(replacesLeader),
    replacedDisks: stage.world.story.filter((line) => line.includes('gets a new disk')).length,
  }
}

const replacesLeader = /^leader lacks committed records/

/** All machines lose power under load, and the disks of one or two are damaged. */
async function damageAtPowerLoss(stage: Stage): Promise<void> {
  const { random, workload } = stage
  await stage.begin(2)
  const [keeper, ...others] = stage.shuffled(stage.brokers) as [Machine, Machine, Machine]
  const stopWriting = workload.keepWriting(20)
  await stage.wait(50, 200)
  if (random.chance(0.3)) await depose(stage, others[0])
  const victims = isEligible(stage, keeper) ? others.slice(random.between(0, 1)) : []
  const losers = victims.filter(() => random.chance(0.3))
  losePower(stage)
  for (const victim of victims) {
    if (losers.includes(victim)) stage.tell(damage(victim, random, 'lose'))
    else for (let count = random.between(1, 2); count > 0; count--) stage.tell(damage(victim, random, 'flip'))
  }
  await stage.startAll(stage.machines)
  if (random.chance(0.3)) {
    await stage.wait(0, 300)
    losePower(stage)
    await stage.startAll(stage.machines)
  }
  await stage.finish('writers end', stopWriting())
  await replaceRefusedDisks(stage, others)
  await expectNoLoss(stage)
}

/** The topic acknowledges without syncing, so no replica is intact. Only the keeper's cache reaches its disk. */
async function allInDoubt(stage: Stage): Promise<void> {
  const { random, workload } = stage
  await stage.begin(2, { 'flush.messages': '1000000' })
  const [keeper, ...others] = stage.shuffled(stage.brokers) as [Machine, Machine, Machine]
  const stopWriting = workload.keepWriting(20)
  await stage.wait(50, 200)
  if (random.chance(0.4)) await depose(stage, others[0])
  const isKept = isEligible(stage, keeper)
  for (const machine of isKept ? [keeper] : stage.brokers) {
    machine.kill()
    machine.host.disk.rollBack(machine.host.disk.snapshot())
  }
  losePower(stage)
  if (isKept && random.chance(0.5)) stage.tell(damage(stage.pick(others), random, 'flip'))
  await stage.startAll(stage.machines)
  await repairOnlyCopy(stage, keeper)
  await stage.finish('writers end', stopWriting())
  await replaceRefusedDisks(stage, others)
  await expectNoLoss(stage)
}

/** A bit flips on a running broker. It is found by a read, or by the next start. */
async function damageWhileRunning(stage: Stage): Promise<void> {
  const { random, workload } = stage
  await stage.begin(2)
  const stopWriting = workload.keepWriting(20)
  await stage.wait(100, 250)
  await stage.finish('writers end', stopWriting())
  const victim = stage.pick(stage.brokers)
  // A restart empties the cache of recent batches.
  if (random.chance(0.5)) await victim.stop()
  else victim.kill()
  victim.start()
  await stage.untilWhole()
  stage.tell(damage(victim, random, 'flip'))
  const election = { electionType: 0, topicPartitions: null, timeoutMs: 1000 }
  await stage.finish('an election ends', stage.admin.request(apis.ElectLeaders, 2, election))
  const stopAgain = workload.keepWriting(20)
  await stage.finish('every partition can be read', workload.findLost())
  await stage.wait(0, 30)
  if (random.chance(0.5)) {
    losePower(stage)
    await stage.startAll(stage.machines)
  }
  await stage.finish('writers end', stopAgain())
  await replaceRefusedDisks(stage, [victim])
  await expectNoLoss(stage)
}

/** One sync fails and its process restarts, with the unwritten pages in the cache. Then all machines lose power. */
async function failedSync(stage: Stage): Promise<void> {
  await stage.begin(2)
  const stopWriting = stage.workload.keepWriting(20)
  await stage.wait(20, 100)
  for (const victim of stage.shuffled(stage.brokers).slice(stage.random.between(1, 2))) {
    stage.tell(`a sync fails on n${victim.id}`)
    const heal = victim.host.disk.failNext({ operation: 'sync', path: /^\/data\/.*\.(log|wal)$/, code: 'EIO' })
    await stage.wait(50, 100)
    heal()
    victim.kill()
    victim.start()
    await stage.untilWhole()
  }
  await stage.wait(50, 150)
  losePower(stage)
  await stage.startAll(stage.machines)
  await stage.finish('writers end', stopWriting())
  await expectNoLoss(stage)
}

/** An idle cluster loses power, and one broker stays away. */
async function twoReturn(stage: Stage): Promise<void> {
  await stage.begin(3)
  const stopWriting = stage.workload.keepWriting(20)
  await stage.wait(20, 100)
  await stage.finish('writers end', stopWriting())
  await stage.wait(50, 200)
  losePower(stage)
  const absent = stage.pick(stage.brokers)
  stage.tell(`n${absent.id} stays away`)
  const returning = stage.machines.filter((machine) => machine !== absent)
  // Without eligible leader replicas, a broker that is fenced before it returns must wait for the last one in the ISR.
  if (stage.minInSyncReplicas === 1) for (const machine of returning) machine.start()
  else await stage.startAll(returning)
  await stage.finish('two intact brokers take writes within 10 s', stage.workload.writeToAll(), 10_000)
  absent.start()
  await expectNoLoss(stage)
}

/** The followers stop, and the leader returns with an older snapshot of its disk, which looks intact. */
async function rollback(stage: Stage): Promise<void> {
  const { workload } = stage
  await stage.begin(1)
  const leader = stage.brokers.find(({ id }) => id === stage.partitions[0]!.leader)!
  await stage.wait(20, 50)
  const snapshot = leader.host.disk.snapshot()
  const stopWriting = workload.keepWriting(20)
  await stage.wait(50, 150)
  await stage.finish('writers end', stopWriting())
  await stage.wait(600, 600) // the followers learn the high watermark
  const [first, last] = stage.shuffled(stage.brokers.filter((broker) => broker !== leader)) as [Machine, Machine]
  await first.stop()
  await last.stop()
  leader.losePower()
  leader.host.disk.rollBack(snapshot)
  stage.tell(`n${first.id} and n${last.id} stop, and n${leader.id} is rolled back`)
  leader.start()
  await stage.until('the rolled back broker starts', () => leader.server.isUp)
  if (stage.random.chance(0.5)) await stage.finish('a write ends', workload.write(0, 1))
  const isReplaceable = isEligible(stage, last) && stage.random.chance(0.7)
  if (isReplaceable) {
    last.start()
    await stage.until('an eligible follower gets in sync', () => stage.partitions[0]!.isr.length > 1)
    first.start()
  } else await stage.startAll([first, last])
  await stage.untilWhole()
  const lost = await stage.finish('every partition can be read', workload.findLost())
  const dropped = lost.filter(({ value }) => isReplaceable || !stage.brokers.some((broker) => hasText(broker, value)))
  if (dropped.length > 0) {
    throw stage.violation(
      'no committed record is dropped silently',
      `Offsets ${dropped.map(({ offset }) => offset)} are gone`,
    )
  }
}

/** The followers stop. The leader crashes, and returns with a copy of its disk from the clean stop of an earlier run. */
async function restoredCopy(stage: Stage): Promise<void> {
  const { workload } = stage
  await stage.begin(1)
  const restored = stage.pick(stage.brokers)
  await restored.stop()
  const copy = restored.host.disk.snapshot()
  restored.start()
  await stage.untilWhole()
  await stage.finish('a write ends', workload.writeToAll())
  const others = stage.brokers.filter((broker) => broker !== restored)
  for (const broker of others) await broker.stop()
  restored.losePower()
  restored.host.disk.rollBack(copy)
  stage.tell(`n${restored.id} is restored from a copy`)
  restored.start()
  await stage.until('the restored broker starts', () => restored.server.isUp)
  await stage.startAll(others)
  await expectNoLoss(stage)
}

/** Another program fills the disk of a follower. Deleting the partition's records on the leader frees it. */
async function fullFollower(stage: Stage): Promise<void> {
  const { workload } = stage
  await stage.begin(1)
  const follower = stage.pick(stage.brokers.filter(({ id }) => id !== stage.partitions[0]!.leader))
  const { disk } = follower.host
  disk.capacityBytes = 100_000_000
  await stage.wait(6000, 6000) // it writes its reserve
  const write = () => stage.finish('a write ends', workload.write(0, -1, 1_000_000))
  for (let i = 0; i < 12; i++) await write()
  disk.capacityBytes = disk.usedBytes + 100_000
  await write()
  await stage.until('a full follower leaves the ISR', () => stage.partitions[0]!.isr.length === 2)
  await stage.finish('records are deleted', workload.deleteAll(0))
  await stage.untilWhole()
}

/** Cuts a broker off until it is out of the ISRs. Where it led, it is left with an uncommitted tail. */
async function depose(stage: Stage, broker: Machine): Promise<void> {
  stage.tell(`n${broker.id} is cut off`)
  broker.setSilent(true)
  const isOut = () => stage.partitions.every(({ isr }) => !isr.some((id) => id === broker.id))
  await stage.until('a silent broker leaves the ISR', isOut)
  await stage.wait(0, 300)
}

function losePower(stage: Stage): void {
  stage.tell(`power loss, with ${stage.partitions.map(({ leader, isr }) => `leader ${leader} of [${isr}]`).join(', ')}`)
  for (const machine of stage.machines) machine.losePower()
}

function isEligible({ partitions }: Stage, { id }: Machine): boolean {
  return partitions.every(({ isr, elr }) => [...isr, ...elr].some((member) => member === id))
}

/** A node refuses to start if it cannot tell whose directory it has. Only then an operator acts: with a new disk. */
async function replaceRefusedDisks(stage: Stage, damaged: readonly Machine[]): Promise<void> {
  await stage.until('every start ends', () => damaged.every(({ server, failure }) => server.isUp || failure))
  for (const machine of damaged) {
    if (machine.failure === undefined) continue
    const isRefused = new RegExp(`n${machine.id} .*meta\\.properties$`)
    if (!stage.world.story.some((line) => isRefused.test(line))) continue
    stage.tell(`n${machine.id} gets a new disk, after: ${machine.failure}`)
    machine.losePower()
    for (const path of machine.host.disk.filesUnder(logDirectory)) machine.host.disk.loseFile(path)
    machine.start()
  }
}

/**
 * A damaged log with records beyond the keeper's may be their only copy, so its partition gets no leader. Then an
 * operator follows the runbook.
 */
async function repairOnlyCopy(stage: Stage, keeper: Machine): Promise<void> {
  const isOnlyCopy = ({ host }: Machine) =>
    stage.partitions.some(({ partition, leader }) => {
      const kept = stage.logOf(keeper.id, partition)
      const damaged = stage.world.watch
        .logManagersAt(host.name)
        .flatMap((logs) => logs.damageOf(topic, partition) ?? [])[0]
      return (
        leader < 0 &&
        kept !== undefined &&
        damaged !== undefined &&
        (damaged.formerEnd?.endOffset ?? Infinity) > kept.logEndOffset
      )
    })
  const isSettled = () =>
    stage.isWhole || stage.brokers.some((each) => each.failure ?? (each.server.isUp && isOnlyCopy(each)))
  await stage.until('every replica returns to the ISR without an operator', isSettled)
  const broker = stage.brokers.find(isOnlyCopy)
  if (!broker?.server.isUp) return
  stage.tell(`an operator repairs the logs of n${broker.id}`)
  await broker.stop()
  const names = stage.partitions.map(({ partition }) => `${topic}-${partition}`)
  const environment = { platform: broker.host.restart(), logger: silentLogger }
  // The runbook's `--topic-id`, which only a log with a damaged `partition.metadata` needs.
  const topicIds = new Map([[topic, stage.image!.topics.byName(topic)!.topicId]])
  await stage.finish('a repair ends', executeRepair(environment, logDirectory, names, { topicIds }))
  broker.start()
}

async function expectNoLoss(stage: Stage): Promise<void> {
  await stage.untilWhole()
  await stage.finish('every partition takes writes', stage.workload.writeToAll())
  const lost = await stage.finish('every partition can be read', stage.workload.findLost())
  if (lost.length > 0) {
    const where = lost.slice(0, 5).map(({ partition, offset }) => `offset ${offset} of partition ${partition}`)
    throw stage.violation('acknowledged records are kept', `${lost.length} are lost: ${where.join(', ')}`)
  }
  // A follower's veto is the last resort, for losses without a trace.
  if (stage.complaints.some((message) => replacesLeader.test(message))) {
    throw stage.violation('a leader has all committed records', 'A follower had to replace its leader')
  }
  await stage.untilWhole()
}
