import type {
  CallMethod,
  NodeDescription,
  NodeMessages,
  RpcService,
  RpcStream,
  RpcStreamHandlers,
  StreamMethod,
} from '../../rpc/index.ts'
import { RpcError } from '../../rpc/index.ts'
import type { AcceptedStreams } from './accepted-streams.ts'

export interface NodeServerOptions {
  readonly messages: NodeMessages
  readonly accepted: AcceptedStreams
  /** `caller.clusterId` is empty unless a node with data of that cluster looks for its controllers. */
  readonly describe: (caller: { readonly clusterId: string; readonly nodeId?: number }) => NodeDescription
  /** Handles an encoded `ControllerRequest` and returns the encoded `ControllerResponse`. Throws `RpcError`. */
  readonly ask: (request: Buffer) => Promise<Uint8Array>
}

/** The service on a node's CONTROLLER listener. */
export class NodeServer implements RpcService {
  readonly #options: NodeServerOptions

  constructor(options: NodeServerOptions) {
    this.#options = options
  }

  async call(method: CallMethod, request: Buffer): Promise<Uint8Array> {
    const { messages, describe, ask } = this.#options
    if (method === 'Ask') return await ask(request)
    if (method === 'Follow') throw new RpcError('refused-by-peer', 'This node has coordination=raft')
    return messages.nodeDescription.encode(describe(messages.describeRequest.decode(request)))
  }

  stream(method: StreamMethod, stream: RpcStream, remote: string): RpcStreamHandlers {
    return this.#options.accepted.accept(method, stream, remote)
  }

  onRefused(remote: string, reason: string): void {
    this.#options.accepted.refused(remote, reason)
  }
}
