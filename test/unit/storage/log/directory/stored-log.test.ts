import { expect, test } from 'vitest'
import { Metrics, silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { StrayLogAccess } from '../../../../../src/storage/log/directory/stray-log-access.ts'
import { openStoredLogs } from '../../../../../src/storage/log/index.ts'
import { filledStage } from '../integrity/repair-stage.ts'
import { directory } from '../support.ts'
import { DiskStage } from './stage.ts'

test.each(['replication-offset-checkpoint', 'orders-0/leader-epoch-checkpoint'])(
  'a stored log opens with a damaged %s, but not with one that the disk fails to read',
  async (name) => {
    const [stage] = await filledStage()
    await stage.run(stage.logs.close())
    const open = () => stage.run(openStoredLogs(stage.host.platform.files, directory))
    stage.put(`${directory}/${name}`, 'damaged')
    expect(await open()).toMatchObject([{ topic: 'orders' }])
    stage.disk.failNext({ operation: 'read', code: 'EIO', path: `${directory}/${name}` })
    await expect(open()).rejects.toThrow('EIO')
  },
)

test('a listing of set-aside logs names an unreadable directory that is offline, and fails for one that is online', async () => {
  const stage = new DiskStage()
  const list = (error?: Error) => {
    stage.disk.failNext({ operation: 'list', code: 'EIO' })
    const environment = { platform: stage.host.platform, logger: silentLogger }
    return stage.run(new StrayLogAccess(environment, () => [{ path: '/data', error }]).list())
  }
  expect(await list(new Error('offline'))).toEqual({ logs: [], offlineDirectories: ['/data'] })
  await expect(list()).rejects.toThrow('EIO')
})

test('a set-aside log counts until a listing shows that it is gone', async () => {
  const metrics = new Metrics()
  const [stage] = await filledStage({}, { metrics })
  await stage.run(stage.logs.setAside('orders', 0, 'unknown-topic'))
  const recount = async () => {
    await stage.run(stage.directories[0]!.strays.recount())
    return metrics.gauge('StrayLogCount').value
  }
  stage.disk.removeTree(`${directory}/${stage.disk.list(directory)!.find(({ name }) => name.endsWith('-stray'))!.name}`)
  stage.disk.failNext({ operation: 'list', code: 'EIO', path: directory })
  expect([await recount(), await recount()]).toEqual([1, 0])
})
