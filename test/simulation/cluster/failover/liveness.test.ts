/**
 * Under any lasting fault of one node or one link, every partition acknowledges within 5 s, and then the metadata stops changing.
 * The client refreshes its metadata only after errors. ROOKERY_LIVENESS_SEEDS is the number of seeds for each fault.
 */
import { describe, expect, onTestFinished, test } from 'vitest'
import { RefusedBatches } from '../../../../src/broker/api/producers/refused-batches.ts'
import { ClientSteering } from '../../../../src/broker/api/routing/client-steering.ts'
import { FollowerWatch } from '../../../../src/broker/replication/leader/follower-watch.ts'
import { InSyncReplicas } from '../../../../src/broker/replication/leader/in-sync-replicas.ts'
import { SlowFollowers } from '../../../../src/broker/replication/leader/slow-followers.ts'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { readPartition } from '../../../support/clients/kafka-connection.ts'
import { scaled } from '../../../support/scale.ts'
import { firstSeed, seriesLength } from '../../../support/seeds.ts'
import { controlPort, dataPort, ProbedCluster, voterIds } from '../../simulator/cluster/probed-cluster.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { UntunedProducer, type WrittenPartition } from '../../simulator/cluster/untuned-producer.ts'

const seedCount = scaled(1, 'ROOKERY_LIVENESS_SEEDS')
const maxGapMs = 5000
const settleMs = 20_000
const restMs = 10_000

/** `peer` is the other end of a link, and `others` are both other nodes. */
type Fault = (cluster: ProbedCluster, victim: number, peer: number, others: readonly number[]) => void

const cutOneWay = ({ simulation }: ProbedCluster, from: number, to: number) =>
  simulation.network.cut(`n${from}`, `n${to}`)

const faults = {
  'a dead machine': (cluster, victim) => {
    cluster.simulation.network.partition(
      [`n${victim}`],
      ['client', ...voterIds.filter((id) => id !== victim).map((id) => `n${id}`)],
    )
    cluster.host(victim).pause()
  },
  'a paused process': (cluster, victim) => cluster.host(victim).pause(),
  'an isolated node': (cluster, victim, _peer, others) => {
    for (const id of others) cluster.cut(victim, id)
  },
  'a node that hears no peer': (cluster, victim, _peer, others) => {
    for (const id of others) cutOneWay(cluster, id, victim)
  },
  'a node that no peer hears': (cluster, victim, _peer, others) => {
    for (const id of others) cutOneWay(cluster, victim, id)
  },
  'a cut link': (cluster, victim, peer) => cluster.cut(victim, peer),
  'a link that is cut one way': (cluster, victim, peer) => cutOneWay(cluster, victim, peer),
  'a blocked client port': (cluster, victim) => cluster.block(victim, dataPort),
  'a blocked controller port': (cluster, victim) => cluster.block(victim, controlPort),
  'both ports blocked': (cluster, victim) => cluster.block(victim, dataPort, controlPort),
  'a client port that is blocked for one peer': (cluster, victim, peer) => cluster.blockFor(peer, victim, dataPort),
  'a controller port that is blocked for one peer': (cluster, victim, peer) =>
    cluster.blockFor(peer, victim, controlPort),
  'a node that can connect to no peer': (cluster, victim, _peer, others) => {
    for (const id of others) cluster.blockFor(victim, id, dataPort, controlPort)
  },
  'a stalled disk': (cluster, victim) => cluster.slowDisk(victim, 1e7),
  'syncs of 2.5 s': (cluster, victim) => cluster.slowDisk(victim, 2500),
  'syncs of 1.2 s': (cluster, victim) => cluster.slowDisk(victim, 1200),
} satisfies Record<string, Fault>

type FaultName = keyof typeof faults

