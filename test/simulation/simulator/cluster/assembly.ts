import type { Clock, ObjectStore, Platform } from '../../../../src/foundation/platform/index.ts'
import { type Logger, silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import type { LogManager, LogManagerOptions } from '../../../../src/storage/log/index.ts'
import { clusterCheckers } from '../checkers/all.ts'
import type { Checker } from '../checkers/checker.ts'
import { logDirectory } from '../node/directory-watch.ts'
import { History } from '../node/history.ts'
import { phasesOf } from '../node/run-clients.ts'
import { Server } from '../node/server.ts'
import { ThreadDraws } from '../node/threads.ts'
import { type ClientWorld, Pace, sleep } from '../node/world.ts'
import { createSimulation } from '../platform/index.ts'
import { routersOf } from './cluster-router.ts'
import { LogStarts } from './log-starts.ts'
import { memberSettings } from './member.ts'
import { pushDraws } from './push-checks.ts'
import { QuorumWatch } from './quorum-watch.ts'
import { allFaults, type ClusterFault, type ClusterScenario, drawClusterScenario } from './scenario.ts'
import { ClusterWatch } from './watch.ts'
import { type ClusterWorld, nodeIdOf, nodeNames, separateControllerNames } from './world.ts'
import { SimulatedZooKeeper } from './zookeeper.ts'

export interface ClusterOptions {
  readonly seed: number
  /** Three brokers and three controllers, in place of three nodes that are both. */
  readonly separateRoles?: boolean
  /** The voters, instead of those that `separateRoles` gives. */
  readonly controllerNames?: readonly string[]
  /** Three brokers with `coordination=zookeeper`. */
  readonly zookeeper?: boolean
  /** Each start of a broker has 1 to 4 data threads, with late messages between them. */
  readonly threads?: boolean
  /** The only faults, instead of those that the seed draws. */
  readonly faults?: readonly ClusterFault[]
  /** Replaces parts of the scenario that the seed draws. */
  readonly scenario?: Partial<ClusterScenario>
  /** Beside those that the seed draws. */
  readonly settings?: readonly string[]
  /** To compare two runs of a seed; it costs. */
  readonly recordTrace?: boolean
  /** Makes the logger of a node, over virtual time; it says nothing when left out. */
  readonly createLogger?: (node: string, clock: Pick<Clock, 'now'>) => Logger
  readonly logSettings?: LogManagerOptions['settings']
  /** The store of tiered topics, as one process sees it. */
  readonly storeOf?: (node: string, platform: Platform) => ObjectStore
  readonly wrapPlatform?: (platform: Platform) => Platform
  readonly openLogs?: (options: LogManagerOptions) => Promise<LogManager>
}

const lookMs = 50
const longestPatienceMs = 60_000
/** A group's first members wait 3 s for others. */
const patienceMs = 5000

/** Builds a cluster and its checkers from a seed. No node is started yet. */
export async function assembleCluster(options: ClusterOptions) {
  const { seed } = options
  const simulation = createSimulation({ seed, tracing: options.recordTrace === true ? 'lines' : 'none' })
  const observer = simulation.host('observer').platform
  const zookeeper = options.zookeeper ? await SimulatedZooKeeper.start(simulation) : undefined
  // Naming the faults rules out voter changes, and unsynced acknowledgements, which need eligible leader replicas.
  const drawn = drawClusterScenario(observer.random, options.faults ?? (zookeeper && allFaults))
  const scenario = { ...drawn, ...options.scenario }
  const separateRoles = zookeeper === undefined && (options.separateRoles ?? scenario.hasSeparateRoles)
  if (scenario.isShort) simulation.network.splitShare = 0.02
  let isWatched = true
  const endings: Checker = {
    on: (event) => {
      if (event.kind === 'node-ended') {
        watch.onEnded(event.node)
        quorumWatch.onEnded(event.node)
      } else if (event.kind === 'records-deleted')
        watch.onDeleted(event.topic.topicId, event.partition, event.lowWatermark)
    },
  }
  const starts = new LogStarts(scenario, () => simulation.nowMs)
  const history = new History([...clusterCheckers(), starts, endings])
  const controllerNames = options.controllerNames ?? (separateRoles ? separateControllerNames : nodeNames)
  const allNames = [...new Set([...nodeNames, ...controllerNames])]
  const watch = new ClusterWatch(scenario, starts)
  const quorumWatch = new QuorumWatch()
  const layout = {
    brokerIds: nodeNames.map(nodeIdOf),
    voterIds: controllerNames.map(nodeIdOf),
    isDynamic: scenario.isDynamic,
    zookeeper,
    logDirectory,
    hostOf: (id: number) => allNames.find((name) => nodeIdOf(name) === id)!,
  }
  const minimum = scenario.setsMinInSync ? ['min.insync.replicas=2'] : []
  const servers = allNames.map(
    (name): Server =>
      new Server(simulation.host(name), () => world, {
        settings: [
          ...memberSettings(nodeIdOf(name), layout),
          ...minimum,
          ...scenario.settings,
          ...(options.settings ?? []),
        ],
        logger: options.createLogger?.(name, { now: () => Math.floor(simulation.nowMs) }) ?? silentLogger,
        drawSettings: pushDraws(seed, name),
        mayFailToStart: true,
        logSettings: options.logSettings,
        storeOf: options.storeOf?.bind(undefined, name),
        threads: options.threads ? new ThreadDraws(seed, name) : undefined,
        onThreadAssembled: (parts) => watch.onThreadAssembled(name, parts),
        moreOptions: {
          onAssembled: (parts) => watch.onAssembled(name, parts),
          onRaft: (raft, directoryId) => quorumWatch.onRaft(name, raft, directoryId),
        },
        wrapPlatform: options.wrapPlatform,
        openLogs: options.openLogs,
      }),
  )
  const world = {
    simulation,
    scenario,
    history,
    servers,
    watch,
    quorumWatch,
    story: [] as string[],
    random: observer.random,
    timers: observer.timers,
    isDraining: false as boolean,
    pace: new Pace(scenario.isShort ? 4 : 8),
    routerOf: routersOf((): ClientWorld => world),
    patienceMs,
    longestPatienceMs,
    replicationFactor: nodeNames.length,
    derivesMinInSync: !scenario.setsMinInSync,
    incarnation: 0,
  } satisfies ClusterWorld
  simulation.checkAfterEachEvent((host) => {
    if (history.violation !== undefined) throw history.violation
    if (!isWatched) return
    // The code of a node reaches nothing but its own node. Whoever acts on nodes from outside runs on a machine of his own.
    const node = host !== undefined && allNames.includes(host) ? host : undefined
    watch.afterEvent(node)
    quorumWatch.afterEvent(node)
  })

  const unfinished = new Set<string>()
  const phase = phasesOf(
    simulation,
    () => `at work: ${[...unfinished].join(', ')}; the cluster: ${watch.whyNotWhole() ?? 'it is whole'}`,
  )
  /** Another cluster may follow on the same machines, whose terms and indexes start anew. */
  const stopWatching = () => {
    isWatched = false
    watch.onHistoryLost()
  }
  return { world, controllerNames, unfinished, phase, stopWatching, zookeeper }
}

export async function untilWhole({ watch, timers, servers }: ClusterWorld): Promise<void> {
  while (!watch.isWhole || !servers.every(({ isUp }) => isUp)) await sleep(timers, lookMs)
}
