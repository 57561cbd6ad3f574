import { globSync, readFileSync } from 'node:fs'
import { cp, utimes } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { createRealPlatform, replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { Metrics, silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import {
  logStartFile,
  offsetFiles,
  recoveryPointFile,
  writeLines,
} from '../../../../../src/storage/log/directory/checkpoint-files.ts'
import { readOffsets, writeOffsets } from '../../../../../src/storage/log/directory/offset-checkpoints.ts'
import { executeRepair, openStoredLogs } from '../../../../../src/storage/log/index.ts'
import { temporaryFolder } from '../../../../support/temporary-folder.ts'
import { directory } from '../support.ts'
import { DiskStage, newId, oldId } from './stage.ts'

const fixtures = join(import.meta.dirname, '../../../../fixtures')
const setAsideWarning = expect.stringMatching(/^records set aside: the stored log start/)

/** A killed node with 50 records of the new topic. */
async function killedNode(deletedBelow = 0): Promise<DiskStage> {
  const stage = await DiskStage.start()
  const log = await stage.open(newId)
  await stage.write(log, 50, 'new')
  await stage.run(log.remove({ cause: 'delete-records', offset: deletedBelow }))
  await stage.simulation.runFor(100_000)
  stage.host.kill()
  stage.host.restart()
  return stage
}

/** Writes the checkpoint as an earlier release does, which leaves its companion alone. */
function writeWithoutIds(stage: DiskStage, name: string, offset: number): Promise<void> {
  return stage.run(writeLines(stage.host.platform.files, directory, name, [`orders 0 ${offset}`]))
}

function writeFor(stage: DiskStage, name: string, offset: number, topicId = oldId): Promise<void> {
  const lines = new Map([['orders-0', { offset, topicId }]])
  return stage.run(writeOffsets(stage.host.platform.files, directory, name, lines))
}

describe('a checkpoint line with a topic id', () => {
  test.each([20, 900])('at offset %i does not apply to another topic, and is dropped', async (offset) => {
    const stage = await killedNode()
    for (const name of offsetFiles) await writeFor(stage, name, offset)
    const log = await (await stage.start()).open(newId)
    expect(log).toMatchObject({ logStartOffset: 0, highWatermark: 0, cleanedOffset: -1 })
    expect(await stage.countRecords(log)).toBe(50)
    for (const name of offsetFiles)
      expect(`${stage.bytesOf(`${directory}/${name}`)}`).not.toContain(`orders 0 ${offset}\n`)
  })

  test('still applies if one bit of the id in partition.metadata has flipped', async () => {
    const stage = await killedNode(20)
    stage.disk.flipBit(`${directory}/orders-0/partition.metadata`, 'version: 0\ntopic_id: '.length)
    expect((await (await stage.start()).open(newId)).logStartOffset).toBe(20)
  })

  test('beyond the end of its own log removes the deleted records, and keeps no copy', async () => {
    const stage = await killedNode()
    await writeFor(stage, logStartFile, 60, newId)
    expect(await (await stage.start()).open(newId)).toMatchObject({ logStartOffset: 60, logEndOffset: 60 })
    expect(stage.filesWith(/new-0/)).toEqual([])
  })
})

describe('a log start stays in force', () => {
  test('if an earlier release has written the same line for a new topic', async () => {
    const stage = await killedNode()
    await writeFor(stage, logStartFile, 20)
    await stage.simulation.runFor(1000)
    await writeWithoutIds(stage, logStartFile, 20)
    expect((await (await stage.start()).open(newId)).logStartOffset).toBe(20)
  })

  test('if a crash came between the checkpoint and its ids', async () => {
    const stage = await killedNode()
    await writeFor(stage, logStartFile, 900)
    stage.disk.failNext({ operation: 'rename', code: 'EIO', path: /\.ids/ })
    await expect(writeFor(stage, logStartFile, 20, newId)).rejects.toThrow()
    expect((await (await stage.start()).open(newId)).logStartOffset).toBe(20)
  })

  test('if its ids are damaged', async () => {
    const stage = await killedNode(20)
    stage.disk.flipBit(`${directory}/${logStartFile}.ids`, 40)
    expect((await (await stage.start()).open(newId)).logStartOffset).toBe(20)
  })
})

describe('the directory in which 0.11 has left the log start of a deleted topic', () => {
  async function leftByOldRelease(): Promise<DiskStage> {
    const stage = new DiskStage()
    const { files } = stage.host.platform
    const fixture = join(fixtures, 'stale-log-start-0.11')
    for (const name of globSync(['*-checkpoint', 'meta.properties', 'orders-0/*'], { cwd: fixture })) {
      stage.disk.makeDirectory(dirname(join(directory, name)))
      await stage.run(replaceFile(files, directory, name, readFileSync(join(fixture, name))))
    }
    return stage
  }

  async function expectSetAside(stage: DiskStage): Promise<void> {
    expect(await stage.open(newId)).toMatchObject({ logStartOffset: 900, logEndOffset: 900 })
    const logs = await stage.run(openStoredLogs(stage.host.platform.files, `${directory}/cut-records`))
    expect(logs.every(({ topicId, reason }) => topicId === newId && reason === 'log-start')).toBe(true)
    const kept = stage.filesWith(/cut-records.*\.log$/).map((path) => stage.bytesOf(path))
    expect(`${Buffer.concat(kept)}`.match(/new\d+-0/g)).toEqual(Array.from({ length: 50 }, (_, i) => `new${i}-0`))
    expect(stage.warnings).toContainEqual(setAsideWarning)
  }

  test('loses no record: all are set aside, with a warning and an alert', async () => {
    const metrics = new Metrics()
    const stage = await (await leftByOldRelease()).start({ metrics })
    await expectSetAside(stage)
    await stage.simulation.runFor(6000)
    expect(metrics.gauge('StrayLogCount').value).toBe(1)
  })

  test('loses none if the first start fails while it moves the segments', async () => {
    const stage = await leftByOldRelease()
    stage.disk.failNext({ operation: 'rename', code: 'EIO', path: /19\.log$/ })
    await expect(stage.start()).rejects.toThrow()
    await expectSetAside(await stage.killAndStart())
  })

  test('loses none if the old recovery point is there too, and makes the log wait for a repair', async () => {
    const stage = await leftByOldRelease()
    await writeWithoutIds(stage, recoveryPointFile, 1000)
    await stage.start()
    expect(stage.logs.faultOf('orders', 0)).toBeDefined()
    // A stop writes the checkpoints again, and must not give the line the new topic's id.
    await stage.run(stage.logs.close())
    await stage.run(executeRepair({ platform: stage.host.platform, logger: silentLogger }, directory, ['orders-0']))
    await expectSetAside(await stage.start())
  })
})

test('the saved ids of version 1 are read while their checkpoint has its modification time', async () => {
  await using folder = await temporaryFolder()
  await cp(join(fixtures, 'checkpoint-ids-1'), folder.path, { recursive: true })
  const read = async () => (await readOffsets(createRealPlatform().files, folder.path, logStartFile)).get('orders-0')
  expect(await read()).toEqual({ offset: 900, topicId: undefined })
  await utimes(join(folder.path, logStartFile), 1_735_689_600, 1_735_689_600)
  expect(await read()).toEqual({ offset: 900, topicId: oldId })
})

test('ids of a newer format are refused by name', async () => {
  const stage = await killedNode(20)
  await stage.run(replaceFile(stage.host.platform.files, directory, `${logStartFile}.ids`, Buffer.from('2\nnew\n')))
  await expect(stage.start()).rejects.toThrow(/log-start-offset-checkpoint\.ids was made by a newer version/)
})
