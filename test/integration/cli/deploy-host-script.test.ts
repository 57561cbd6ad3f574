import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { resultsOf, scriptOf } from '../../../src/cli/deploy/host-calls.ts'
import { definitionsOf } from '../../../src/cli/deploy/host-script.ts'
import { localRemote } from '../../../src/cli/deploy/remote.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

test.each([
  ['lost+found', []],
  ['.photos', ['foreign']],
  ['__cluster_metadata-0', ['foreign']],
  ['orders-12', ['foreign', 'partitions']],
])("a host without find describes another user's directory that holds %s", async (entry, expected) => {
  await using folder = await temporaryFolder()
  await mkdir(join(folder.path, entry))
  const call = 'find() { return 127; }; describe_directory "$directory"'
  const outcome = await localRemote.run('', 'sh -s', scriptOf(definitionsOf('token', { directory: folder.path }), call))
  const name = Buffer.from(folder.path).toString('base64')
  expect(outcome.exitCode).toBe(0)
  expect(['foreign', 'partitions'].filter((kind) => resultsOf(outcome)(`${kind}:${name}`) !== '')).toEqual(expected)
})
