/**
 * The swarm: each seed draws a subset of the features and a subset of the faults, and runs one short cluster with them.
 * Few things at once reach deeper than everything at once, and any two meet within some dozen seeds.
 */

import { loadTiering } from '../../../../src/broker/node/tiering/tiering-loading.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { type Guarantee, ServiceWorkload, serviceSettings } from '../../client/api/service.ts'
import { tieringSettings } from '../../storage/tiered/bucket.ts'
import type { ClusterOptions } from '../cluster/assembly.ts'
import { runCluster } from '../cluster/run.ts'
import type { ClusterFault, ClusterScenario } from '../cluster/scenario.ts'
import type { ProducerPlan, TopicPlan } from '../node/scenario.ts'
import { Prng } from '../platform/prng.ts'
import { crowdWorkload } from './crowd.ts'
import { damageFaults } from './damage.ts'
import { failingDirectories } from './directories/index.ts'
import { cappedDisks, switchingLogs } from './disks.ts'
import { type Choice, drawNames, drawRounds, type Name } from './draw.ts'
import { nodeFaults } from './faults.ts'
import { floodWorkload } from './flood.ts'
import { Liveness } from './liveness.ts'
import { RemovedFiles } from './removed-files.ts'
import { operatorSlips } from './slips/index.ts'
import { slowVoters } from './slow-voters.ts'
import { staleKnowledge } from './stale/index.ts'
import { Tiering } from './tiering.ts'
import { mirrorWorkload, upgradeWorkload } from './workloads.ts'

export type SwarmOptions = Pick<ClusterOptions, 'seed' | 'recordTrace' | 'createLogger'> &
  Choice & {
    /** Replaces the guarantee that the seed draws for the service. */
    readonly guarantee?: Guarantee
  }

