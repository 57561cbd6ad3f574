/** Each framework copies lines to topic "out", and fails with `doomedLine` in an open transaction. */

import { appendFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Broker, startBroker } from '../../src/index.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { workerSettings } from './connect-worker.ts'
import { type App, appTimeoutMs, asText, followCommitted, kill, startJava, writeLines } from './programs.ts'

const lines = Array.from({ length: 60 }, (_, index) => `line ${index + 1}`)
const [firstHalf, secondHalf] = [lines.slice(0, 30), lines.slice(30)]
const [doomedLine, nextLine] = ['line 45', 'line 46']
const topics = ['in', 'out']
const slow = { timeout: 3 * appTimeoutMs }
const polling = { timeout: appTimeoutMs, interval: 200 }

describeWithPeer('all-apps', 'exactly once', () => {
  test("Flink's KafkaSink fails and is restored from a checkpoint", slow, async () => {
    await using folder = await temporaryFolder()
    await using broker = await startBroker({ topics })
    await using job = startJava('flink', folder.path, ['CopyJob', broker.bootstrapServers, doomedLine])
    await writeLines(broker.bootstrapServers, 'in', firstHalf)
    await expectCommitted(broker, job, firstHalf)
    await writeLines(broker.bootstrapServers, 'in', secondHalf)
    await expect.poll(() => timesWritten(broker, 'out', doomedLine), polling).toBe(1)
    job.endInput()
    await expectCommitted(broker, job, lines)
    expect(await timesWritten(broker, 'out', doomedLine)).toBe(2)
  })

  test("Kafka Connect's source resumes after its worker is killed", slow, async () => {
    await using folder = await temporaryFolder()
    await using broker = await startBroker({ topics, config: { 'group.initial.rebalance.delay.ms': 0 } })
    const [file, settings] = [join(folder.path, 'lines.txt'), join(folder.path, 'worker.properties')]
    const url = `http://127.0.0.1:${(await freePorts(1))[0]}`
    await writeFile(settings, workerSettings(broker.bootstrapServers, url))
    await writeFile(file, asText(firstHalf))
    const logRest = '-Dorg.slf4j.simpleLogger.log.org.apache.kafka.connect.runtime.rest=info'
    const worker = [logRest, 'org.apache.kafka.connect.cli.ConnectDistributed', settings]
    await using first = startJava('connect', folder.path, [`-Dhold=${nextLine}`, ...worker])
    await first.until(({ stderr }) => stderr.includes('REST resources initialized'), 'the worker serves', appTimeoutMs)
    await expect.poll(async () => `${await putFileSource(url, file)}\n${first.stderr}`, polling).toMatch(/^20[01] /)
    await expectCommitted(broker, first, firstHalf)
    await appendFile(file, asText(secondHalf))
    await expect.poll(() => timesWritten(broker, 'out', doomedLine), polling).toBeGreaterThan(0)
    await kill(first)
    await using second = startJava('connect', folder.path, worker)
    await expectCommitted(broker, second, lines)
    expect(await timesWritten(broker, 'out', doomedLine)).toBeGreaterThan(1)
  })

  test('Spring rolls back in a template and in a listener', slow, async () => {
    await using folder = await temporaryFolder()
    await using broker = await startBroker({ topics })
    await using app = startJava('spring', folder.path, ['CopyListener', broker.bootstrapServers, doomedLine])
    await writeLines(broker.bootstrapServers, 'in', firstHalf)
    await expectCommitted(broker, app, firstHalf)
    await writeLines(broker.bootstrapServers, 'in', secondHalf)
    await expectCommitted(broker, app, lines)
    expect(await timesWritten(broker, 'in', 'rolled back')).toBe(1)
    expect(await timesWritten(broker, 'out', doomedLine)).toBe(2)
  })
})

async function expectCommitted(broker: Broker, app: App, expected: readonly string[]): Promise<void> {
  await using reader = followCommitted(broker.bootstrapServers, 'out')
  const last = expected.at(-1)!
  await app.until(() => reader.lines().includes(last), `${last} is committed`, appTimeoutMs)
  expect(reader.lines()).toEqual(expected)
}

/** Counts records of open and aborted transactions too. */
async function timesWritten(broker: Broker, topic: string, line: string): Promise<number> {
  const records = await broker.records(topic, { isolationLevel: 'read_uncommitted' })
  return records.filter(({ value }) => String(value) === line).length
}

/** Returns the status and the body of the worker's answer. */
async function putFileSource(url: string, file: string): Promise<string> {
  const response = await fetch(`${url}/connectors/lines/config`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({
      'connector.class': 'org.apache.kafka.connect.file.FileStreamSourceConnector',
      'exactly.once.support': 'required',
      file,
      topic: 'out',
      transforms: 'hold',
      'transforms.hold.type': 'Hold',
    }),
  })
  return `${response.status} ${await response.text()}`
}
