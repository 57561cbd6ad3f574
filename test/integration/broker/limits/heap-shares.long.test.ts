/** Fills the accounts that `src/foundation/platform/heap-shares.ts` says can be full together. The sizes are those of a heap of 256 MB. */
import { expect, test } from 'vitest'
import { apis, ErrorCode, encodeRequest } from '../../../../src/foundation/protocol/index.ts'
import { commit, makeMany, range } from '../../../support/clients/state-makers.ts'
import { CostlyNode, existing } from './costly-node.ts'

const header = { correlationId: 1, clientId: 'costly' }

/** The first partitions exist. With `replicaId`, it counts as a request between brokers. */
function fetchOf(partitionCount: number, replicaId = -1): Buffer[] {
  const partitions = range(partitionCount).map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1000 }))
  const request = { replicaId, maxWaitMs: 100, minBytes: 1, topics: [{ topic: existing, partitions }] }
  return encodeRequest(apis.Fetch.request, 12, header, request)
}

/** The settings of one group take 10 kB in the response. */
function groupSettingsOf(groupCount: number): Buffer[] {
  const resources = range(groupCount).map((id) => ({
    resourceType: 32,
    resourceName: `${id}`,
    configurationKeys: null,
  }))
  return encodeRequest(apis.DescribeConfigs.request, 4, header, { resources, includeSynonyms: true })
}

const times = (count: number, frame: Buffer[]) => range(count).map(() => frame)

/** Each list has more requests than its account admits at once. */
const loads = {
  'large requests': () => times(4, fetchOf(55_000)),
  'huge requests': () => times(2, fetchOf(249_000)),
  'requests of brokers': () => [...times(4, fetchOf(55_000, 2)), ...times(2, fetchOf(249_000, 2))],
  responses: () => times(20, groupSettingsOf(2000)),
}

/** Commits for new groups until they are refused. Shorter metadata than 128 characters stays in the heap. */
async function fillState({ client }: CostlyNode): Promise<void> {
  let isFull = false
  for (let first = 0; !isFull; first += 100) {
    await makeMany(100, 20, async (id) => {
      const errorCode = await commit(client, `run-${first + id}`, 100, 'm'.repeat(127))
      if (errorCode === ErrorCode.POLICY_VIOLATION) isFull = true
      else if (errorCode !== ErrorCode.NONE) throw new Error(`A commit got the error ${errorCode}`)
    })
  }
}

async function withstand(node: CostlyNode, names: readonly (keyof typeof loads)[]): Promise<void> {
  const frames = names.flatMap((name) => loads[name]())
  const send = async () => {
    const sizes = await Promise.all(frames.map((frame) => node.exchange(frame)))
    expect(sizes, 'each request gets a response').not.toContain(undefined)
  }
  await node.withstand({ title: names.join(' and '), send })
}

test('a node with little state withstands all accounts of requests and responses at once', async () => {
  await using node = await CostlyNode.start()
  await withstand(node, ['large requests', 'huge requests', 'requests of brokers', 'responses'])
})

test('a node whose state is at its limit withstands large requests, and large responses', {
  timeout: 600_000,
}, async () => {
  await using node = await CostlyNode.start()
  await fillState(node)
  await withstand(node, ['large requests'])
  await withstand(node, ['responses'])
})
