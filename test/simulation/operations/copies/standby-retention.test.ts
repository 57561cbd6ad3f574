import { expect, test } from 'vitest'
import { alterTopicSettings, deleteTopics } from '../../../../src/client/engine/index.ts'
import { Mirror } from '../../../../src/operations/mirror/mirror.ts'
import { onCutStage } from '../../client/api/cut-stage.ts'

test('a standby frees the records that its source has deleted, and expires the copy of a deleted topic', () =>
  onCutStage(
    async ({ simulation, admin, create, write, read, startSite, tool, wait, until }) => {
      const names = ['orders', 'dropped']
      await create('dropped', [1, 2, 3])
      await alterTopicSettings(
        admin,
        new Map(names.map((name) => [name, new Map([['retention.ms', '30000']])])),
        ({ errorCode }) => expect(errorCode).toBe(0),
      )
      for (const name of names) await write('abc', name)
      await startSite('t', 1)
      void (await Mirror.open({ source: await tool(), target: await tool('t1'), topics: [], onNotice() {} })).run()
      await wait(5000)
      await deleteTopics(admin, ['dropped'])
      await wait(10_000)
      const hasSegment = (name: string) =>
        simulation
          .host('t1')
          .disk.list(`/data/kafka/${name}-0`)!
          .some((file) => /^0+\.log$/.test(file.name))
      expect([await read('dropped', 't1'), names.every(hasSegment)]).toEqual(['abc', true])
      await until(() => !names.some(hasSegment), 60_000)
    },
    ['log.retention.check.interval.ms=1000', 'log.initial.task.delay.ms=0'],
  ))
