/** The commands of 0.8.0 on today's brokers, and today's commands on what they began. */

import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { type Broker, startBroker } from '../../../src/index.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { startProgram } from '../../support/processes/programs.ts'
import { releasedCheckout } from '../../support/processes/released.ts'
import { avroRecord, RegistryClient } from '../../support/schemas/registry.ts'
import { clientOf, listedSettings, replaceSettings } from '../../support/storage/mirrors.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const inTime = { timeoutMs: 60_000 }
const argumentsOf = (broker: Broker, line: string) => [...line.split(' '), '-b', broker.bootstrapServers]
const values = async (broker: Broker) => (await broker.records('orders', inTime)).map((each) => each.valueText)

/** With `diesAtAppend` it exits after its first append. */
async function released(broker: Broker, line: string, diesAtAppend = false) {
  const source = join(await releasedCheckout('0.8'), 'src')
  const hook = `import { TargetLog } from 'file://${source}/operations/mirror/target-log.js';
    const { append } = TargetLog.prototype;
    TargetLog.prototype.append = function (...args) { return append.apply(this, args).then(() => process.exit(9)) }`
  const flags = diesAtAppend ? ['--import', `data:text/javascript,${hook}`] : []
  const program = startProgram(process.execPath, [...flags, join(source, 'cli/main.js'), ...argumentsOf(broker, line)])
  onTestFinished(() => program.kill('SIGKILL'))
  return program
}

async function current(broker: Broker, line: string): Promise<string> {
  const { code, stdout, stderr } = await rookeryInProcess(...argumentsOf(broker, line))
  expect(code, stdout + stderr).toBe(0)
  return stdout
}

test("a move that 0.8.0's mirror runs is promoted and finished, and that mirror cannot reopen it", async () => {
  await using source = await startBroker({ topics: ['orders', 'empty'], schemaRegistry: true })
  await using target = await startBroker({ schemaRegistry: true })
  await new RegistryClient(source.schemaRegistryUrl).register('orders-value', avroRecord('a'))
  const from = `--from ${source.bootstrapServers}`
  const run = await released(target, `mirror run ${from}`)
  await run.until(({ stderr }) => stderr.includes('Following'), 'the mirror runs')
  await replaceSettings(await clientOf(target), 'orders', {})
  await source.produce('orders', { value: 'a' }, inTime)
  await target.waitForRecords('orders', 1, inTime)
  await current(target, `mirror promote ${from}`)
  expect(await run.ended()).toMatchObject({ exitCode: 0 })
  await target.produce('orders', { value: 'b' }, inTime)
  expect(await (await released(target, `mirror back --to ${source.bootstrapServers}`)).ended()).toMatchObject({
    exitCode: 0,
  })
  await current(target, `mirror finish ${from}`)
  expect((await (await released(target, `mirror run ${from}`)).ended()).stderr).toContain(
    'The move of this topic is finished',
  )
  for (const broker of [source, target]) expect(await values(broker)).toEqual(['a', 'b'])
})

test('a restore and a refill that 0.8.0 has begun are completed, and mirror finish skips them', async () => {
  await using folder = await temporaryFolder()
  const [storage, backup] = [join(folder.path, 'data'), join(folder.path, 'backup')]
  await using source = await startBroker({ storage, topics: ['orders'] })
  // A refill takes several appends for these, and each backup makes a slice.
  for (const values of ['123', '456']) {
    for (const value of values) await source.produce('orders', { value, key: Buffer.alloc(900_000) }, inTime)
    await (await released(source, `backup --to ${backup}`)).ended()
  }
  await source.stop()
  for (const line of [`restore --from ${backup}`, `strays refill --dir ${storage} --execute`]) {
    await using target = await startBroker()
    const client = await clientOf(target)
    expect(await (await released(target, line, true)).ended()).toMatchObject({ exitCode: 9 })
    expect((await values(target)).join('')).toMatch(/^1[2-5]*$/)
    await replaceSettings(client, 'orders', {})
    expect((await listedSettings(client, 'orders'))['mirror.state']).toMatch(/following|promoting/)
    await current(target, line)
    await target.produce('orders', { value: 'b' }, inTime)
    expect(await values(target)).toEqual([...'123456b'])
    expect(await current(target, 'mirror finish --force')).toContain('is skipped')
  }
})
