import type { Command } from 'commander'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createProgram } from '../../../src/cli/program.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../../src/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../support/clients/producing.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'

const controls = 'a\u009bb\u202ec\u200f'
let broker: Broker
beforeAll(async () => {
  broker = await startBroker({ topics: ['orders', { name: 'wide', partitions: 50 }] })
  const client = await connect(broker.bootstrapServers)
  const records = [controls, 'last'].map((text) => ({ timestamp: Date.now(), key: null, value: Buffer.from(text) }))
  await produceBatch(client, 'orders', 0, { records })
  client.close()
})
afterAll(() => broker.stop())

const run = (line: string) => rookeryInProcess(...line.split(' '), '-b', broker.bootstrapServers)

test.each([
  ['consume orders --from-beginning', 'Use --from beginning'],
  ['consume orders --max-messages=3', 'Use --max'],
  ['consume --topic orders', 'rookery consume TOPIC'],
  ['topics create --topic orders', 'rookery topics create TOPIC'],
  ['groups describe --group g', 'rookery groups describe GROUP'],
  ['topics --create', 'Use `rookery topics create`'],
  ['produce orders lines.txt', 'Use --file lines.txt'],
  ['configs alter topic orders --config k=v', 'Use --set'],
  ['topics alter orders --set k=v', 'Use --config'],
  ['configs describe topics', "error: 'topics' is not a valid <kind>. Did you mean topic?"],
  ['topics create orders', 'rookery: Topic orders already exists'],
  ['topics alter orders -c retention.ms=7d', 'for 7d write 604800000'],
  ['topics create new -c retention.bytes=1.5GiB', 'for 1.5GiB write 1610612736'],
  ['configs alter broker -s log.retention.ms=90min', 'for 90min write 5400000'],
])('%s says: %s', async (line, message) => {
  const { code, stderr } = await run(line)
  expect(stderr).toContain(message)
  expect(code).not.toBe(0)
})

test('a setting at the start is converted to the unit of its key', async () => {
  await expect(startBroker({ config: { 'log.retention.hours': '7 days' } })).rejects.toThrow('for 7 days write 168')
})

test('--last goes with --exit', async () => {
  expect(await run('consume orders --last 1 --exit')).toMatchObject({ code: 0, stdout: 'last\n' })
})

test('C1 controls and direction marks are escaped in JSON and replaced in text', async () => {
  const escaped = 'a\\u009bb\\u202ec\\u200f'
  expect((await run(`consume orders -e --json -g ${controls}`)).stdout).toContain(escaped)
  expect((await run('groups list --json')).stdout).toContain(escaped)
  const replaced = 'a\ufffdb\ufffdc\ufffd'
  expect((await run('groups list')).stdout).toContain(replaced)
  expect((await run(`groups describe no-${controls}`)).stderr).toContain(replaced)
})

test('groups describe says when each offset was committed, also behind many later commits', async () => {
  const beforeMs = Date.now()
  await run('consume orders -e -g billing')
  const afterMs = Date.now()
  const client = await connect(broker.bootstrapServers)
  const partitions = Array.from({ length: 50 }, (_, partitionIndex) => ({
    partitionIndex,
    committedOffset: 0,
    committedMetadata: '',
  }))
  for (let i = 0; i < 25; i++) {
    await client.request(apis.OffsetCommit, 8, {
      groupId: 'billing',
      memberId: '',
      topics: [{ name: 'wide', partitions }],
    })
  }
  client.close()
  const [{ offsets }] = JSON.parse((await run('groups describe billing --json')).stdout)
  expect(offsets[0].commitTimestamp).toBeGreaterThanOrEqual(beforeMs)
  expect(offsets[0].commitTimestamp).toBeLessThanOrEqual(afterMs)
  expect(offsets[1].commitTimestamp).toBeGreaterThanOrEqual(afterMs)
  expect((await run('groups describe billing')).stdout).toMatch(/LAST COMMIT\norders .* ago$/m)
})

test('the help of every command has examples, and the program accepts them', async () => {
  const commandsOf = (command: Command): Command[] => [command, ...command.commands.flatMap(commandsOf)]
  const pathOf = (command: Command): string[] => (command.parent ? [...pathOf(command.parent), command.name()] : [])
  for (const path of commandsOf(createProgram()).map(pathOf)) {
    const { stdout } = await rookeryInProcess(...path, '--help')
    const examples = [...stdout.matchAll(/^ {2}(?:\$ )?rookery (.+?)(?: >.*| {2}.*)?$/gm)]
    expect(examples, path.join(' ')).not.toEqual([])
    for (const [, line] of examples) {
      const program = createProgram().hook('preAction', () => {
        throw new Error('accepted')
      })
      await expect(program.parseAsync(line!.split(' '), { from: 'user' }), line).rejects.toThrow('accepted')
    }
  }
})
