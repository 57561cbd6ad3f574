/**
 * Very long names that pile up over many requests, each of which is within the limits. V8 hashes such names by their length alone,
 * so code that puts all of them into one Map takes quadratic time.
 */
import { maxAlikeNames } from '../../../../src/broker/api/limits/long-names.ts'
import { chunksOf, maxHashedLength } from '../../../../src/foundation/base/index.ts'
import type { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { aclCodes, apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { commit, range } from '../../../support/clients/state-makers.ts'
import type { CostlyInput, CostlyNode } from './costly-node.ts'

const storedCount = 2000
const { any } = aclCodes
const anyAcl = {
  resourceTypeFilter: any,
  resourceNameFilter: null,
  patternTypeFilter: any,
  principalFilter: null,
  hostFilter: null,
  operation: any,
  permissionType: any,
}

/** These names differ only at the end, so a comparison reads all of both. */
const longName = (id: number) => `${id}`.padStart(maxHashedLength + 1, 'x')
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
    {
      title: 'DescribeAcls: stored ACLs with very long resource names',
      async send({ client }) {
        await createAcls(client, (id) => ({ resourceName: longName(id) }))
        check(await client.request(apis.DescribeAcls, 3, anyAcl))
      },
    },
    {
      title: 'DeleteAcls: stored ACLs with very long hosts',
      async send({ client }) {
        await createAcls(client, (id) => ({ host: longName(id) }))
        const filters = [{ ...anyAcl, hostFilter: longName(0) }]
        const [result] = (await client.request(apis.DeleteAcls, 3, { filters })).filterResults
        if (result!.matchingAcls.length !== 1) throw new Error(`${result!.matchingAcls.length} ACLs were deleted`)
      },
    },
    {
      title: 'console users: stored ACLs with very long principals',
      async send(node) {
        await createAcls(node.client, (id) => ({ principal: `User:${longName(id)}` }))
        await askConsole(node, 'users')
      },
    },
    {
      title: 'console groups: stored groups with very long ids',
      async send(node) {
        for (const id of range(storedCount))
          check({ errorCode: await commit(node.client, longName(id), 1), errorMessage: null })
        await askConsole(node, 'groups', { sort: 'lag' })
        await askConsole(node, 'queues')
      },
    },
  ]
  return inputs.map((input) => ({ ...input, spoilsNode: true }))
}

async function createAcls(client: KafkaClient, fieldsOf: (id: number) => object): Promise<void> {
  const usual = {
    resourceType: aclCodes.resource.group,
    resourceName: 'billing',
    resourcePatternType: aclCodes.pattern.literal,
    principal: 'User:anna',
    host: '*',
    operation: aclCodes.operation.read,
    permissionType: aclCodes.permission.allow,
  }
  for (const ids of chunksOf(range(storedCount), maxAlikeNames)) {
    const creations = ids.map((id) => ({ ...usual, ...fieldsOf(id) }))
    for (const result of (await client.request(apis.CreateAcls, 3, { creations })).results) check(result)
  }
}

async function askConsole(node: CostlyNode, question: string, input = {}): Promise<void> {
  const { status, text } = await node.call(`${node.consoleUrl}api/${question}`, 'POST', JSON.stringify(input))
  if (status !== 200) throw new Error(`${status}: ${text.slice(0, 300)}`)
}

function check({ errorCode, errorMessage }: { errorCode: number; errorMessage: string | null }): void {
  if (errorCode !== ErrorCode.NONE) throw new Error(`Error ${errorCode}: ${errorMessage?.slice(0, 300)}`)
}
