import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { DirectoryStore } from '../../../../../src/foundation/platform/directory-store.ts'
import { createMemoryFiles } from '../../../../../src/foundation/platform/memory/memory-files.ts'

vi.mock('node:path', async (original) => (await original<typeof import('node:path')>()).win32)

test.each(['C:\\work\\data', '\\\\server\\share\\data', '/tmp/data'])(
  'the memory file system takes the path %s on Windows',
  async (root) => {
    const files = createMemoryFiles()
    await files.makeDirectory(root)
    await files.syncDirectory(join(root, '..'))
    files.makeDirectorySync(join(root, 'orders-0'))
    files.openSync(join(root, 'orders-0', 'file'), 'create').closeSync()
    await expect(files.rename(root, join(root, 'inside'))).rejects.toMatchObject({ systemCode: 'EINVAL' })
    await files.rename(join(root, 'orders-0'), join(root, 'orders-0.1'))
    expect(await files.list(root)).toEqual([{ name: 'orders-0.1', kind: 'directory' }])
    expect(await files.kindOf(`${root}/orders-0.1/file`)).toBe('file')
  },
)

test('a directory store writes to a drive that has no files yet', async () => {
  const store = new DirectoryStore(createMemoryFiles(), { int: () => 1 } as never, 'Z:\\store')
  await store.put('topic/slice', [Buffer.from('records')])
  expect(String(await store.get('topic/slice'))).toBe('records')
})
