import { expect, test } from 'vitest'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { startBroker } from '../../../../src/index.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'

const names = (count: number) => Array.from({ length: count }, (_, i) => `topic-${i}`)

test('more topics than fit into one request are created in portions', { tags: 'long' }, async () => {
  // A request may hold 10,000 topics, partitions and configs. Configs are the cheapest to create.
  const keys = 'retention.ms retention.bytes segment.ms segment.bytes flush.ms flush.messages max.message.bytes'
  const configs = Object.fromEntries(keys.split(' ').map((key) => [key, 10_000_000]))
  await using broker = await startBroker({ topics: names(1200).map((name) => ({ name, configs })) })
  const client = await connect(broker.bootstrapServers)
  const { topics } = await client.request(apis.Metadata, 12, { topics: null })
  client.close()
  expect(topics.length).toBe(1200)
})

test('too many topics are refused in one sentence', async () => {
  await expect(startBroker({ topics: names(200_000) })).rejects.toThrow(
    /^topics: 200000 topics: expected at most 100000$/,
  )
})
