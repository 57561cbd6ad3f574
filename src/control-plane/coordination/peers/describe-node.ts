import { messageOf } from '../../../foundation/base/index.ts'
import { type NodeDescription, type NodeMessages, RpcError, type RpcNetwork, type RpcTarget } from '../../rpc/index.ts'
import type { GrowingTimeout } from './growing-timeout.ts'

/** The problem of a node that has not opened its metadata log yet. Release 0.14 sends the same text. */
export const startingText = 'The node is starting'

export type Described =
  | { readonly description: NodeDescription; readonly problem: undefined }
  /** `problem` is human-readable. */
  | { readonly description: undefined; readonly problem: string }

/**
 * Asks the node at `target` to describe itself, on a new channel. Never rejects: the node may still be starting.
 * With a `clusterId`, the call keeps an empty node from forming a new cluster.
 */
export async function describeNode(
  { network, messages }: { readonly network: RpcNetwork; readonly messages: NodeMessages },
  target: RpcTarget,
  nodeId: number,
  timeout: Pick<GrowingTimeout, 'ms' | 'grow'>,
  clusterId = '',
): Promise<Described> {
  const channel = network.connect(target)
  try {
    const request = messages.describeRequest.encode({ clusterId, nodeId })
    const description = messages.nodeDescription.decode(await channel.call('Describe', request, timeout.ms))
    return { description, problem: undefined }
  } catch (error) {
    if (error instanceof RpcError && error.reason === 'deadline-exceeded') timeout.grow()
    const isRefused = error instanceof RpcError && error.reason === 'connection-refused'
    return { description: undefined, problem: isRefused ? 'nothing is listening there' : messageOf(error) }
  } finally {
    channel.close()
  }
}
