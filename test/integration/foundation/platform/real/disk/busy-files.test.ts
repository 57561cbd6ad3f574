import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { createRealPlatform, replaceFile } from '../../../../../../src/foundation/platform/index.ts'
import { temporaryFolder } from '../../../../../support/temporary-folder.ts'

/** By function of node:fs: the error codes of its next calls. */
const refusals = vi.hoisted(() => new Map<string, string[]>())

vi.mock('node:fs', async (original) => {
  const fs = await original<Record<string, (...input: unknown[]) => unknown>>()
  const refusing =
    (name: string) =>
    (...input: unknown[]) => {
      const code = refusals.get(name)?.shift()
      if (code === undefined) return fs[name]!(...input)
      const error = Object.assign(new Error(code), { code })
      if (name.endsWith('Sync')) throw error
      return (input.at(-1) as (error: Error) => void)(error)
    }
  const names = ['open', 'openSync', 'rename', 'renameSync', 'unlink', 'rmdir']
  return { ...fs, ...Object.fromEntries(names.map((name) => [name, refusing(name)])) }
})

const { files } = createRealPlatform()

function runOn(platform: NodeJS.Platform): void {
  const spy = vi.spyOn(process, 'platform', 'get').mockReturnValue(platform)
  onTestFinished(() => {
    spy.mockRestore()
    refusals.clear()
  })
}

test('on Windows, calls on files that a virus scanner has open for a moment succeed', async () => {
  await using folder = await temporaryFolder()
  runOn('win32')
  const [first, second] = [join(folder.path, 'first'), join(folder.path, 'second')]
  await files.makeDirectory(first)
  for (const name of ['open', 'openSync', 'rename', 'renameSync', 'unlink', 'rmdir']) {
    refusals.set(name, ['EPERM', 'EBUSY'])
  }
  await replaceFile(files, first, 'checkpoint', Buffer.from('7'))
  files.renameSync(first, second)
  files.openSync(join(second, 'checkpoint'), 'write').closeSync()
  expect(String(await files.readFile(join(second, 'checkpoint'), 10))).toBe('7')
  await files.remove(join(second, 'checkpoint'))
  await files.removeDirectory(second)
  expect([existsSync(second), [...refusals.values()].flat()]).toEqual([false, []])
})

test('another error is reported at once, and a lasting refusal in the end', async () => {
  await using folder = await temporaryFolder()
  runOn('win32')
  const path = join(folder.path, 'file')
  writeFileSync(path, '')
  refusals.set('rename', ['EIO'])
  await expect(files.rename(path, `${path}.new`)).rejects.toMatchObject({ systemCode: 'EIO' })
  refusals.set('renameSync', Array(1000).fill('EPERM'))
  expect(() => files.renameSync(path, `${path}.new`)).toThrow('EPERM')
})

test.each(['EPERM', 'EBUSY'])('on Linux, %s is reported at once', async (systemCode) => {
  await using folder = await temporaryFolder()
  runOn('linux')
  const path = join(folder.path, 'file')
  writeFileSync(path, '')
  for (const name of ['rename', 'openSync']) refusals.set(name, [systemCode])
  expect(() => files.openSync(path, 'write')).toThrow(systemCode)
  await expect(files.rename(path, `${path}.new`)).rejects.toMatchObject({ systemCode })
})
