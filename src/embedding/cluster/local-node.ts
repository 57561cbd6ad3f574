import { join } from 'node:path'
import type { Interceptor } from '../../broker/api/index.ts'
import { type NodeOptions, type RunningNode, startNode } from '../../broker/node/index.ts'
import { type RaftStorageRequest, raftStorageOnDisk } from '../../control-plane/coordination/index.ts'
import { MemoryStore, openDurableStorage, type RaftStorage } from '../../control-plane/raft/index.ts'
import type { NodeMessages, RpcNetwork } from '../../control-plane/rpc/index.ts'
import type { ParsedConfig } from '../../foundation/config/index.ts'
import { type Clock, isDateFaked, type Platform } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import { createHaltingPlatform, type HaltingPlatform } from '../halting-platform.ts'
import { ObservedBroker } from '../helpers/observed-broker.ts'
import { optionError, shown } from '../option-checks.ts'
import { openSchemaRegistry } from '../schema-registry.ts'
import { threadHook } from '../thread-hook.ts'
import { haltingInterceptor } from './client-requests.ts'
import { LinkedNetwork, type Links } from './links.ts'
import { SlowDisk } from './slow-disk.ts'
import { SwitchedRpc } from './switched-rpc.ts'

/** State shared by all nodes of a cluster. */
export interface Surroundings {
  readonly links: Links
  readonly interceptor: Interceptor
  /** Called when a node's state, metadata or groups have changed. */
  readonly onChange: () => void
  readonly openTieredStore: NodeOptions['openTieredStore']
  readonly grpc: RpcNetwork
  readonly messages: NodeMessages
  /** Ports of the CONTROLLER listeners, by node name (`node-1`, ...). */
  readonly controllerPorts: Map<string, number>
  /** Node ids by client port. */
  readonly idsByPort: Map<number, number>
}

export interface LocalNodeOptions {
  readonly id: number
  readonly roles: readonly ('broker' | 'controller')[]
  /** This node's own platform. Its files survive restarts. */
  readonly platform: Platform
  readonly inMemory: boolean
  /** Gets the ports of the last run; 0 for any. */
  readonly config: (port: number, registryPort: number) => ParsedConfig
  readonly logger: Logger
  readonly surroundings: Surroundings
}

export type NodeState = 'stopped' | 'starting' | 'running' | 'paused'

interface Run {
  readonly halting: HaltingPlatform
  readonly rpc: SwitchedRpc
  readonly node: Promise<RunningNode>
  /** Set at the end of a broker's start. */
  broker?: ObservedBroker
}

/** The name of a node's CONTROLLER listener in the settings of all. */
export function nodeName(id: number): string {
  return `node-${id}`
}

/** One node of an in-process cluster. It can be started, stopped, killed and paused like a process. */
export class LocalNode {
  readonly id: number
  readonly roles: readonly ('broker' | 'controller')[]
  readonly #options: LocalNodeOptions
  /** Replaces Level when the storage is in memory. */
  readonly #store = new MemoryStore()
  readonly #disk: SlowDisk
  readonly #threads = threadHook()
  #run: Run | undefined
  #running: RunningNode | undefined
  #isPaused = false
  #clockOffsetMs = 0
  #port = 0
  #schemaRegistryUrl: string | undefined

  constructor(options: LocalNodeOptions) {
    this.id = options.id
    this.roles = options.roles
    const { platform } = options
    this.#disk = new SlowDisk(platform.timers)
    const clock: Clock = {
      now: () => platform.clock.now() + this.#clockOffsetMs,
      monotonic: () => platform.clock.monotonic(),
      isFaked: () => this.#clockOffsetMs === 0 && isDateFaked(),
    }
    this.#options = { ...options, platform: { ...platform, clock, files: this.#disk.wrap(platform.files) } }
  }

