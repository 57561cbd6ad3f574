/**
 * Runs the nodes that adapter/Host.java asks for. Each line of input is a call in JSON, and each line of output a reply.
 * The nodes use real sockets and files, but share this process: starting one for each node would cost more than the tests.
 */
import { generateKeyPair } from 'node:crypto'
import { createInterface } from 'node:readline'
import { promisify } from 'node:util'
import { type NodeOptions, type RunningNode, raftStorageOnDisk, startNode } from '../../../src/broker/node/index.ts'
import type { NodeParts } from '../../../src/broker/node/running-node.ts'
import { configInputOf } from '../../../src/cli/local-files/settings-files.ts'
import { messageOf } from '../../../src/foundation/base/index.ts'
import { parseConfig } from '../../../src/foundation/config/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { createLogger, LogLevels } from '../../../src/foundation/telemetry/index.ts'

interface Start {
  readonly settings: Record<string, string>
  readonly env: Record<string, string>
  readonly users: NonNullable<NodeOptions['users']>
}

type Call = { readonly id: number; readonly node: string } & (
  | ({ readonly method: 'start' } & Start)
  | { readonly method: 'stop'; readonly handsOver: boolean }
  | { readonly method: 'quorum' | 'keyPair' }
  | { readonly method: 'metric'; readonly name: string }
  | { readonly method: 'log'; readonly topic: string; readonly partition: number }
)

/** Rookery's own timeouts are too short for nodes that share an event loop on a busy machine. */
const defaults = { 'broker.session.timeout.ms': 18_000, 'controller.quorum.fetch.timeout.ms': 8000 }
const platform = createRealPlatform()
const nodes = new Map<string, HostedNode>()

class HostedNode {
  readonly running: Promise<RunningNode>
  readonly #starting = new AbortController()
  #parts: NodeParts | undefined

  constructor(name: string, { settings, env, users }: Start) {
    const { clock } = platform
    this.running = startNode({
      config: parseConfig({
        ...configInputOf(undefined),
        env,
        defaults,
        overrides: settings,
        allowsUnsignedTokens: true,
      }),
      platform,
      users,
      logger: new LogLevels('info').filter(() =>
        createLogger({ format: 'json', level: 'debug', destination: process.stderr, name, clock }),
      ),
      signal: this.#starting.signal,
      isAmongNewNodes: true,
      openRaftStorage: raftStorageOnDisk,
      onAssembled: (parts) => {
        this.#parts = parts
      },
    })
  }

  /** Throws the fault that ended the node, if any. */
  async stop(handsOver: boolean): Promise<void> {
    this.#starting.abort()
    const node = await this.running.catch(() => undefined) // the call to start has reported it
    await node?.stop({ handsOver })
    await node?.ended
  }

  async quorum(): Promise<object> {
    const { controllerId, image } = await this.running
    return { controllerId, index: image?.index }
  }

  /** Undefined on a node that is no controller. */
  async controlMetric(name: string): Promise<unknown> {
    const { instruments } = await this.running
    return (await instruments.control?.measure())?.get(name)
  }

  /** Null if this node has no replica of the partition. */
  log(topic: string, partition: number): object | null {
    const log = this.#parts?.logs.get(topic, partition)
    if (log === undefined) return null
    const { logStartOffset, logEndOffset, highWatermark, lastStableOffset, sizeBytes } = log
    return { logStartOffset, logEndOffset, highWatermark, lastStableOffset, size: sizeBytes }
  }
}

async function handle(call: Call): Promise<unknown> {
  if (call.method === 'start') nodes.set(call.node, new HostedNode(call.node, call))
  const node = nodes.get(call.node)
  switch (call.method) {
    case 'start':
      return void (await node?.running)
    case 'stop':
      nodes.delete(call.node)
      return await node?.stop(call.handsOver)
    case 'quorum':
      return await node?.quorum()
    case 'metric':
      return await node?.controlMetric(call.name)
    case 'log':
      return node?.log(call.topic, call.partition)
    case 'keyPair':
      return await newKeyPair()
  }
}

async function newKeyPair(): Promise<object> {
  const { publicKey, privateKey } = await promisify(generateKeyPair)('rsa', { modulusLength: 2048 })
  return {
    publicKey: publicKey.export({ type: 'spki', format: 'der' }).toString('base64'),
    privateKey: privateKey.export({ type: 'pkcs8', format: 'der' }).toString('base64'),
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  const call = JSON.parse(line) as Call
  const reply = (outcome: object) => process.stdout.write(`${JSON.stringify({ id: call.id, ...outcome })}\n`)
  handle(call).then(
    (result) => reply({ result }),
    (error: unknown) => reply({ error: messageOf(error) }),
  )
}
process.exit() // the JVM has ended
