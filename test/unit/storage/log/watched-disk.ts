import { basename } from 'node:path'
import type { Files } from '../../../../src/foundation/platform/index.ts'
import { replaceFiles } from './support.ts'

/** `files`, which tell `onChange` of each call that changes the disk, just before it: `sync 20.log`, `write journal`. */
export function watchedFiles(files: Files, onChange: (change: string) => void): Files {
  const nameOf = (path: string) =>
    basename(path)
      .replace(/^0+(?=\d)/, '')
      .replace(/^journal-.*/, 'journal')
  const watched =
    <Args extends unknown[], Result>(
      verb: string,
      pathOf: (...args: Args) => string,
      call: (...args: Args) => Result,
    ) =>
    (...args: Args) => {
      onChange(`${verb} ${nameOf(pathOf(...args))}`)
      return call(...args)
    }
  const calls: Partial<Files> = {
    rename: watched('store', (_from: string, to: string) => to, files.rename.bind(files)),
    remove: watched('remove', (path: string) => path, files.remove.bind(files)),
  }
  return replaceFiles(files, calls, (handle) => ({
    write: watched<Parameters<typeof handle.write>, Promise<void>>(
      'write',
      () => handle.path,
      handle.write.bind(handle),
    ),
    writeSync: watched<Parameters<typeof handle.write>, void>(
      'blocking write',
      () => handle.path,
      handle.writeSync.bind(handle),
    ),
    truncate: watched<[number], Promise<void>>('cut', () => handle.path, handle.truncate.bind(handle)),
    sync: watched('sync', () => handle.path, handle.sync.bind(handle)),
  }))
}
