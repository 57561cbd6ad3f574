import { expect, test } from 'vitest'
import { freeDirectories } from '../../../../../src/storage/log/directory/foreign-entries.ts'
import { overriding } from '../../../../simulation/simulator/node/overriding.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'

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