export async function runSwarm(options: SwarmOptions) {
  const { seed } = options
  const { features, faults } = drawNames(seed, options)
  const roundFaults = drawRounds(seed, faults)
  const has = (name: Name) => [...features, ...faults].includes(name)
  const random = new Prng(seed, 'swarm')
  const tiering = has('tiering') ? new Tiering() : undefined
  if (tiering) await loadTiering()
  const liveness = new Liveness(has)
  const slips = operatorSlips(tiering && ((platform) => tiering.storeOf('n0', platform)), has('rescue'))
  const isLasting = faults.some((fault) => fault.startsWith('lasting'))
  const isDamaging = faults.some((fault) => fault in damageFaults)
  const stale = staleKnowledge(has, isDamaging)
  const directories = failingDirectories(seed, has)
  const removals = faults.some((fault) => fault.startsWith('removed-')) ? new RemovedFiles() : undefined

  const topicOf = (name: string, configs: Record<string, string>): TopicPlan => ({
    name,
    partitionCount: name === 'orders' ? random.between(1, 2) : 1,
    isDurable: true,
    hasRetention: name !== 'keyed',
    isCompacted: name === 'keyed',
    replicationFactor: random.pick([2, 3, 3, 3]),
    configs: {
      'max.message.bytes': '16384',
      'internal.segment.bytes': random.pick(['1500', '4000', '8000']),
      // A move may leave two replicas.
      ...(has('default-minimum') && has('moves') && { 'min.insync.replicas': '2' }),
      ...configs,
    },
  })
  const producerOf = (isIdempotent: boolean): ProducerPlan => ({
    isIdempotent,
    acks: isIdempotent ? -1 : random.pick([-1, -1, 1] as const),
    codec: random.pick(['none', 'none', 'lz4'] as const),
    window: random.between(1, 3),
    thinkMs: random.pick([30, 80]),
    maxRecords: random.pick([1, 4]),
    maxRecordBytes: 250,
    patienceMs: random.pick([300, 1000, 4000]),
    mischief: random.pick(isIdempotent ? [0, 0, 0, 0, 0.1] : [0, 0.1]),
  })
  const retention = random.pick([{ 'retention.ms': '1000' }, { 'retention.bytes': '3000' }])
  const scenario: Partial<ClusterScenario> = {
    topics: [
      topicOf('orders', tiering?.topicConfigs(random) ?? {}),
      ...(has('retention') ? [topicOf('expiring', retention)] : []),
      ...(has('compaction') ? [topicOf('keyed', { 'cleanup.policy': 'compact' })] : []),
    ],
    producers: random.pick([[true], [true], [false], [true, false]]).map(producerOf),
    consumerCount: 1,
    memberCount: has('groups') ? random.between(0, 2) : 0,
    committerCount: Number(has('groups')),
    hasMoves: has('moves'),
    hasDeletions: has('delete-records'),
    hasChurn: has('topic-churn'),
    hasSeparateRoles: has('separate-roles'),
    // A controller gets a new disk only if its vote can move.
    isDynamic:
      !has('zookeeper') &&
      (isDamaging || faults.some((each) => /wipe|revote|slip-voters/.test(each)) || random.chance(0.3)),
    setsMinInSync: !has('default-minimum'),
    isVolatile: false,
    isShort: true,
    usesClient: true,
    forgetsProducers: has('small-heap') || has('hasty-producers'),
    rounds: roundFaults.length,
    roundFaults: roundFaults as ClusterFault[],
    ownProblems: {
      ...nodeFaults,
      ...damageFaults,
      ...tiering?.faults,
      ...liveness.faults,
      ...slips.faults,
      ...stale.faults,
      ...directories.faults,
      ...removals?.faults,
      'slow-voters': slowVoters,
    },
  }
  return await runCluster({
    ...options,
    ...(removals && {
      createLogger: (node, clock) => removals.observing(node, options.createLogger?.(node, clock) ?? silentLogger),
    }),
    scenario,
    lastAct: slips.lastAct,
    faults: faults as ClusterFault[],
    threads: has('threads'),
    zookeeper: has('zookeeper'),
    // The roaming clients bring the other writers along, because all share one history.
    transactions: has('transactions') && !has('roaming'),
    compaction: has('compaction') && random.chance(0.5),
    consumerGroups: has('consumer-groups'),
    queues: has('queues'),
    schedules: has('schedules'),
    settings: [
      // Frequent checkpoints and compactions would be most of a run's events.
      `replica.high.watermark.checkpoint.interval.ms=${random.pick([500, 5000])}`,
      `log.flush.offset.checkpoint.interval.ms=${random.pick([1000, 60_000])}`,
      `log.flush.start.offset.checkpoint.interval.ms=${random.pick([1000, 60_000])}`,
      `log.cleaner.backoff.ms=${has('compaction') ? 700 : 3000}`,
      'replica.fetch.wait.max.ms=500',
      'group.initial.rebalance.delay.ms=200',
      ...(tiering ? tieringSettings(random, 300) : []),
      ...(isDamaging ? [`log.scrub.interval.ms=${random.pick([0, 0, 1500])}`] : []),
      ...(has('service') ? serviceSettings : []),
      ...(isLasting ? Liveness.settings : []),
      ...stale.settings,
      ...directories.settings,
    ],
    // Without the cache, every read meets the files.
    logSettings: { ...(random.chance(0.5) && { tailCacheBytes: 0 }), ...directories.logSettings },
    openLogs: directories.openLogs,
    ...(tiering && { storeOf: (node, platform) => tiering.storeOf(node, platform) }),
    moreWorkloads: (world, undos) => {
      world.story.push(`features: ${features.join(',')}; faults: ${faults.join(',')}`)
      return [
        ...(has('service') ? [new ServiceWorkload(world, seed, options.guarantee)] : []),
        ...(has('mirror') ? [mirrorWorkload(world)] : []),
        ...(has('upgrade') ? [upgradeWorkload(world, undos)] : []),
        ...(has('small-heap') ? [floodWorkload(world)] : []),
        ...(has('crowd') ? [crowdWorkload(world, undos)] : []),
        ...(has('capped-disks') ? [cappedDisks(world)] : []),
        ...(has('switching-logs') ? [switchingLogs(world, undos)] : []),
        ...(tiering ? [tiering.workload(world)] : []),
        ...(isLasting ? [liveness.workload(world)] : []),
        ...stale.workloads(world, undos),
        ...directories.workloads(world, undos),
        ...(removals ? [{ create: async () => ({ clients: [] }), verify: async () => removals.counts }] : []),
      ]
    },
  })
}