/** Returns the violations of the invariants. Even seeds hit the controller, and every fourth has data threads. */
async function run(fault: FaultName, seed: number): Promise<string[]> {
  const cluster = await ProbedCluster.start({ seed, hasProbe: false, hasThreads: seed % 4 === 3 })
  const { simulation } = cluster
  const { platform } = simulation.host('client')
  const addressOf = (id: number) => ({ host: `n${id}`, port: dataPort })
  const producer = new UntunedProducer(platform, 'orders', new Map(voterIds.map((id) => [id, addressOf(id)])))
  await simulation.runFor(1500 + platform.random.int(500))
  const victim = seed % 2 === 0 ? cluster.controller : cluster.followers[platform.random.int(2)]!
  const others = voterIds.filter((id) => id !== victim)
  const violations = new Set<string>()
  const runFor = async (ms: number) => {
    for (let leftMs = ms; leftMs > 0; leftMs -= 100) {
      await simulation.runFor(100)
      const steppedBack = voterIds.filter((id) => cluster.brokerStateOf(id).steppedBackFor !== undefined)
      if (steppedBack.length > 1) violations.add(`step back: nodes ${steppedBack} at once`)
      const { partitions } = cluster.image.topics.byName('orders')!
      if (partitions.some(({ isr }) => isr.length < 2)) violations.add('ISR: fewer than a majority')
    }
  }
  faults[fault](cluster, victim, others[platform.random.int(2)]!, others)
  await runFor(settleMs)
  const { index } = cluster.image
  await runFor(restMs)
  if (cluster.image.index !== index) violations.add(`rest: the metadata still changes (${cluster.events.join(', ')})`)
  if (producer.longestGapMs > maxGapMs)
    return [`liveness: ${Math.round(producer.longestGapMs)} ms without a write`, ...violations]
  producer.isWriting = false
  await simulation.runFor(maxGapMs)
  for (const partition of producer.partitions) {
    const read = async () => {
      const client = await KafkaClient.connect({
        platform,
        ...addressOf(partition.leader),
        clientId: 'audit',
        timeoutMs: 5000,
      })
      return (await readPartition(client, 'orders', partition.index)).map(({ records }) =>
        Number(String(records[0]!.value)),
      )
    }
    for (const violation of audit(partition, await simulation.run(read()))) violations.add(violation)
  }
  return [...violations]
}

/** Without idempotence, a change of the leader may repeat records. A partition that only got notices must have each once, in order. */
function audit({ index, acknowledged, leaders, errorCodes }: WrittenPartition, stored: readonly number[]): string[] {
  const present = new Set(stored)
  const lost = acknowledged.filter((number) => !present.has(number))
  if (lost.length > 0) return [`loss: partition ${index} lacks ${lost}`]
  const hadOnlyNotices =
    leaders.size === 1 && [...errorCodes].every((code) => code === ErrorCode.NOT_LEADER_OR_FOLLOWER)
  const wrong = stored.findIndex((number, i) => number !== i)
  return hadOnlyNotices && wrong >= 0
    ? [`order: partition ${index} has ${stored.slice(wrong, wrong + 4)} at offset ${wrong}`]
    : []
}

describe('a client that refreshes only after errors writes again within 5 s of', () => {
  // The gate takes every third fault.
  const names = (Object.keys(faults) as FaultName[]).filter((_, i) => i % seriesLength(3, 1) === 0)
  const cases = names.flatMap((fault, i) =>
    Array.from({ length: seedCount }, (_, n) => [fault, firstSeed + i + n] as const),
  )
  test.for(cases)('%s, seed %i', async ([fault, seed]) => {
    expect(await run(fault, seed)).toEqual([])
  })
})

describe('the simulation catches', { tags: 'long' }, () => {
  const bugs: readonly (readonly [name: string, FaultName, violation: string, install: () => () => void])[] = [
    [
      'survivors that give no notice',
      'a dead machine',
      'liveness',
      () =>
        replacing(ClientSteering, 'apply', (apply, [order]) => (order.kind === 'notice' ? undefined : apply(order))),
    ],
    [
      'a batch that overtakes a refused one',
      'a dead machine',
      'order',
      () => replacing(RefusedBatches, 'isOvertakenBy', () => false),
    ],
    [
      'a leader that waits for a slow follower',
      'a cut link',
      'liveness',
      () => replacing(SlowFollowers, 'watch', () => undefined),
    ],
    [
      'an unreachable leader that stays',
      'a blocked client port',
      'liveness',
      () => replacing(FollowerWatch, 'isUnreachable', () => false),
    ],
    [
      'an early shrink below a majority',
      'a blocked client port',
      'ISR',
      () => replacing(InSyncReplicas, 'enoughCount', () => 1),
    ],
  ]
  test.for(bugs)('%s', async ([, fault, violation, install]) => {
    onTestFinished(install())
    expect(await run(fault, 1)).toContainEqual(expect.stringMatching(`^${violation}`))
  })
})
