/** The programs of the guide "Moving from kafkajs", in a rolling deploy. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { startBroker } from '../../src/index.ts'
import { until } from '../support/condition.ts'
import { makeExampleProject } from '../support/manual/example-project.ts'
import { readmeExample } from '../support/manual/readme.ts'
import { runProgram, startProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

test('the new service joins the classic group of the old one, and takes over without a loss', async () => {
  await using folder = await temporaryFolder()
  // As Kafka 3.9, which has only the classic protocol.
  const config = { 'group.coordinator.rebalance.protocols': 'classic' }
  await using broker = await startBroker({ topics: ['orders:2', 'invoices:3'], config })
  const { path: cwd } = folder
  await makeExampleProject(cwd)
  for (const name of ['billing-kafkajs.mjs', 'billing.mjs', 'admin.mjs'])
    await writeFile(join(cwd, name), readmeExample(`file=${name}`, broker.bootstrapServers))
  const longWait = { timeoutMs: 60_000 }
  const start = async (name: string, members: number) => {
    const program = startProgram(process.execPath, [name], { cwd })
    onTestFinished(() => program.kill('SIGKILL'))
    await broker.waitForGroup('billing', 'Stable', { members, ...longWait })
    return program
  }
  let count = 0
  const orderInBothPartitions = async () => {
    await broker.produce(
      'orders',
      [0, 1].map((partition) => ({ key: 'anna', value: { item: count++ }, partition })),
    )
    const items = async () => new Set((await broker.records('invoices')).map(({ valueJson }) => valueJson.item))
    await until(async () => (await items()).size === count, 'each order has an invoice')
  }

  const old = await start('billing-kafkajs.mjs', 1)
  await orderInBothPartitions()
  const fresh = await start('billing.mjs', 2)
  for (const program of [old, fresh]) {
    await orderInBothPartitions()
    program.kill('SIGTERM')
    expect(await program.ended(longWait.timeoutMs)).toMatchObject({ exitCode: 0 })
  }
  const invoices = await broker.records('invoices')
  expect(new Set(invoices.map(({ partition }) => partition)).size, 'both clients hash a key alike').toBe(1)
  expect(new Set(invoices.map(({ headers }) => `${headers[0]?.value}`))).toEqual(new Set(['billing']))

  const { stdout, output } = await runProgram(process.execPath, ['admin.mjs'], { cwd })
  expect(stdout, output).toMatch(
    /name: 'drafts', partitions: 3.*id: 'billing', state: 'Empty'.*orders 0 lag 3\norders 1 lag 3\n$/s,
  )
}, 180_000)
