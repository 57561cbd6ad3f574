import { describe, expect, test } from 'vitest'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import {
  checkPartitionEntries,
  contentsOf,
  freeDirectories,
} from '../../../../../src/storage/log/directory/foreign-entries.ts'
import { overriding } from '../../../../simulation/simulator/node/overriding.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { batchOf } from '../support.ts'
import { DiskStage, oldId } from './stage.ts'

test("a deleted topic's directory that is renamed during the check is not taken for a user's", async () => {
  const simulation = createSimulation({ seed: 1 })
  const { files } = simulation.host('a').platform
  await simulation.run(files.makeDirectory('/data/orders-0'))
  const deleting = overriding(files, {
    list: async (path) => {
      await files.rename('/data/orders-0', '/data/orders-0.0-delete')
      return await files.list(path)
    },
  })
  const directories = [{ path: '/data', isOnline: true }]
  expect(await simulation.run(freeDirectories(deleting, directories, 'orders-0'))).toEqual(directories)
})

test("a directory that may not be listed is a user's, but a fault of the disk decides nothing", async () => {
  const stage = new DiskStage()
  const contents = (code: 'EACCES' | 'EIO') => {
    stage.disk.failNext({ operation: 'list', code })
    return stage.run(contentsOf(stage.host.platform.files, '/data/sales-2025'))
  }
  expect(await contents('EACCES')).toBe('foreign')
  await expect(contents('EIO')).rejects.toThrow('EIO')
})

test.each([
  ['Apache Kafka', '', 'foreign'],
  ['Rookery', '\n', 'own'],
])('a partition directory that %s wrote is told by the end of its partition.metadata', async (_, end, contents) => {
  const stage = new DiskStage()
  stage.put('/data/orders-0/partition.metadata', `version: 0\ntopic_id: ${oldId}${end}`)
  stage.put('/data/orders-0/leader-epoch-checkpoint', '0\n0\n')
  expect(await stage.run(contentsOf(stage.host.platform.files, '/data/orders-0'))).toBe(contents)
})

describe('a link under the name of a log file', () => {
  const stem = '0'.repeat(20)

  /** Every file counts as a link. `segment` is what the link of the `.log` file leads to. */
  function check(name: string, segment?: Buffer): Promise<void> {
    const stage = new DiskStage()
    if (segment !== undefined) stage.put(`/data/orders-0/${stem}.log`, segment)
    const files = overriding(stage.host.platform.files, { kindOf: async () => 'link' })
    const entries = [{ name, kind: 'file', isLink: true } as const]
    return stage.run(checkPartitionEntries({ platform: { files }, logger: silentLogger }, '/data/orders-0', entries))
  }

  test.each(['log', 'index'])('is accepted for the .%s of a segment that was moved elsewhere', async (extension) => {
    await expect(check(`${stem}.${extension}`, batchOf(1, 'v'))).resolves.toBeUndefined()
  })

  test.each([
    ["leads to a user's file", `${stem}.log`, Buffer.from('a text that is no record batch')],
    ['leads nowhere', `${stem}.log`, undefined],
    ['is a checkpoint', 'leader-epoch-checkpoint', batchOf(1, 'v')],
    ['is the output of a compaction', `${stem}.log.swap`, batchOf(1, 'v')],
  ])('is refused if it %s', async (_, name, segment) => {
    await expect(check(name, segment)).rejects.toThrow('is a link that Rookery did not write')
  })
})
