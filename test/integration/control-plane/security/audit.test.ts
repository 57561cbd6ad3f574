import { expect, test } from 'vitest'
import { connect } from '../../../../src/client.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { callConsole } from '../../../support/http/console.ts'
import { type LoggedBroker, startLoggedBroker } from '../../../support/in-process/logged-broker.ts'
import { rookeryInProcess } from '../../../support/in-process/rookery-in-process.ts'
import { RegistryClient } from '../../../support/schemas/registry.ts'

const linesOf = ({ logLines }: LoggedBroker) =>
  logLines.map(({ fields }) => fields).filter(({ part }) => part === 'audit')

test('the schema registry logs each change with its sender, and no repeated registration', async () => {
  await using node = await startLoggedBroker({ schemaRegistry: true })
  const registry = new RegistryClient(node.broker.schemaRegistryUrl, { headers: { 'user-agent': 'deploy' } })
  for (let i = 0; i < 2; i++) await registry.register('orders-value', { schema: '"string"' })
  await registry.call('PUT /config', { compatibility: 'NONE' })
  await registry.call('DELETE /subjects/orders-value')
  await registry.call('DELETE /subjects/orders-value?permanent=true')
  const sender = { by: 'ANONYMOUS', address: '127.0.0.1', clientId: 'deploy' }
  expect(linesOf(node)).toMatchObject([
    { ...sender, resource: 'subject orders-value', value: { version: 1, id: 1 } },
    { ...sender, resource: 'registry', value: { compatibility: 'NONE' } },
    { resource: 'subject orders-value', value: { deleted: 'softly' } },
    { resource: 'subject orders-value', value: { version: 1, deleted: 'permanently' } },
  ])
})

test("a change from the console is logged with the visitor's address", async () => {
  await using node = await startLoggedBroker({ topics: ['orders'] })
  await callConsole(await node.broker.console(), 'alterTopic', { topic: 'orders', key: 'retention.ms', value: '5000' })
  const change = { clientId: 'rookery-console', resource: 'topic orders', value: { 'retention.ms': '5000' } }
  expect(linesOf(node)).toMatchObject([change, { ...change, by: 'console', address: '127.0.0.1' }])
})

test('`rookery transactions abort` is logged, and the start of a producer without an open transaction is not', async () => {
  await using node = await startLoggedBroker({ topics: ['orders'] })
  const { bootstrapServers } = node.broker
  await using kafka = await connect({ bootstrapServers })
  const aborted = kafka.transaction(
    async ({ send }) => {
      await send('orders', { value: 1 })
      expect(linesOf(node)).toEqual([])
      await rookeryInProcess('transactions', 'abort', 'billing', '--yes', '-b', bootstrapServers)
    },
    { id: 'billing' },
  )
  await expect(aborted).rejects.toThrow(/fenced/i)
  expect(linesOf(node)).toMatchObject([
    { by: 'ANONYMOUS', clientId: 'rookery-cli', resource: 'transactional id billing', value: { result: 'abort' } },
  ])
})

test('clearing a queue is logged with the number of its jobs, and cancelling one job is not', async () => {
  await using node = await startLoggedBroker({ topics: ['jobs'] })
  const target = { bootstrapServers: node.broker.bootstrapServers, topic: 'jobs' }
  await (await work({ ...target, group: 'workers' }, () => undefined)).stop()
  await using queue = await openQueue(target)
  await queue.addMany([{ value: 1 }, { value: 2 }, { value: 3, delay: '1d' }, { value: 4, id: 'one', delay: '1d' }])
  const setupCount = linesOf(node).length
  await queue.cancel('one')
  for (const state of ['waiting', 'waiting', 'scheduled'] as const) await queue.clear(state)
  expect(linesOf(node).slice(setupCount)).toMatchObject([
    { by: 'ANONYMOUS', resource: 'group workers', value: { partition: 'jobs-0', offsets: 2 } },
    { by: 'ANONYMOUS', resource: 'partition jobs.scheduled-0', value: { jobs: 1 } },
  ])
})
