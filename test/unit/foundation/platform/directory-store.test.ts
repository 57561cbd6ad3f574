import { resolve } from 'node:path'
import { expect, test, vi } from 'vitest'
import { DirectoryStore } from '../../../../src/foundation/platform/directory-store.ts'
import { createMemoryFiles } from '../../../../src/foundation/platform/memory/memory-files.ts'

/** A hyphen sorts before a slash, so the order of these names differs from that of their keys. */
const directories = ['t/1', 't/1-a', 't/10', 't/2']
const keys = directories.flatMap((name) => Array.from({ length: 25 }, (_, index) => `${name}/${index}`)).sort()

async function filledStore() {
  const files = createMemoryFiles()
  const store = new DirectoryStore(files, { int: () => 1 } as never, resolve('/store'))
  for (const key of keys) await store.put(key, [])
  return { files, store }
}

test('a listing with a limit reads only the directories and files that it needs', async () => {
  const { files, store } = await filledStore()
  const [list, stat] = [vi.spyOn(files, 'list'), vi.spyOn(files, 'stat')]
  expect((await store.list('t/', { after: 't/10/0', limit: 1 }))[0]!.key).toBe('t/10/1')
  expect([list.mock.calls.length, stat.mock.calls.length]).toEqual([2, 10])
})

test('listings that continue each other give every key once, in order', async () => {
  const { store } = await filledStore()
  const found: string[] = []
  for (let isComplete = false; !isComplete;) {
    const page = await store.list('t/', { after: found.at(-1), limit: 2 })
    found.push(...page.map(({ key }) => key))
    isComplete = page.length < 2
  }
  expect(found).toEqual(keys)
})

test('files that vanish during a listing do not make it look complete', async () => {
  const { files, store } = await filledStore()
  const stat = vi.spyOn(files, 'stat')
  for (let count = 0; count < 30; count++) stat.mockResolvedValueOnce(undefined)
  expect((await store.list('t/', { limit: 1 }))[0]!.key).toBe(keys[30])
})

test.each([
  ['several small directories at once', 5, 2],
  ['large directories one at a time', 10_001, 1],
])('a listing reads %s', async (_, fileCount, expected) => {
  let [openCount, mostOpen] = [0, 0]
  const files = {
    stat: async () => ({ sizeBytes: 1, modifiedMs: 0 }),
    async list(path: string) {
      mostOpen = Math.max(mostOpen, ++openCount)
      await Promise.resolve()
      openCount--
      const [length, kind] = /topic.$/.test(path) ? [3, 'directory'] : [fileCount, 'file']
      return Array.from({ length }, (_, index) => ({ name: `${index}`, kind }))
    },
  }
  const store = new DirectoryStore(files as never, {} as never, resolve('/store'))
  expect([(await store.list('topic/')).length, mostOpen]).toEqual([3 * fileCount, expected])
})
