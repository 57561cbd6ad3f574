/** The cost of one-off group ids for a backup. It prints the figures of docs/reference/backup.md, which need a quiet machine. */
import { globSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { connect } from '../../support/clients/kafka-connection.ts'
import {
  commit,
  createTopics,
  findCoordinators,
  makeMany,
  randomName,
  stateTopic,
  surely,
} from '../../support/clients/state-makers.ts'
import { BrokerProcess } from '../../support/processes/broker-process.ts'
import { rookeryMain, startProgram } from '../../support/processes/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const timeoutMs = 300_000

/** The times of a first `rookery backup`, and of the fastest of three more. */
async function measure(groupCount: number) {
  await using folder = await temporaryFolder()
  // A sync for each commit would take minutes.
  const config = { 'log.flush.interval.messages': 1_000_000 }
  await using broker = await BrokerProcess.start({ folder: join(folder.path, 'data'), config })
  const client = await connect(broker.bootstrapServers, timeoutMs)
  try {
    await findCoordinators(client)
    await surely(() => createTopics(client, [stateTopic]))
    await makeMany(groupCount, 500, (id) => surely(() => commit(client, randomName(id))))
  } finally {
    client.close()
  }
  const store = join(folder.path, 'backups')
  const backUp = async () => {
    const startMs = performance.now()
    const args = [rookeryMain, 'backup', '--to', store, '-b', broker.bootstrapServers, '--json']
    const { exitCode, stdout, output } = await startProgram(process.execPath, args).ended(timeoutMs)
    expect(exitCode, output).toBe(0)
    expect(JSON.parse(stdout)).toMatchObject({ groups: groupCount })
    return Math.round(performance.now() - startMs)
  }
  const firstMs = await backUp()
  const unchangedMs = Math.min(await backUp(), await backUp(), await backUp())
  const snapshotBytes = statSync(globSync(join(store, '*/cluster/*.json'))[0]!).size
  process.stdout.write(
    `${groupCount} empty groups: first backup ${firstMs} ms, unchanged ${unchangedMs} ms, snapshot ${snapshotBytes} bytes\n`,
  )
  return { firstMs, unchangedMs }
}

test('a backup of 100,000 empty groups is faster if none has changed', { timeout: 4 * timeoutMs }, async () => {
  const few = await measure(100)
  const many = await measure(100_000)
  process.stdout.write(`Unchanged, 100,000 against 100: ${(many.unchangedMs / few.unchangedMs).toFixed(1)} times\n`)
  expect(many.unchangedMs).toBeLessThan(many.firstMs)
})
