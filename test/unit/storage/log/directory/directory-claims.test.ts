import { expect, test } from 'vitest'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { DirectoryClaims } from '../../../../../src/storage/log/directory/directory-claims.ts'
import { writeMetaProperties } from '../../../../../src/storage/log/directory/meta-properties.ts'
import { StorageError } from '../../../../../src/storage/log/index.ts'
import { directory } from '../support.ts'
import { DiskStage, newId, oldId } from './stage.ts'

test('a directory that was used with ZooKeeper is refused by a node with Raft', async () => {
  const stage = new DiskStage()
  stage.disk.makeDirectory(directory)
  const meta = { clusterId: oldId, nodeId: 1, directoryId: newId, coordination: 'zookeeper' } as const
  await stage.run(writeMetaProperties(stage.host.platform.files, directory, meta))
  await expect(stage.start()).rejects.toThrow('was used with coordination=zookeeper')
})

test('a thread that borrows the directories knows which of them could not be opened', () => {
  const options = { platform: new DiskStage().host.platform, logger: silentLogger, config: parseConfig() }
  const unopened = new Map([['/data/b', new StorageError('The test has failed it', '/data/b')]])
  const labels = { clusterId: oldId, directoryIds: new Map() }
  expect(DirectoryClaims.borrow(options, labels, unopened).unopened).toEqual(unopened)
})

test('a node does not start without its only log directory, although log.dirs names it twice', async () => {
  const stage = new DiskStage()
  stage.disk.failNext({ operation: 'read', code: 'EIO', path: '/data/a/meta.properties' })
  const keys = { 'log.dirs': '/data/a,/data/a/', 'metadata.log.dir': '/data/metadata' }
  await expect(stage.start({ keys }).then(() => 'started')).rejects.toThrow('EIO')
})
