/**
 * `rookery start --nodes N`: a cluster on this machine, for development. This process is no node. It starts one process
 * for each node, prints one banner, and stops them all at a signal.
 *
 * A node that ends during the start fails the start. One that ends later stays down, because users kill nodes to watch
 * a failover; SIGUSR2 starts it again.
 */
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { endSignals, exitCodeOfSignal, exitCodes } from '../../exit.ts'
import { sizeThreadPool } from '../../process/thread-pool.ts'
import { note } from '../../terminal/output.ts'
import { threadBannerLines } from '../data-threads.ts'
import { httpBannerLines } from '../http.ts'
import { exitDespiteUnreadOutput, type LogStyle, logStyleOf, openLog } from '../log-output.ts'
import { schemaRegistryBannerLines } from '../schema-registry.ts'
import {
  ignoredBannerLines,
  logSettings,
  readSettings,
  type Settings,
  type StartOptions,
  warnOfOpenListeners,
} from '../settings.ts'
import { openConsoleProxy } from './console-proxy.ts'
import { type ClusterLayout, checkPorts, claimDirectories, type NodeLayout, planCluster } from './layout.ts'
import type { ServingMessage } from './messages.ts'
import { NodeProcess } from './node-process.ts'

/** Under `npm start`, one Ctrl-C arrives twice: from the terminal and from npm. */
const repeatedSignalMs = 500

/** Resolves when all nodes have ended, with the exit code set. Throws if the settings, ports or data can't be used. */
export async function start(options: StartOptions): Promise<void> {
  const settings = await readSettings(options, (input) =>
    planCluster(input, options.nodes ?? 1, options.port, options.schemaRegistry),
  )
  await new Supervisor(settings, options).run().finally(exitDespiteUnreadOutput)
}

class Supervisor {
  readonly #settings: Settings<ClusterLayout>
  readonly #version: string
  readonly #logStyle: LogStyle
  readonly #logger: Logger
  /** The latest process of each node, by id. */
  readonly #nodes = new Map<number, NodeProcess>()
  readonly #allEnded = Promise.withResolvers<void>()
  #state: 'starting' | 'serving' | 'stopping' = 'starting'
  #firstSignalMs: number | undefined

  constructor(settings: Settings<ClusterLayout>, options: StartOptions) {
    this.#settings = settings
    this.#version = options.version
    this.#logStyle = logStyleOf(options)
    this.#logger = openLog(this.#logStyle)
  }

