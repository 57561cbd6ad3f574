import { type InlineParts, type NodeOptions, type RunningNode, startNode } from '../../../../src/broker/node/index.ts'
import { CoordinationError } from '../../../../src/control-plane/coordination/index.ts'
import { loadNodeMessages } from '../../../../src/control-plane/rpc/index.ts'
import { RookeryError } from '../../../../src/foundation/base/index.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import type { Files, ObjectStore, Platform, Timers } from '../../../../src/foundation/platform/index.ts'
import { type Logger, silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { type LogManager, type LogManagerOptions, openLogManager } from '../../../../src/storage/log/index.ts'
import { openSimulatedRaftStorage } from '../../../support/fakes/simulated-kv.ts'
import { createSocketRpc } from '../../../support/fakes/socket-rpc.ts'
import { smallJournal } from '../../../support/storage/small-journal.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import type { SimulatedHost, Simulation } from '../platform/index.ts'
import { DirectoryWatch, logDirectory } from './directory-watch.ts'
import type { History } from './history.ts'
import { overriding } from './overriding.ts'
import type { ThreadDraws } from './threads.ts'
import { sleep } from './world.ts'

export const serverName = 'broker'
export const serverPort = 9092
/** How long a service manager waits until it starts a node again that ended by itself. */
const restartDelayMs = 100
/** A healthy disk given, a node is up within this time. */
const maxStartMs = 20_000
const maxRefusalMs = 1000

const messages = await loadNodeMessages()

/** The options of a silent node on a simulated machine. */
export function simulatedNode(platform: Platform, overrides: readonly string[]) {
  const loadPeerServices = () => Promise.resolve({ network: createSocketRpc(platform), messages })
  // Its controller listener has no login, also in the tests of ACLs.
  const config = parseConfig({ overrides: ['allow.open.controller.listener=true', ...overrides] })
  return { config, platform, logger: silentLogger, loadPeerServices, openRaftStorage: openSimulatedRaftStorage }
}

/** What a service manager needs of its world. */
interface ServerWorld {
  readonly simulation: Simulation
  readonly history: History
  /** Of a machine that nothing happens to. */
  readonly timers: Timers
}

/** What a test does to the node under test. */
export interface ServerOptions {
  readonly logger: Logger
  /** Settings of the node, `key=value`. */
  readonly settings: readonly string[]
  /** More settings, for one start. */
  readonly drawSettings?: () => readonly string[]
  readonly moreOptions?: Partial<NodeOptions>
  /** It may fail to start because others are not there: it is started again then. */
  readonly mayFailToStart?: boolean
  /** Puts something between the node and its platform. */
  readonly wrapPlatform?: ((platform: Platform) => Platform) | undefined
  /** Puts something between the node and its logs. */
  readonly openLogs?: ((options: LogManagerOptions) => Promise<LogManager>) | undefined
  readonly logSettings?: LogManagerOptions['settings']
  /** The store of tiered topics, as one process sees it. */
  readonly storeOf?: ((platform: Platform) => ObjectStore) | undefined
  /** Gives each run of the node its data threads. Await `loadDataThreads` before the simulation runs. */
  readonly threads?: ThreadDraws | undefined
  readonly onThreadAssembled?: InlineParts['onAssembled']
  /** True for topics whose partitions never leave the node; none by default. */
  readonly isLasting?: (topic: string) => boolean
}

/** The node under test on its machine, and the service manager that starts it again. */
export class Server {
  readonly host: SimulatedHost
  readonly #world: () => ServerWorld
  readonly #options: ServerOptions
  /** Calls of the files' port, by name, which may end the node: set while a trigger waits for one. */
  onFileCall: ((name: string) => void) | undefined
  /** A disk fault is armed, or was in this run of the node: it may end or fail to start. */
  isExcused = false
  /** Set while its disk has damage. It is called when the node refuses to run, instead of a new start. */
  replaceDisk: ((refusal: RookeryError) => void) | undefined
  /** Set while an operator's mistake lasts. The node gets these settings too. If it ends by itself, it stays down. */
  slip: { readonly settings: readonly string[]; readonly onRefusal: (refusal: RookeryError) => void } | undefined
  /** A sync failed, or may have: what it should have covered is not to be believed, so the machine loses power with the node. */
  mustLosePower = false
  readonly #directory: DirectoryWatch
  #node: RunningNode | undefined
  #incarnation = 0
  #onEnd: () => void = () => undefined

  constructor(host: SimulatedHost, world: () => ServerWorld, options: ServerOptions) {
    this.host = host
    this.#world = world
    this.#options = options
    this.#directory = new DirectoryWatch(host.disk, options.isLasting ?? (() => false))
  }

  /** Counts the runs of the node, from 1. */
  get incarnation(): number {
    return this.#incarnation
  }

  /** As `key=value`, without those of a slip. */
  get settings(): readonly string[] {
    return this.#options.settings
  }

  /** The settings for one start. Each call draws anew. */
  drawSettings(): string[] {
    const { drawSettings, settings } = this.#options
    return [`log.dirs=${logDirectory}`, ...(drawSettings?.() ?? []), ...settings, ...(this.slip?.settings ?? [])]
  }

  get hasThreads(): boolean {
    return this.#options.threads !== undefined
  }

  get image() {
    return this.#node?.image
  }

  get admin() {
    return this.#node?.admin
  }

  get controllerId() {
    return this.#node?.controllerId
  }

  get isUp(): boolean {
    return this.#node !== undefined
  }

  /** Starts the node; the machine is down or was just made. */
  start(): void {
    const world = this.#world()
    const platform = this.host.isUp ? this.host.platform : this.host.restart()
    const incarnation = ++this.#incarnation
    const startedMs = world.simulation.nowMs
    const isCurrent = () => this.#incarnation === incarnation && this.host.isUp
    this.#check(() => this.#directory.onStart())
    const startOnce = async () => await startNode(this.#nodeOptions(platform))
    startOnce().then(
      (node) => {
        if (!isCurrent()) return
        this.#node = node
        node.ended.catch((error: unknown) => {
          if (isCurrent()) this.#onFault(error)
        })
        world.history.add({ kind: 'node-started', node: this.host.name, incarnation })
      },
      (error: unknown) => {
        if (!isCurrent()) return
        // Waiting for the other nodes takes long. A quick failure is a refusal of the damaged disk.
        const isQuick = world.simulation.nowMs - startedMs < maxRefusalMs
        const isRefusal = this.slip !== undefined || (this.replaceDisk !== undefined && isQuick)
        if (this.#options.mayFailToStart === true && error instanceof CoordinationError && !isRefusal)
          void this.#startAgain()
        else this.#onFault(error)
      },
    )
  }

  /** Runs an offline command on the machine, with the node's settings. The node is down. */
  async runCommand(command: (node: ReturnType<typeof simulatedNode>) => Promise<void>): Promise<void> {
    await command(simulatedNode(this.host.restart(), [`log.dirs=${logDirectory}`, ...this.#options.settings]))
    await sleep(this.#world().timers, 0)
    this.host.kill()
  }

  /** The node ended by itself. Without a disk fault it must not. */
  #onFault(error: unknown): void {
    const world = this.#world()
    if (this.slip !== undefined && error instanceof RookeryError) {
      this.slip.onRefusal(error)
      void this.#endAfterTurn()
    } else if (this.isExcused) void this.#startAgain()
    else if (this.replaceDisk !== undefined && error instanceof RookeryError) this.replaceDisk(error)
    else {
      const detail = error instanceof Error ? (error.stack ?? error.message) : String(error)
      world.history.fail(new PropertyViolation('the node runs unless its disk fails', detail))
    }
  }

  /** In an event of its own: what the node still does in the turn of its fault is done then. False if it runs anew. */
  async #endAfterTurn(): Promise<boolean> {
    const incarnation = this.#incarnation
    await sleep(this.#world().timers, 0)
    if (this.#incarnation !== incarnation) return false
    this.end(this.mustLosePower)
    return true
  }

  async #startAgain(): Promise<void> {
    if (!(await this.#endAfterTurn())) return
    await sleep(this.#world().timers, restartDelayMs)
    if (!this.host.isUp) this.start()
  }

  /** Kills the node, or takes the power from its machine. It is down then, and starts no more by itself. */
  end(lostPower: boolean): void {
    if (!this.host.isUp) return
    if (lostPower) this.host.crash()
    else this.host.kill()
    this.#node = undefined
    this.#onEnd()
    if (lostPower) this.mustLosePower = false
    this.#world().history.add({ kind: 'node-ended', node: this.host.name, incarnation: this.#incarnation, lostPower })
  }

  /** Stops the node in order, and ends its process. */
  async stop(): Promise<void> {
    const node = this.#node
    if (node === undefined) return
    const incarnation = this.#incarnation
    this.#node = undefined
    const stopped = node.stop().catch((error: unknown) => {
      if (!this.isExcused) this.#world().history.fail(error as Error)
    })
    const ended = Promise.withResolvers<void>()
    this.#onEnd = () => ended.resolve()
    await Promise.race([stopped, ended.promise]) // a process that is gone resolves nothing
    await sleep(this.#world().timers, 0)
    if (this.#incarnation === incarnation) this.end(false)
  }

  /** Resolves when the node serves. */
  async whenUp(): Promise<void> {
    const { timers, history, simulation } = this.#world()
    const startedMs = simulation.nowMs
    while (!this.isUp && history.violation === undefined) {
      await sleep(timers, 5)
      if (simulation.nowMs - startedMs > maxStartMs && !this.isExcused) {
        history.fail(new PropertyViolation('the node comes back', `It does not serve ${maxStartMs} ms after its start`))
      }
    }
  }

  #nodeOptions(real: Platform): Parameters<typeof startNode>[0] {
    const counted = { ...real, files: this.#countCalls(real.files) }
    const platform = this.#options.wrapPlatform?.(counted) ?? counted
    // A run writes too little to reach a checkpoint with the default limits.
    const journal = real.random.int(2) === 0 ? {} : { ...smallJournal, minFileBytes: 100_000, maxFileBytes: 200_000 }
    const { threads, logSettings, storeOf, onThreadAssembled = () => undefined } = this.#options
    const openLogs = (options: LogManagerOptions) =>
      (this.#options.openLogs ?? openLogManager)({ ...options, settings: { journal, ...logSettings } })
    const openTieredStore = storeOf && (async () => storeOf(platform))
    return {
      ...simulatedNode(platform, this.drawSettings()),
      logger: this.#options.logger,
      openLogs,
      openTieredStore,
      dataThreads: threads?.next(platform, { openLogs, openTieredStore, onAssembled: onThreadAssembled }),
      ...this.#options.moreOptions,
    }
  }

  #check(look: () => void): void {
    if (this.replaceDisk !== undefined) return
    try {
      look()
    } catch (error) {
      this.#world().history.fail(error as Error)
    }
  }

  /** The calls after which power losses are most telling. */
  #countCalls(files: Files): Files {
    return overriding(files, {
      rename: (from, to) => {
        this.onFileCall?.('rename')
        const renamed = files.rename(from, to)
        renamed.then(
          () => this.#check(() => this.#directory.onReplaced(to)),
          () => undefined,
        )
        return renamed
      },
      syncDirectory: (path) => {
        this.onFileCall?.('syncDirectory')
        return files.syncDirectory(path)
      },
      remove: (path) => {
        this.onFileCall?.('remove')
        return files.remove(path)
      },
      openSync: (path, mode) => {
        if (mode === 'create') this.onFileCall?.('openSync')
        return files.openSync(path, mode)
      },
    })
  }
}
