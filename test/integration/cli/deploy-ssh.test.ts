import { link, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { sshRemote } from '../../../src/cli/deploy/remote.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

vi.mock('node:fs/promises', async (original) => {
  const real = await original<typeof import('node:fs/promises')>()
  return { ...real, link: vi.fn(real.link) }
})

/** Prints its arguments, and the settings file if it gets one. */
const fakeSsh = '#!/bin/sh\necho "$@"\nfor word; do case $word in *.conf) cat "$word" ;; esac; done\n'

test('a deploy shares no ssh connection if the temporary directory allows no hard links', async () => {
  await using folder = await temporaryFolder()
  await writeFile(join(folder.path, 'ssh'), fakeSsh, { mode: 0o755 })
  onTestFinished(() => void vi.unstubAllEnvs())
  vi.stubEnv('PATH', `${folder.path}:${process.env.PATH}`)
  vi.stubEnv('TMPDIR', '/tmp') // the path of a socket must be short
  const remote = await sshRemote({})
  onTestFinished(() => remote.close?.())

  expect((await remote.run('localhost', 'true', '')).stdout).toContain('controlpath')
  vi.mocked(link).mockRejectedValueOnce(new Error('EPERM'))
  expect((await remote.run('127.0.0.1', 'true', '')).stdout).toMatch(/^(?!.*controlpath).* true$/m)
})