  get state(): NodeState {
    if (this.#run === undefined) return 'stopped'
    if (this.#isPaused) return 'paused'
    return this.#running === undefined ? 'starting' : 'running'
  }

  /** True once another node has answered this one, in its present run. */
  get hasResponse(): boolean {
    return this.#run?.rpc.hasResponse === true
  }

  /** The client port: the same in each run. 0 before the first, and on a node that is no broker. */
  get port(): number {
    return this.#port
  }

  get schemaRegistryUrl(): string | undefined {
    return this.#schemaRegistryUrl
  }

  /** Undefined unless it serves. */
  get running(): RunningNode | undefined {
    return this.#isPaused ? undefined : this.#running
  }

  /** Undefined unless it serves as a broker. */
  get broker(): ObservedBroker | undefined {
    return this.running && this.#run?.broker
  }

  /** Resolves when it serves. No effect when it does. */
  async start(): Promise<void> {
    this.#run ??= this.#begin()
    const run = this.#run
    try {
      const node = await run.node
      if (this.#run !== run) return
      this.#running = node
      if (this.roles.includes('broker')) {
        this.#port = Number(node.bootstrapServers.slice(node.bootstrapServers.lastIndexOf(':') + 1))
        this.#schemaRegistryUrl = node.schemaRegistryUrl
        this.#options.surroundings.idsByPort.set(this.#port, this.id)
      }
      this.#options.surroundings.onChange()
      node.ended.catch(() => this.#end(run)) // a fatal error would end a real process
    } catch (error) {
      await this.#end(run)
      throw error
    }
  }

  /** As SIGTERM ends a process: it hands over what it leads, and closes its files in order. */
  async stop(): Promise<void> {
    const run = this.#run
    if (run === undefined) return
    this.resume()
    this.healDisk()
    try {
      await (await run.node).stop()
    } finally {
      await this.#end(run)
    }
  }

  /** As SIGKILL ends a process: connections break, nothing is written any more, and what was written stays. */
  async kill(): Promise<void> {
    if (this.#run !== undefined) await this.#end(this.#run)
  }

  pause(): void {
    if (this.#run === undefined) return
    this.#isPaused = true
    this.#run.halting.pause()
    this.#run.broker?.halt()
    this.#options.surroundings.onChange()
  }

  resume(): void {
    if (!this.#isPaused) return
    this.#isPaused = false
    this.#run?.broker?.resume()
    this.#run?.halting.resume()
    this.#options.surroundings.onChange()
  }

  stallDisk(): void {
    this.#disk.slowDown(Number.POSITIVE_INFINITY)
  }

  slowDisk(syncMs: number): void {
    if (!(Number.isFinite(syncMs) && syncMs > 0)) {
      throw optionError(`slowDisk: ${shown(syncMs)} ms: expected more than 0`)
    }
    this.#disk.slowDown(syncMs)
  }

  healDisk(): void {
    this.#disk.heal()
  }

  setClockOffset(offsetMs: number): void {
    if (!Number.isSafeInteger(offsetMs)) {
      throw optionError(`setClockOffset: ${shown(offsetMs)} ms: expected a whole number`)
    }
    this.#clockOffsetMs = offsetMs
  }

  #begin(): Run {
    const { id, platform: own, config, logger, surroundings } = this.#options
    const { links, grpc, messages, controllerPorts, idsByPort, interceptor, onChange } = surroundings
    const halting = createHaltingPlatform(own)
    const { platform, turnstile } = halting
    const { timers } = platform
    const wayTo = (port: number) => {
      const peer = idsByPort.get(port)
      return peer === undefined || peer === id ? undefined : links.from(id, peer)
    }
    const rpc = new SwitchedRpc({
      network: grpc,
      timers,
      turnstile,
      wayTo: (host) => links.from(id, Number(host.slice(nodeName(0).length - 1))),
      ports: controllerPorts,
    })
    const linked = { ...platform, network: new LinkedNetwork({ network: platform.network, timers, wayTo }) }
    const openShared = surroundings.openTieredStore
    const openTieredStore: NodeOptions['openTieredStore'] =
      openShared && (async (open) => halting.wrap(await openShared(open)))
    const shared = { interceptor: haltingInterceptor(interceptor, turnstile), openTieredStore }
    const { dataThreads, managers } = this.#threads(linked, shared)
    const node = startNode({
      config: config(this.#port, Number(this.#schemaRegistryUrl?.split(':').at(-1) ?? 0)),
      platform: linked,
      logger,
      ...shared,
      dataThreads,
      onChange,
      isAmongNewNodes: true,
      openSchemaRegistry,
      beforeServing: async (parts) => {
        run.broker = new ObservedBroker(id, parts, managers)
      },
      openRaftStorage: async (request) => halting.wrap(await this.#openRaftStorage(request)),
      loadPeerServices: async () => ({ network: rpc, messages }),
    })
    node.catch(() => undefined) // `start` reports it
    const run: Run = { halting, rpc, node }
    return run
  }

  /**
   * Uses the underlying platform and unscheduled syncs, so that pending writes finish and the storage can be closed
   * after a kill. The caller wraps the result to make it haltable.
   */
  async #openRaftStorage({ directory, bootstrap }: RaftStorageRequest): Promise<RaftStorage> {
    const { platform, inMemory } = this.#options
    const scheduleSync = this.#disk.sync
    if (!inMemory) return await raftStorageOnDisk({ directory, bootstrap, platform, scheduleSync })
    const { files, timers } = platform
    await files.makeDirectory(join(directory, 'log'))
    const store = this.#store
    const openStore = async () => ({
      get: (key: Uint8Array) => store.get(key),
      iterate: (from: Uint8Array, end: Uint8Array) => store.iterate(from, end),
      batch: (operations: Parameters<MemoryStore['batch']>[0]) => store.batch(operations),
      close: async () => undefined, // the next run opens it again
    })
    return await openDurableStorage({ files, timers, directory, bootstrap, scheduleSync, openStore })
  }

  async #end(run: Run): Promise<void> {
    const isCurrent = this.#run === run
    if (isCurrent) {
      this.#run = undefined
      this.#running = undefined
      this.#isPaused = false
    }
    run.broker?.halt()
    this.#options.surroundings.onChange()
    const ending = Promise.all([run.halting.end(), run.rpc.end()])
    if (isCurrent) this.healDisk() // the end waits for the node's syncs
    await ending
  }
}
