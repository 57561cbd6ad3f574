/** The limits lie above what real users bring, also on a node with a heap of 256 MB. */
import { afterAll, expect, test } from 'vitest'
import { apis, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { errorsIn } from '../../../simulation/broker/api/boundaries/sender.ts'
import { connect, readPartition } from '../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { commit, createTopics, makeMany, range, surely } from '../../../support/clients/state-makers.ts'
import { runProgram } from '../../../support/processes/programs.ts'
import { CostlyNode } from './costly-node.ts'

const node = await CostlyNode.start()
const { client } = node
afterAll(() => node[Symbol.asyncDispose]())

test('a record with 1,000 headers is stored, fetched, shown and printed whole', async () => {
  const headers = range(1000).map((i) => ({ key: `header-${i}`, value: Buffer.from(`${i}`) }))
  await produceBatch(client, 'orders-1', 0, { codec: 'gzip', records: [{ timestamp: Date.now(), headers }] })
  expect([...(await readPartition(client, 'orders-1', 0))[0]!.records[0]!.headers]).toEqual(headers)
  const texts = headers.map(({ key, value }) => ({ key, value: `${value}` }))
  const shown = await node.call(
    `${node.consoleUrl}api/message`,
    'POST',
    '{"topic":"orders-1","partition":0,"offset":0}',
  )
  expect(JSON.parse(shown.text)).toMatchObject({ headers: texts, isCut: false })
  const args = ['consume', 'orders-1', '--exit', '--json', '-b', node.process.bootstrapServers]
  expect(JSON.parse((await runProgram(process.execPath, [...node.command, ...args])).stdout).headers).toEqual(texts)
})

test('a request with 10,000 partitions is answered for each', { tags: ['long'], timeout: 600_000 }, async () => {
  const [name, indexes] = ['wide', range(2000)]
  const names = range(5).map((i) => `${name}-${i}`)
  for (const each of names) await surely(() => createTopics(client, [each], indexes.length))
  const records = buildBatch({ records: [{ timestamp: Date.now(), value: Buffer.from('value') }] })
  const topicData = names.map((each) => ({ name: each, partitionData: indexes.map((index) => ({ index, records })) }))
  await surely(
    async () => errorsIn(await client.request(apis.Produce, 9, { acks: -1, timeoutMs: 90_000, topicData }))[0] ?? 0,
  )
  const partitions = indexes.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 1000 }))
  const fetched = await client.request(apis.Fetch, 12, {
    maxWaitMs: 0,
    minBytes: 0,
    topics: names.map((topic) => ({ topic, partitions })),
  })
  expect(errorsIn(fetched)).toEqual([])
  expect(fetched.responses.flatMap((topic) => topic.partitions)).toHaveLength(10_000)
  for (const each of names) expect(await commit(client, 'wide', indexes.length, '', each)).toBe(ErrorCode.NONE)
  const topics = names.map((each) => ({ name: each, partitionIndexes: indexes }))
  const offsets = await client.request(apis.OffsetFetch, 7, { groupId: 'wide', topics })
  expect(offsets.topics.flatMap((topic) => topic.partitions).filter((each) => each.committedOffset > 0)).toHaveLength(
    10_000,
  )
})

test('requests with 10,000 partitions keep their order on a connection', async () => {
  const records = buildBatch({ records: [{ timestamp: Date.now(), value: Buffer.from('value') }] })
  const produce = async (count: number) => {
    const topicData = [{ name: 'orders-2', partitionData: range(count).map((index) => ({ index, records })) }]
    const { responses } = await client.request(apis.Produce, 9, { acks: -1, timeoutMs: 30_000, topicData })
    expect(responses[0]!.partitionResponses).toHaveLength(count)
    return responses[0]!.partitionResponses[0]!.baseOffset
  }
  expect(await Promise.all([10_000, 1, 30_000, 1, 10_000].map(produce))).toEqual([0, 1, 2, 3, 4])
})

test('a request may name 100,000 groups whose ids are as long as the longest topic name', async () => {
  const groups = range(100_000).map((i) => `${i}`.padEnd(249, '-billing'))
  expect((await client.request(apis.DescribeGroups, 5, { groups })).groups).toHaveLength(groups.length)
})

test('100,000 groups are listed and described', { tags: ['long'], timeout: 600_000 }, async () => {
  await using roomy = await CostlyNode.start()
  const groups = range(100_000).map((i) => `billing-service-${i}`)
  const clients = await Promise.all(range(200).map(() => connect(roomy.process.bootstrapServers)))
  await makeMany(groups.length, 200, (id) => surely(() => commit(clients[id % 200]!, groups[id]!)))
  for (const each of clients) each.close()
  const listed = await roomy.client.request(apis.ListGroups, 4, {})
  expect(listed.groups.filter(({ groupId }) => groupId.startsWith('billing'))).toHaveLength(groups.length)
  const described = await roomy.client.request(apis.DescribeGroups, 5, { groups })
  expect(described.groups.filter(({ groupState }) => groupState === 'Empty')).toHaveLength(groups.length)
})
