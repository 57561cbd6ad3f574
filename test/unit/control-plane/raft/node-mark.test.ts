import { expect, test } from 'vitest'
import { parseConfig } from '../../../../src/config/index.ts'
import { NodeMark } from '../../../../src/control-plane/raft/node-mark.ts'
import { FileError } from '../../../../src/platform/index.ts'
import { createMemoryFiles } from '../../../../src/platform/memory/memory-files.ts'

test.each(['EROFS', 'EACCES', 'ENOSPC'])('NodeMark.write() only warns of %s', async (code) => {
  const files = createMemoryFiles()
  files.open = (path) => Promise.reject(new FileError('open', path, code))
  const mark = NodeMark.of(files, parseConfig({ file: 'node.mark.file=/has-run' }))!
  expect(await mark.write('AAAAAAAAAAAAAAAAAAAAAQ')).toContain(`has-run cannot be written (${code})`)
})
