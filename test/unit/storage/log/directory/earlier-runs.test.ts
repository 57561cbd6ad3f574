import { expect, test } from 'vitest'
import { uuidFromBytes } from '../../../../../src/foundation/base/index.ts'
import { createMemoryFiles, replaceFile } from '../../../../../src/foundation/platform/index.ts'
import { noteRun, noteSeenMetadata, readSeenMetadata } from '../../../../../src/storage/log/index.ts'

const run = (count: number) => uuidFromBytes(Buffer.alloc(16, count))

test('a node knows only the earlier runs that all of its used directories have seen', async () => {
  const files = createMemoryFiles()
  for (const directory of ['/a', '/b', '/new']) await files.makeDirectory(directory)
  expect(await noteRun(files, ['/a', '/b'], run(1))).toBeUndefined()
  expect(await noteRun(files, ['/a'], run(2))).toEqual([run(1)])
  expect(await noteRun(files, ['/a', '/b', '/new'], run(3))).toEqual([run(1)])
  expect(await noteRun(files, ['/a', '/b'], run(4))).toEqual([run(1), run(3)])
})

test("the metadata's position outlasts a run that never registers, and a damaged one is ignored", async () => {
  const files = createMemoryFiles()
  await files.makeDirectory('/a')
  await noteRun(files, ['/a'], run(1))
  await noteSeenMetadata(files, ['/a'], { position: 'abc.7', term: 3 })
  expect(await noteRun(files, ['/a'], run(2))).toEqual([run(1)])
  expect(await readSeenMetadata(files, ['/a'])).toEqual({ position: 'abc.7', term: 3 })
  const text = String(await files.readFile('/a/.rookery-runs', 1024))
  expect(text).toBe(`${run(1)}\n${run(2)}\nmetadata abc.7 3 2275346059`)
  await replaceFile(files, '/a', '.rookery-runs', Buffer.from(text.replace('abc.7', 'abc.9')))
  expect(await readSeenMetadata(files, ['/a'])).toBeUndefined()
})

test('a directory whose only run is damaged still shows that it lacks the registered one', async () => {
  const files = createMemoryFiles()
  await files.makeDirectory('/a')
  await replaceFile(files, '/a', '.rookery-runs', Buffer.from(`${run(1).slice(0, -1)}!`))
  await noteSeenMetadata(files, ['/a'], { position: 'abc.7', term: 3 })
  expect(await noteRun(files, ['/a'], run(3))).toEqual([])
})
