import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { connect } from '../../src/client.ts'
import { type Broker, startBroker } from '../../src/index.ts'
import { rookeryAnywhere } from '../support/in-process/rookery-in-process.ts'
import { inlineCommand, readmeExample } from '../support/manual/readme.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

type Replacements = Readonly<Record<string, string>>

/**
 * Runs a guide's commands against a broker, and returns their output. Each is `rookery ...`, with or without `npx` and an
 * input from `echo` or `printf`. `replacements` gives the test's own paths and addresses for the words of the guide.
 */
async function runLines(lines: string, broker: Broker, replacements: Replacements = {}): Promise<string> {
  let output = ''
  for (const line of lines.replaceAll('\\\n', '').trim().split('\n')) {
    const [, input, command = ''] = /^(?:(?:echo|printf) '(.*)' \| )?(?:npx )?rookery (.*)$/.exec(line)!
    const args = command.split(/ +/).map((word) => replacements[word] ?? word)
    args.push(...(await addressOptions(command, broker)))
    const options = input === undefined ? undefined : { input: input.replaceAll('\\n', '\n') }
    const { code, stdout, stderr } = await rookeryAnywhere(args, options)
    expect(code, `${line}\n${stdout}${stderr}`).toBe(0)
    output += stdout + stderr
  }
  return output
}

function run(mark: string, broker: Broker, replacements?: Replacements): Promise<string> {
  return runLines(readmeExample(mark, ''), broker, replacements)
}

/** Returns the output of the second run. */
async function runTwice(mark: string, broker: Broker, replacements?: Replacements): Promise<string> {
  await run(mark, broker, replacements)
  return await run(mark, broker, replacements)
}

async function addressOptions(command: string, broker: Broker): Promise<string[]> {
  if (command.startsWith('backup verify')) return []
  if (command.startsWith('schemas')) return ['--url', broker.schemaRegistryUrl!]
  if (command.startsWith('health')) return ['--http-port', new URL(await broker.console()).port]
  return ['-b', broker.bootstrapServers]
}

test('getting started: records are written and read, also a second time', async () => {
  await using broker = await startBroker()
  const output = await runTwice('rookery', broker)
  expect(output.match(/^anna:10$/gm)).toHaveLength(2)
  expect(output.match(/^10$/gm), 'the group goes on where it was').toHaveLength(1)
})

test('consuming: a group reads a topic and is sent back', async () => {
  await using broker = await startBroker({ topics: ['orders'] })
  await broker.produce('orders', { value: 'tea' })
  expect(await runTwice('consuming', broker)).toMatch(/^tea$[\s\S]*^billing: Empty, lag 0[\s\S]*NEW OFFSET/m)
})

test("consuming: a group's dead letters are listed and retried", async () => {
  await using broker = await startBroker({ topics: ['orders'] })
  await using kafka = await connect({ bootstrapServers: broker.brokers })
  await kafka.send('orders', { value: 'tea' })
  const options = { group: 'billing', topics: 'orders', from: 'earliest', deadLetters: true, attempts: 1 } as const
  await kafka.consume({ ...options, onError: () => {} }, ({ offset }) => {
    if (offset === 0) throw new Error('The database is down')
  })
  await broker.waitForRecords('dlq.billing', 1, { timeoutMs: 30_000 })
  // A retry writes only to topics in which the group has an offset.
  await expect.poll(async () => (await kafka.groupOffsets('billing'))[0]?.offset, { timeout: 30_000 }).toBe(1)
  const output = await runTwice('consumer-dead-letters', broker)
  expect(output).toContain('No failed jobs')
  expect(await broker.records('orders')).toHaveLength(2)
})

test('queues: a job is produced and taken, and its group has a dead-letter topic', async () => {
  await using broker = await startBroker()
  await runTwice('queue-job', broker)
  await run('queue-dead-letters', broker)
  expect(await runTwice('queue-by-hand', broker)).toContain('{"to":"anna"}')
  expect(await runTwice('queue-commands', broker)).toMatch(/^emails +emails +0 +2 +0 +2 +0$[\s\S]*"ben"/m)
  expect(await broker.queue('emails', 'emails')).toMatchObject({ lag: 2 })
})

test('schemas: a record is written with a schema, and the schema gets a second version', async () => {
  await using folder = await temporaryFolder()
  await using broker = await startBroker({ schemaRegistry: true })
  const files = { 'order.avsc': join(folder.path, 'order.avsc') }
  const schema = readmeExample('file=order.avsc', '')
  await writeFile(files['order.avsc'], schema)
  expect(await runTwice('schema-first', broker, files)).toMatch(/^\{"item":"tea"\}$/m)
  expect(await broker.records('orders')).toMatchObject(Array(2).fill({ valueDecoded: { item: 'tea' } }))

  await writeFile(files['order.avsc'], schema.replace('}]', '}, { "name": "count", "type": "int", "default": 1 }]'))
  await runTwice('schema-change', broker, files)
  expect(await (await fetch(`${broker.schemaRegistryUrl}/subjects/orders-value/versions`)).json()).toEqual([1, 2])

  await runTwice('schema-validate', broker)
  const plain = await rookeryAnywhere(['produce', 'orders', '-b', broker.bootstrapServers], { input: 'no schema' })
  expect(plain.code).toBe(1)
})

test('monitoring and runbooks: the checks pass on a healthy node', async () => {
  await using broker = await startBroker({ topics: ['orders'] })
  expect(await run('monitoring', broker)).toMatch(/^ok$[\s\S]*^Cluster \S+: 1 node/m)
  await run('runbook-check', broker)
  expect(await run('runbook-rolling', broker)).toMatch(/^ok$/m)
})

test('runbooks: the records before a hole are deleted', async () => {
  await using broker = await startBroker({ topics: ['orders'] })
  await broker.produce('orders', [{ value: 'tea' }, { value: 'latte' }])
  await runLines(`${inlineCommand('rookery topics delete-records')} orders --before 1 --execute`, broker)
  expect(await broker.records('orders')).toMatchObject([{ valueText: 'latte' }])
})

test('backup and move: a restore and a mirror have the records of the source', async () => {
  await using folder = await temporaryFolder()
  await using source = await startBroker({ topics: ['orders'] })
  await using restored = await startBroker()
  await using mirrored = await startBroker()
  await source.produce('orders', { value: 'tea' })
  const replacements = { backups: join(folder.path, 'backups'), 'old:9092': source.bootstrapServers }
  await runTwice('backup', source, replacements)
  await runTwice('restore', restored, replacements)
  await runTwice('mirror-copy', mirrored, replacements)
  await using earlier = await startBroker()
  await runTwice('restore-until', earlier, { ...replacements, '2027-01-31T12:00:00Z': new Date().toISOString() })
  for (const copy of [restored, mirrored, earlier])
    expect(await copy.records('orders')).toMatchObject([{ valueText: 'tea' }])
})
