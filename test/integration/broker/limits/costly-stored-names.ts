/**
 * Long names that pile up over many requests, each of which is within the limits. V8 hashes a very long string by its length alone,
 * so code that joins such names into the keys of one Map takes quadratic time.
 */
import { maxNameLength } from '../../../../src/foundation/base/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { range } from '../../../support/clients/state-makers.ts'
import type { CostlyInput } from './costly-node.ts'

/** These names differ only at the end, so a comparison reads all of both. */
const longName = (id: number) => `${id}`.padStart(maxNameLength, 'x')
/** As many very long names as fit into the record of one member. */
const longTopicNames = (member: number) => range(60).map((i) => longName(60 * member + i))

export function costlyStoredNames(): CostlyInput[] {
  const inputs: CostlyInput[] = [
    {
      title: 'ConsumerGroupHeartbeat: members that subscribe to very long names',
      async send({ client }) {
        const join = { groupId: 'long', memberEpoch: 0, rebalanceTimeoutMs: 60_000, topicPartitions: [] }
        for (const id of range(30)) {
          const body = { ...join, memberId: `${id}`, subscribedTopicNames: longTopicNames(id) }
          check(await client.request(apis.ConsumerGroupHeartbeat, 1, body))
        }
      },
    },
    {
      title: 'ShareGroupHeartbeat: members that subscribe to very long names',
      async send({ client }) {
        for (const id of range(45)) {
          const body = { groupId: 'long', memberId: `${id}`, memberEpoch: 0, subscribedTopicNames: longTopicNames(id) }
          check(await client.request(apis.ShareGroupHeartbeat, 1, body))
        }
      },
    },
  ]
  return inputs.map((input) => ({ ...input, spoilsNode: true }))
}

function check({ errorCode, errorMessage }: { errorCode: number; errorMessage: string | null }): void {
  if (errorCode !== ErrorCode.NONE) throw new Error(`Error ${errorCode}: ${errorMessage?.slice(0, 300)}`)
}
