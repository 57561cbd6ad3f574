import { createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { expect, test } from 'vitest'
import { archiveEntries, readArchive, repack } from '../../../src/cli/deploy/archive.ts'
import { writeFiles } from '../../package/projects.ts'
import { runProgram } from '../../support/processes/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

test('a deploy from an unpacked archive leaves out the keys and the data that were written into it', async () => {
  await using folder = await temporaryFolder()
  const [root, path] = [join(folder.path, 'rookery 1'), join(folder.path, 'again.tgz')]
  const release = { format: 1, name: '0.10.0-5d41402abc4b', version: '0.10.0', architecture: 'x64', hasCheck: true }
  const own = archiveEntries.map((name) => (/^(dist|node_modules|proto)$/.test(name) ? `${name}/file` : name))
  const added = ['rookery-cluster/operator/ca.key', 'bin/rookery-cluster/operator/ca.key', 'data/meta.properties']
  await writeFiles(root, Object.fromEntries([...own, ...added].map((name) => [name, name])))
  await writeFiles(root, { 'release.json': JSON.stringify(release) })

  await pipeline(repack(root), createWriteStream(path))

  const { stdout } = await runProgram('tar', ['-tzf', path])
  expect(stdout.match(/(?<=^rookery 1\/).*[^/\n]$/gm)?.sort()).toEqual(own.sort())
  expect((await readArchive(path)).release).toEqual(release)
})
