/** A node with a small heap and some large state, and the judgement of one costly input. The benchmark of turns uses it too. */
import { once } from 'node:events'
import { connect as connectSocket } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Uuid } from '../../../../src/foundation/base/index.ts'
import type { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import * as state from '../../../support/clients/state-makers.ts'
import { BrokerProcess, type Settings } from '../../../support/processes/broker-process.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { heapProbeOptions, readHeap } from '../../../support/processes/heap-probe.ts'
import { stateSettings } from '../../../support/processes/measured-broker.ts'
import { rookeryMain } from '../../../support/processes/programs.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const heapMb = 256
/** The name of a topic, and of a group and a transactional id that use it. */
export const existing = state.stateTopic
const password = 'a-password-of-the-tests'
const partitionCount = 100
const root = join(import.meta.dirname, '../../../..')

export interface CostlyInput {
  readonly title: string
  /** Throws unless the input was served, or refused with the name of a limit. */
  send(node: CostlyNode): Promise<void>
  /** It may leave so much state, or delete so much, that the next input needs a new node. */
  readonly spoilsNode?: boolean
}

export interface CostlyNodeOptions {
  readonly config?: Settings
  /** A name in `fixes.ts`. */
  readonly withoutFix?: string | undefined
}

export class CostlyNode implements AsyncDisposable {
  readonly process: BrokerProcess
  readonly folder: string
  readonly consoleUrl: string
  /** The header line with the console's password. */
  readonly consoleLogin = `Authorization: Bearer ${password}`
  readonly registryUrl: string
  /** The arguments of Node that run a command with the same heap and the same code. */
  readonly command: readonly string[]
  client!: KafkaClient
  topicId!: Uuid
  readonly #temporary: AsyncDisposable

  static async start(options: CostlyNodeOptions = {}): Promise<CostlyNode> {
    const node = new CostlyNode(await temporaryFolder(), await freePorts(2), options)
    try {
      await node.process.whenServing()
      node.client = await connect(node.process.bootstrapServers, 100_000)
      await node.#fill()
      // A reading starts the next measurement. Otherwise the node's start would count as a turn of the first input.
      await readHeap(node.process)
      return node
    } catch (error) {
      await node[Symbol.asyncDispose]()
      throw error
    }
  }

  private constructor(
    temporary: AsyncDisposable & { readonly path: string },
    [httpPort, registryPort]: readonly number[],
    { config, withoutFix }: CostlyNodeOptions,
  ) {
    this.#temporary = temporary
    this.folder = temporary.path
    this.consoleUrl = `http://127.0.0.1:${httpPort}/`
    this.registryUrl = `http://127.0.0.1:${registryPort}`
    // A fix can be taken only out of the sources, and not out of the bundle that other tests run.
    const hook =
      withoutFix === undefined
        ? []
        : [`--import=${pathToFileURL(join(root, 'test/simulation/simulator/without-fix.ts'))}?fix=${withoutFix}`]
    const main = withoutFix === undefined ? undefined : join(root, 'src/cli/main.ts')
    const nodeOptions = [`--max-old-space-size=${heapMb}`, ...hook]
    this.command = [...nodeOptions, main ?? rookeryMain]
    const internalTopics = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic']
    this.process = new BrokerProcess({
      folder: join(this.folder, 'data'),
      main,
      nodeOptions: [...nodeOptions, ...heapProbeOptions],
      config: {
        ...stateSettings,
        ...Object.fromEntries(internalTopics.map((name) => [`${name}.num.partitions`, 1])),
        'http.port': httpPort!,
        'http.password': password,
        'schema.registry.listeners': this.registryUrl,
        'log.cleaner.backoff.ms': 200,
        'data.threads': 1,
        ...config,
      },
    })
  }

  /** Each thing is large, so that a request that names it again and again would get a huge response. */
  async #fill(): Promise<void> {
    const { client } = this
    await state.surely(() => state.createTopics(client, [existing], partitionCount))
    await state.surely(() =>
      state.createTopics(client, ['steady', ...state.range(20, 1).map((i) => `${existing}-${i}`)]),
    )
    await state.findCoordinators(client)
    await state.surely(() => state.commit(client, existing, partitionCount, 'm'.repeat(4000)))
    await state.surely(() => state.initTransactional(client, existing))
    await state.surely(() => state.joinConsumer(client, `${existing}-1`))
    await state.surely(() => state.joinShare(client, `${existing}-2`))
    await state.surely(() => state.joinClassic(client, `${existing}-3`))
    await state.surely(() => state.createAcls(client, state.range(500)))
    await state.surely(() => state.createUsers(client, [existing]))
    const records = [{ timestamp: Date.now(), value: Buffer.alloc(500_000) }]
    await produceBatch(client, existing, 0, { records })
    await state.makeMany(100, 10, (id) => state.produceOnce(client, id, { topic: existing, partition: 0 }, Date.now()))
    this.topicId = (await client.request(apis.Metadata, 12, { topics: [{ name: existing }] })).topics[0]!.topicId
  }

  /** Throws if the input fails, or if the node then serves no more. */
  async withstand(input: CostlyInput): Promise<void> {
    const errorCount = this.#errorLines().length
    try {
      await input.send(this)
      await this.client.request(apis.Metadata, 12, { topics: [] })
    } catch (cause) {
      // A node that is out of heap closes its connections before its parent is told.
      const answers = await connect(this.process.bootstrapServers, 10_000)
        .then((client) => client.request(apis.ApiVersions, 0, {}).finally(() => client.close()))
        .catch(() => undefined)
      const end = answers ? undefined : (/FATAL.*/.exec(this.process.program.stderr)?.[0] ?? 'no response')
      throw new Error(`${input.title}: ${end === undefined ? cause : `the node has ended (${end})`}`, { cause })
    }
    const [error] = this.#errorLines().slice(errorCount)
    if (error !== undefined) throw new Error(`${input.title}: ${JSON.stringify(error).slice(0, 600)}`)
  }

  #errorLines(): Record<string, unknown>[] {
    return this.process.logLines().filter(({ level }) => level === 'error' || level === 50)
  }

  /** Sends a frame on a new connection. Resolves with the size of the response, or undefined if the node closes instead. */
  async exchange(frame: readonly Buffer[]): Promise<number | undefined> {
    const socket = connectSocket({ host: '127.0.0.1', port: this.process.port }).on('error', () => undefined)
    try {
      await once(socket, 'connect')
      socket.setTimeout(100_000, () => socket.destroy())
      for (const chunk of frame) socket.write(chunk)
      let head = Buffer.alloc(0)
      let sizeBytes = 0
      return await new Promise((resolve) => {
        socket.on('close', () => resolve(undefined))
        socket.on('data', (chunk: Buffer) => {
          if (head.length < 4) head = Buffer.concat([head, chunk])
          sizeBytes += chunk.length
          if (head.length >= 4 && sizeBytes >= 4 + head.readInt32BE()) resolve(sizeBytes)
        })
      })
    } finally {
      socket.destroy()
    }
  }

  /** Sends an HTTP request with the console's password, and reads the whole response. */
  async call(url: string, method = 'GET', body?: string): Promise<{ status: number; text: string }> {
    const login = url.startsWith(this.consoleUrl) ? { authorization: `Bearer ${password}` } : {}
    const response = await fetch(url, {
      method,
      headers: { 'content-type': 'application/json', ...login },
      ...(body && { body }),
    })
    return { status: response.status, text: await response.text() }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client?.close()
    await this.process.kill()
    await this.#temporary[Symbol.asyncDispose]()
  }
}

/** Sends the inputs in order, and replaces the node when needed. Resolves with the failures. `around` may measure each. */
export async function failuresOf(
  inputs: readonly CostlyInput[],
  options: CostlyNodeOptions = {},
  around = (node: CostlyNode, input: CostlyInput) => node.withstand(input),
): Promise<string[]> {
  const failures: string[] = []
  let node: CostlyNode | undefined
  try {
    for (const input of inputs) {
      node ??= await CostlyNode.start(options)
      const count = failures.length
      await around(node, input).catch((error: Error) => failures.push(error.message))
      if (input.spoilsNode !== true && failures.length === count) continue
      await node[Symbol.asyncDispose]()
      node = undefined
    }
  } finally {
    await node?.[Symbol.asyncDispose]()
  }
  return failures
}
