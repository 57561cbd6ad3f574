import { apis, ErrorCode } from '../../../foundation/protocol/index.ts'
import type { HostedReplica } from '../replica-manager-types.ts'
import { askPeer, type PeerOptions } from './leader-connection.ts'

const timeoutMs = 2000

/** True if the replica's leader has its log open, and leads in the replica's leader epoch. False if it cannot be reached. */
export async function leaderServes(options: PeerOptions, { topic, image }: HostedReplica): Promise<boolean> {
  const { partition, leader, leaderEpoch } = image
  const topics = [{ topic, partitions: [{ partition, currentLeaderEpoch: leaderEpoch, leaderEpoch }] }]
  const response = await askPeer(options, leader, timeoutMs, (client) =>
    client.request(apis.OffsetForLeaderEpoch, 4, { replicaId: options.localId, topics }),
  ).catch(() => undefined)
  return response?.topics[0]?.partitions[0]?.errorCode === ErrorCode.NONE
}