  async run(): Promise<void> {
    const layout = this.#settings.config
    await checkPorts(layout)
    const proxy = await openConsoleProxy(layout, () => this.#httpPorts())
    try {
      claimDirectories(layout)
      sizeThreadPool(layout.threadCount) // for the nodes, which inherit it
      logSettings(layout, this.#logger, this.#logStyle.format)
      warnOfOpenListeners(layout, this.#logger)
      for (const signal of endSignals) process.on(signal, () => this.#onEndSignal(signal))
      process.on('SIGUSR2', () => this.#restartEndedNodes())
      void this.#announceWhenServing(
        layout.nodes.map((node) => this.#startNode(node)),
        proxy?.address,
      )
      await this.#allEnded.promise
    } finally {
      proxy?.close()
    }
  }

  #startNode({ id, input }: NodeLayout): NodeProcess {
    const node = new NodeProcess(id, { type: 'start', input, users: this.#settings.users, logStyle: this.#logStyle })
    this.#nodes.set(id, node)
    void node.ended.then(({ exitCode, text }) => this.#onNodeEnded(id, exitCode, text))
    return node
  }

  async #announceWhenServing(nodes: readonly NodeProcess[], httpAddress: string | undefined): Promise<void> {
    const serving = await Promise.all(nodes.map((node) => node.serving))
    // Topics come last, so that their replicas and leaders are spread over all nodes.
    nodes[0]!.send({ type: 'create-topics', topics: this.#settings.topics })
    await nodes[0]!.topicsCreated
    if (this.#state !== 'starting') return
    this.#state = 'serving'
    if (this.#logStyle.format === 'human') process.stdout.write(this.#banner(nodes, serving, httpAddress))
    else {
      const fields = {
        bootstrapServers: bootstrapServersOf(serving),
        folders: this.#settings.config.directories,
        http: httpAddress && `http://${httpAddress}/`,
        schemaRegistry: serving[0]!.schemaRegistryUrl && serving.map((each) => each.schemaRegistryUrl).join(','),
        ...(serving[0]!.threadCount > 1 && { dataThreads: serving[0]!.threadCount }),
        nodes: nodes.map(({ id, pid, addresses }) => ({ id, pid, http: addresses?.http?.address })),
      }
      this.#logger.info(fields, 'serving')
    }
    for (const node of nodes) node.send({ type: 'cluster-serving' })
  }

  #banner(nodes: readonly NodeProcess[], serving: readonly ServingMessage[], address: string | undefined): string {
    const layout = this.#settings.config
    const { clusterId, threadCount, http } = serving[0]!
    const lines = [
      `Rookery ${this.#version} serves Kafka clients on ${bootstrapServersOf(serving)}`,
      `  Data     ${layout.directories.join(', ')} (cluster ${clusterId})`,
      ...nodes.map(({ id, pid }, index) => `  Node ${id}   ${nodeText(pid, serving[index]!)}`),
      ...threadBannerLines(threadCount, ' in each node'),
      ...schemaRegistryBannerLines(serving.map(({ schemaRegistryUrl }) => schemaRegistryUrl)),
      ...(address === undefined
        ? []
        : httpBannerLines({ address, consoleUrl: `http://${address}/`, offReason: http?.offReason })),
      ...ignoredBannerLines(layout),
      '  Stop     Ctrl-C',
    ]
    return `\n${lines.join('\n')}\n\n`
  }

  #httpPorts(): number[] {
    if (this.#state !== 'serving') return []
    return [...this.#nodes.values()].flatMap(({ addresses }) => addresses?.http?.port ?? [])
  }

  #onNodeEnded(id: number, exitCode: number, text: string): void {
    const runningCount = [...this.#nodes.values()].filter(({ hasEnded }) => !hasEnded).length
    const { size } = this.#nodes
    if (this.#state === 'serving' && runningCount > 0) {
      const quorum = runningCount * 2 > size ? '' : ', too few for a quorum'
      const restart = process.platform === 'win32' ? '' : ` To start it again: kill -USR2 ${process.pid}`
      note(`rookery: Node ${id} ${text}. Running: ${runningCount} of ${size} nodes${quorum}.${restart}`)
    } else if (this.#state !== 'stopping' || (exitCode !== exitCodes.ok && process.exitCode === undefined)) {
      // Only the first failure is reported: the other nodes mostly fail for the same reason.
      note(`rookery: Node ${id} ${text}`)
      process.exitCode = exitCode === exitCodes.ok ? exitCodes.error : exitCode
      this.#stop()
    }
    if (runningCount === 0) this.#allEnded.resolve()
  }

  #restartEndedNodes(): void {
    if (this.#state !== 'serving') return
    for (const layout of this.#settings.config.nodes.filter(({ id }) => this.#nodes.get(id)?.hasEnded)) {
      const node = this.#startNode(layout)
      void node.serving.then((serving) => {
        note(`rookery: Node ${node.id} serves again: ${nodeText(node.pid, serving)}`)
        node.send({ type: 'cluster-serving' })
      })
    }
  }

  /** The first signal stops the nodes cleanly. The second kills them. */
  #onEndSignal(signal: NodeJS.Signals): void {
    if (this.#firstSignalMs === undefined) {
      this.#firstSignalMs = performance.now()
      this.#logger.info({ signal }, 'stopping')
      this.#stop()
    } else if (performance.now() - this.#firstSignalMs > repeatedSignalMs) {
      for (const node of this.#nodes.values()) node.kill()
      process.exit(exitCodeOfSignal(signal))
    }
  }

  #stop(): void {
    this.#state = 'stopping'
    for (const node of this.#nodes.values()) node.stop()
  }
}

function bootstrapServersOf(nodes: readonly ServingMessage[]): string {
  return nodes.map(({ bootstrapServers }) => bootstrapServers).join(',')
}

function nodeText(pid: number | undefined, { bootstrapServers, http }: ServingMessage): string {
  return `${bootstrapServers}, pid ${pid}${http === undefined ? '' : `, metrics at http://${http.address}/metrics`}`
}
