import { randomBytes } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import { join } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { expect, test } from 'vitest'
import { readArchive, repack } from '../../../src/cli/deploy/archive.ts'
import { Hosts } from '../../../src/cli/deploy/hosts.ts'
import { localRemote } from '../../../src/cli/deploy/remote.ts'
import { writeFiles } from '../../package/projects.ts'
import { runProgram } from '../../support/processes/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const own = ['release.json', 'files.txt', 'bin/node', 'dist/file', 'node_modules/a b/file', 'proto/file']
const contentOf = (name: string) => (name === 'files.txt' ? own.join('\n') : name)

test('a deploy from an unpacked archive leaves out the keys and the data that were written into it', async () => {
  await using folder = await temporaryFolder()
  const [root, path] = [join(folder.path, 'rookery 1'), join(folder.path, 'again.tgz')]
  const release = { format: 1, name: '0.10.0-5d41402abc4b', version: '0.10.0', architecture: 'x64' }
  const added = ['rookery-cluster/operator/ca.key', 'dist/rookery-cluster/operator/ca.key', 'data/meta.properties']
  await writeFiles(root, Object.fromEntries([...own, ...added].map((name) => [name, contentOf(name)])))
  await writeFiles(root, { 'release.json': JSON.stringify(release) })

  await pipeline(repack(root), createWriteStream(path))

  const { stdout } = await runProgram('tar', ['-tzf', path])
  expect(stdout.match(/(?<=^rookery 1\/).*[^/\n]$/gm)?.sort()).toEqual(own.toSorted())
  expect((await readArchive(path)).release).toEqual(release)
})

test('a deploy from an unpacked archive warns of pruned source maps and dependencies, and goes on', async () => {
  await using folder = await temporaryFolder()
  const [root, path] = [join(folder.path, 'rookery'), join(folder.path, 'again.tgz')]
  await writeFiles(root, Object.fromEntries(own.map((name) => [name, name])))
  await writeFiles(root, { 'files.txt': [...own, 'dist/file.map', 'node_modules/.package-lock.json'].join('\n') })
  const said: string[] = []

  await pipeline(
    repack(root, (text) => said.push(text)),
    createWriteStream(path),
  )

  expect((await runProgram('tar', ['-tzf', path])).stdout.match(/(?<=^rookery\/).+/gm)).toEqual(own)
  expect(said).toEqual([`Warning: ${root} lacks 2 of the archive's files, such as dist/file.map`])
})

/** A host that runs `command` in place of every command that it gets. */
const hostsThatRun = (command: string) =>
  new Hosts({ run: (host, _command, stdin) => localRemote.run(host, command, stdin) }, () => {})

test('a deploy from an unpacked archive stops if a part of the archive is missing, and names the part', async () => {
  await using folder = await temporaryFolder()
  await writeFiles(
    folder.path,
    Object.fromEntries(own.filter((name) => name !== 'proto/file').map((name) => [name, contentOf(name)])),
  )

  await expect(hostsThatRun('cat >/dev/null').unpack('kafka-1', repack(folder.path))).rejects.toThrow(
    /^kafka-1: Cannot read the archive on this computer: tar: .*\/proto\/file: /,
  )
})

test('a host that ends an upload early is reported with its own message', async () => {
  await using folder = await temporaryFolder()
  const moreThanPipesHold = randomBytes(1 << 20).toString('hex')
  await writeFiles(folder.path, {
    ...Object.fromEntries(own.map((name) => [name, contentOf(name)])),
    'dist/file': moreThanPipesHold,
  })

  await expect(hostsThatRun('echo No space left >&2; exit 2').unpack('kafka-1', repack(folder.path))).rejects.toThrow(
    /^kafka-1: No space left$/,
  )
})
