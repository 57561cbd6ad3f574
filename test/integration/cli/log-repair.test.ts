import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { connect, readPartition } from '../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../support/clients/producing.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { inlineCommand, readmeExample } from '../../support/manual/readme.ts'
import { runRunbook } from '../../support/manual/runbook.ts'
import { BrokerProcess } from '../../support/processes/broker-process.ts'
import { copyDataFixture, fixtureBatch } from '../../support/storage/data-fixtures.ts'
import { inCluster, openLogs } from '../../unit/storage/log/support.ts'

function flipBit(path: string, position: number): Buffer {
  const bytes = readFileSync(path)
  bytes[position < 0 ? bytes.length + position : position]! ^= 4
  writeFileSync(path, bytes)
  return bytes
}

test('the runbook for a damaged disk cuts the only copy, shows that first, and keeps the rest', async () => {
  await using fixture = await copyDataFixture('integrity')
  const directory = ['a', 'b']
    .map((name) => join(fixture.path, name))
    .find((path) => readdirSync(path).includes('orders-0'))!
  const segment = join(
    directory,
    'orders-0',
    readdirSync(join(directory, 'orders-0')).findLast((name) => name.endsWith('.log'))!,
  )
  const damaged = flipBit(segment, -3)
  const [preview = [], execute = []] = readmeExample('runbook-damage-repair', '')
    .trim()
    .split('\n')
    .map((line) => line.replace('/var/lib/rookery/data', directory).split(' ').slice(2))
  {
    await using node = await BrokerProcess.start(fixture.options)
    await expect(runRunbook('damage-find', node.bootstrapServers)).rejects.toThrow('rookery doctor')
    const { stdout } = await rookeryInProcess('doctor', '-b', node.bootstrapServers)
    expect(stdout).toMatch(/^FAIL +disk +orders-0 of broker 1 is damaged and offline: .*rookery log repair/m)
    expect(await rookeryInProcess(...execute)).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('Stop the node'),
    })
    await node.stop()
  }

  const shown = await rookeryInProcess(...preview)
  expect(shown.stdout).toMatch(
    /^orders-0: \d{20}\.log is damaged at byte \d+ \(crc\)\. The log would be cut at offset \d+ of 3,/,
  )
  expect(readFileSync(segment)).toEqual(damaged)
  const done = await rookeryInProcess(...execute)
  const keptIn = /was moved to (.*)$/m.exec(done.stdout)![1]!
  const kept = readdirSync(keptIn)
    .filter((name) => name.endsWith('.log'))
    .map((name) => readFileSync(join(keptIn, name)))
  expect(Buffer.concat([readFileSync(segment), ...kept])).toEqual(damaged)
  expect((await rookeryInProcess(...preview)).stdout).toBe('Nothing to repair\n')

  await using node = await BrokerProcess.start(fixture.options)
  const client = await connect(node.bootstrapServers)
  expect(await produceBatch(client, 'orders', 0, fixtureBatch('order=9'))).toBe(3)
  client.close()
})

test('a single node refuses a damaged journal, and starts after a repair', async () => {
  await using fixture = await copyDataFixture('journal')
  const directory = join(fixture.path, 'a')
  const journal = join(directory, 'journal-1-8820763c.wal')
  flipBit(journal, readFileSync(journal).indexOf('events-0') + 20)
  await using refused = new BrokerProcess(fixture.options)
  expect((await refused.program.ended()).output).toContain(`rookery log repair ${directory}`)

  expect((await rookeryInProcess('log', 'repair', directory)).stdout).toMatch(/events-0 loses .* of later records/)
  expect(await rookeryInProcess('log', 'repair', directory, '--execute')).toMatchObject({ code: 0 })
  const kept = readdirSync(join(directory, 'cut-records'), { recursive: true, encoding: 'utf8' })
  expect(kept.filter((name) => name.endsWith('.wal'))).toHaveLength(2)
  expect(kept).toContainEqual(expect.stringMatching(/repaired.events-0.\d+\.log$/))

  await using node = await BrokerProcess.start(fixture.options)
  const client = await connect(node.bootstrapServers)
  const { batches } = fixture.contents.topics.find(({ name }) => name === 'events')!.partitions[0]!
  const left = (await readPartition(client, 'events', 0)).filter(({ records }) => records.length > 0)
  expect(left.length).toSatisfy((n: number) => n > 0 && n < batches.length)
  client.close()
})

test('a repair opens the partitions that a node of a cluster held after a damaged journal', async () => {
  await using fixture = await copyDataFixture('journal')
  const directory = join(fixture.path, 'a')
  const journal = join(directory, 'journal-1-8820763c.wal')
  flipBit(journal, readFileSync(journal).indexOf('events-0') + 20)
  await (await openLogs(createRealPlatform(), { keys: { ...inCluster, 'log.dirs': directory } })).close()

  const { stdout } = await rookeryInProcess('log', 'repair', directory)
  expect(stdout).toMatch(/^events-0 would be opened without its records of a damaged commit/m)
  expect(stdout).toMatch(/^events-0: .* The log would be cut at offset \d+, and .* would be moved/m)
  expect(await rookeryInProcess('log', 'repair', directory, '--execute')).toMatchObject({ code: 0 })
  expect((await rookeryInProcess('log', 'repair', directory)).stdout).toBe('Nothing to repair\n')
})

test('a node without meta.properties and partition.metadata gets both back as the commands say', async () => {
  await using fixture = await copyDataFixture('integrity')
  await (await BrokerProcess.start(fixture.options)).stop()
  const directories = ['a', 'b'].map((name) => join(fixture.path, name))
  const metadataDirectory = directories.find((path) => readdirSync(path).includes('__cluster_metadata-0'))!
  const directory = directories.find((path) => readdirSync(path).includes('orders-0'))!
  const [meta, idFile] = [join(metadataDirectory, 'meta.properties'), join(directory, 'orders-0', 'partition.metadata')]
  const [identity, idText] = [readFileSync(meta, 'utf8'), readFileSync(idFile, 'utf8')]
  for (const path of [meta, idFile]) rmSync(path)

  const rescue = inlineCommand('rookery quorum rescue').split(' ').slice(1)
  const { stderr } = await rookeryInProcess(...rescue, '-o', `log.dirs=${metadataDirectory}`)
  const lines = stderr.slice(stderr.indexOf('version=1'))
  expect(`#\n${lines}`).toBe(identity)
  writeFileSync(meta, lines)

  expect((await rookeryInProcess('log', 'repair', directory)).stdout).toContain('--topic-id TOPIC=ID')
  expect((await rookeryInProcess('log', 'repair', directory, '--topic-id', 'orders=7')).code).toBe(2)
  await rookeryInProcess('log', 'repair', directory, '--topic-id', `orders=${idText.trim().slice(-22)}`, '--execute')
  expect(readFileSync(idFile, 'utf8')).toBe(idText)
})
