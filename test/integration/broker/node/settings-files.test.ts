import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { RookeryProcess, rookery } from '../../../support/processes/rookery-process.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

test('starts with settings in Latin-1 and topics in UTF-16, and logs the settings that have no effect', async () => {
  await using folder = await temporaryFolder()
  const server = `127.0.0.1:${await freePorts(1)}`
  const settings = [`listeners=PLAINTEXT://${server}`, 'broker.rack=Köln ', 'connections.max.idle.ms=-1', 'port=1']
  await writeFile(join(folder.path, 'server.properties'), settings.join('\r\n'), 'latin1')
  await writeFile(join(folder.path, 'topics.json'), '\ufeff["orders"]\r\n', 'utf16le')
  const broker = new RookeryProcess(['start', '--config', 'server.properties', '--topics-file', 'topics.json'], {
    cwd: folder.path,
  })
  onTestFinished(async () => void (await broker.signal('SIGKILL')))
  await broker.untilSays('"serving"')
  expect(broker.stdout).toContain('Kafka replaced it with listeners')

  const ask = async (...args: string[]) => (await rookery([...args, '--bootstrap-server', server])).stdout
  expect(await ask('kafka-broker-api-versions')).toContain('rack: Köln isFenced')
  expect(await ask('kafka-topics', '--list')).toBe('orders\n')
  await ask('kafka-configs', '--alter', '--broker', '1', '--add-config', 'num.io.threads=4')
  await broker.untilSays('num.io.threads is stored, but has no effect in Rookery')
  expect((await broker.signal('SIGTERM')).code).toBe(0)
})
