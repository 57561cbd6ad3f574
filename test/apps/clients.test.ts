/** Transactions of kafkajs are in integration/broker/coordinators/transaction/transactions.test.ts. */
import { join } from 'node:path'
import { inspect } from 'node:util'
import { Producer } from '@platformatic/kafka'
import { expect, test } from 'vitest'
import { type Broker, type BrokerRecord, startBroker } from '../../src/index.ts'
import { builtApps, describeWithPeer } from '../support/processes/peers.ts'
import { runProgram } from '../support/processes/programs.ts'

describeWithPeer('apps', 'clients in other languages', () => {
  test.for([
    ['librdkafka', /^_FENCED/],
    ['franz-go', /^PRODUCER_FENCED/],
  ] as const)('%s commits, aborts and fences', async ([name, fenced]) => {
    await using broker = await startBroker({ topics: ['out'] })
    const { exitCode, stdout, output } = await runProgram(join(builtApps, name, 'main'), [broker.bootstrapServers])
    expect(exitCode, output).toBe(0)
    expect(stdout).toMatch(fenced)
    await expectRecords(broker)
  })
})

test('@platformatic/kafka commits, aborts and fences', async () => {
  await using broker = await startBroker({ topics: ['out'] })
  const options = {
    clientId: 'test',
    bootstrapBrokers: [broker.bootstrapServers],
    transactionalId: 'writer',
    idempotent: true,
    timeout: 60_000,
  }
  const [first, second] = [new Producer(options), new Producer(options)]
  const begin = async (producer: typeof first, value: string) => {
    const transaction = await producer.beginTransaction()
    await transaction.send({ messages: [{ topic: 'out', value: Buffer.from(value) }] })
    return transaction
  }
  try {
    await (await begin(first, 'committed')).commit()
    await (await begin(first, 'aborted')).abort()
    const fenced = await begin(first, 'fenced')
    const successor = await begin(second, 'successor')
    expect(await fenced.commit().catch((error) => inspect(error, { depth: 8 }))).toContain('PRODUCER_FENCED')
    await successor.commit()
  } finally {
    await Promise.all([first.close(), second.close()])
  }
  await expectRecords(broker)
})

async function expectRecords(broker: Broker): Promise<void> {
  const values = (records: readonly BrokerRecord[]) => records.map(({ value }) => String(value))
  expect(values(await broker.waitForRecords('out', 2, { timeoutMs: 60_000 }))).toEqual(['committed', 'successor'])
  const all = await broker.records('out', { isolationLevel: 'read_uncommitted' })
  expect(values(all)).toEqual(['committed', 'aborted', 'fenced', 'successor'])
}
