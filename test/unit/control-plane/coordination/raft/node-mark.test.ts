import { expect, test } from 'vitest'
import { NodeMark } from '../../../../../src/control-plane/coordination/raft/node-mark.ts'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'
import { FileError } from '../../../../../src/foundation/platform/index.ts'
import { createMemoryFiles } from '../../../../../src/foundation/platform/memory/memory-files.ts'

test.each(['EROFS', 'EACCES', 'ENOSPC'])('NodeMark.write() only warns of %s', async (code) => {
  const files = createMemoryFiles()
  files.open = (path) => Promise.reject(new FileError('open', path, code))
  const mark = NodeMark.of(files, parseConfig({ file: 'node.mark.file=/has-run' }))!
  expect(await mark.write('AAAAAAAAAAAAAAAAAAAAAQ')).toContain(`has-run cannot be written (${code})`)
})
