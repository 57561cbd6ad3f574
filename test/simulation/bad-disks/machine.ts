import { messageOf } from '../../../src/base/index.ts'
import { type ParsedConfig, parseConfig } from '../../../src/config/index.ts'
import { type LogManager, type LogManagerOptions, openLogManager } from '../../../src/log/index.ts'
import type { MetadataImage } from '../../../src/metadata/index.ts'
import { type NodeOptions, type RunningNode, startNode } from '../../../src/node/index.ts'
import type { ObjectStore, Platform } from '../../../src/platform/index.ts'
import type { Logger } from '../../../src/telemetry/index.ts'
import { openSimulatedRaftStorage } from '../../support/simulated-kv.ts'
import { smallJournal } from '../../support/small-journal.ts'
import { createSocketRpc } from '../../support/socket-rpc.ts'
import type { ThreadDraws } from '../node/threads.ts'
import type { SimulatedHost, Simulation } from '../platform/index.ts'

export const logDirectory = '/data'
const metadataDirectory = '/metadata'

interface MachineOptions {
  readonly simulation: Simulation
  readonly id: number
  readonly settings: readonly string[]
  readonly logger: Logger
  readonly messages: Awaited<ReturnType<NonNullable<NodeOptions['loadPeerServices']>>>['messages']
  readonly threads: ThreadDraws | undefined
  /** The hosts that are cut off. All machines share it. */
  readonly silent: Set<string>
  /** Called for each data thread of a broker with tiered storage. */
  readonly tieredStoreOf?: (platform: Platform) => ObjectStore
}

/** A node on its host. A machine without power is silent: it refuses no connection. */
export class Machine {
  readonly id: number
  readonly host: SimulatedHost
  /** Set when the last start failed, or the node ended by itself. */
  failure: string | undefined
  /** One for each data thread of the last start. */
  logManagers: LogManager[] = []
  readonly #options: MachineOptions
  readonly #config: ParsedConfig
  #node: RunningNode | undefined

  constructor(options: MachineOptions) {
    this.id = options.id
    this.host = options.simulation.host(`n${options.id}`)
    this.#options = options
    const own = [`node.id=${options.id}`, `log.dirs=${logDirectory}`, `metadata.log.dir=${metadataDirectory}`]
    this.#config = parseConfig({ overrides: [...own, ...options.settings] })
  }

  /** Undefined until the node serves. */
  get node(): RunningNode | undefined {
    return this.#node
  }

  get image(): MetadataImage | undefined {
    return this.#node?.image
  }

  start(): void {
    const { logger, messages, threads, tieredStoreOf } = this.#options
    const platform = this.host.isUp ? this.host.platform : this.host.restart()
    this.setSilent(false)
    this.failure = undefined
    // A run writes too little to reach a checkpoint with the default limits.
    const journal = { ...smallJournal, directSyncBytes: 4000, directWriteBytes: 4000 }
    const logManagers: LogManager[] = []
    this.logManagers = logManagers
    const openLogs = (options: LogManagerOptions) => {
      const opened = openLogManager({ ...options, settings: { journal } })
      opened.then(
        (logs) => logManagers.push(logs),
        () => undefined,
      )
      return opened
    }
    const openTieredStore = tieredStoreOf && (async () => tieredStoreOf(platform))
    const isCurrent = () => this.host.isUp && this.host.platform === platform
    startNode({
      config: this.#config,
      platform,
      logger,
      openLogs,
      openTieredStore,
      waitsForQuorum: true,
      dataThreads: threads?.next(platform, { openLogs, openTieredStore }),
      openRaftStorage: openSimulatedRaftStorage,
      loadPeerServices: () => Promise.resolve({ network: createSocketRpc(platform), messages }),
    })
      .then((node) => {
        if (isCurrent()) this.#node = node
        return node.ended
      })
      .catch((error: unknown) => {
        if (isCurrent()) this.failure = messageOf(error)
      })
  }

  losePower(): void {
    this.setSilent(true)
    this.host.crash()
    this.#node = undefined
  }

  kill(): void {
    this.host.kill()
    this.#node = undefined
  }

  /** Ends the process, and writes the page cache to the disk. */
  writeBack(): void {
    this.setSilent(true)
    this.kill()
    this.host.disk.rollBack(this.host.disk.snapshot())
  }

  async stop(): Promise<void> {
    await this.#options.simulation.run(this.#node!.stop())
    this.kill()
  }

  /** Cuts or heals its links to the other nodes. Clients still reach it. */
  setSilent(isSilent: boolean): void {
    const { simulation, silent } = this.#options
    const { name } = this.host
    if (isSilent) silent.add(name)
    else silent.delete(name)
    for (const other of ['n1', 'n2', 'n3', 'n4'].filter((each) => each !== name)) {
      const change = isSilent || silent.has(other) ? 'cut' : 'heal'
      simulation.network[change](other, name)
      simulation.network[change](name, other)
    }
  }
}
