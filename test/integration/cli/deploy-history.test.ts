import { appendFile, chmod, mkdir, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { hasMissed, notingDeploy, parseNote, readHistory } from '../../../src/cli/deploy/directory-history.ts'
import { definitionsOf } from '../../../src/cli/deploy/host-script.ts'
import type { Hosts } from '../../../src/cli/deploy/hosts.ts'
import type { DeployNote } from '../../../src/cli/deploy/model.ts'
import { readWanted } from '../../../src/cli/deploy/wanted.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { describeWithPeer } from '../../support/processes/peers.ts'
import { runProgram } from '../../support/processes/programs.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'
import { bare } from '../../unit/cli/deploy/hosts.ts'

/** The note that a deploy of the folder leaves on its host. */
async function deploy(directory: string): Promise<DeployNote> {
  let text = ''
  const call = async (_host: string, _call: string[], { note }: { note: string }) => {
    text = note
  }
  const run = { directory, wanted: { ...readWanted(directory), skipped: [] }, states: [bare('a')], hasChanges: true }
  await notingDeploy({ call, say() {} } as unknown as Hosts, run, async () => undefined)
  return parseNote(text)!
}

function gitIn(cwd: string) {
  const settings = ['user.name=a', 'user.email=a@localhost', 'commit.gpgsign=false'].flatMap((each) => ['-c', each])
  return async (...args: string[]) =>
    expect(await runProgram('git', [...settings, ...args], { cwd })).toMatchObject({ exitCode: 0 })
}

test('a fresh checkout is current only if Git shows that it descends from the deployed folder', async () => {
  await using folder = await temporaryFolder()
  const origin = join(folder.path, 'origin')
  const git = gitIn(origin)
  const edit = (directory: string) => appendFile(join(directory, 'cluster.properties'), 'log.retention.hours=24\n')
  const commitAndClone = async (name: string, depth: number) => {
    await edit(join(origin, 'prod'))
    await git('add', '--force', '.')
    await git('commit', '-m', name)
    await git('clone', `--depth=${depth}`, `file://${origin}`, `../${name}`)
    return join(folder.path, name, 'prod')
  }
  await rookeryInProcess('init', 'a', '--dir', join(origin, 'prod'))
  await git('init')
  const earlier = await commitAndClone('earlier', 1)
  const deployed = await commitAndClone('deployed', 1)
  const next = await commitAndClone('next', 1)
  const later = await commitAndClone('later', 20)
  const missing = (note: DeployNote) => [earlier, next, later].filter((each) => hasMissed(readHistory(each), note))

  const note = await deploy(deployed)
  expect(missing(note)).toEqual([earlier])
  await edit(deployed)
  expect(missing(await deploy(deployed))).toEqual([earlier, next, later])
  await rm(join(next, 'cluster.properties'))
  expect(missing(note)).toEqual([earlier, next])
  await appendFile(join(later, 'a/node.properties'), 'log.retention.hours=1\n')
  expect(missing(note)).toEqual([earlier, next, later])

  const ignored = join(later, '../ignored')
  await rookeryInProcess('init', 'a', '--dir', ignored)
  expect((await deploy(ignored)).revision).toBeUndefined()
})

test.each(['before', 'after'])(
  'an earlier commit in the same directory is an older copy, if the change was committed %s its deploy',
  async (order) => {
    await using folder = await temporaryFolder()
    const directory = join(folder.path, 'prod')
    await rookeryInProcess('init', 'a', '--dir', directory)
    const git = gitIn(directory)
    const edit = (line: string) => appendFile(join(directory, 'cluster.properties'), `${line}\n`)
    const commit = async (message: string) => {
      await git('add', '--force', 'cluster.properties')
      await git('commit', '--allow-empty', '-m', message)
    }
    await git('init', '--initial-branch=main')
    await commit('first')
    await edit('log.retention.hours=1440')
    if (order === 'before') await commit('keep 60 days')
    const note = await deploy(directory)
    const isOlder = () => hasMissed(readHistory(directory), note)
    expect(isOlder()).toBe(false)
    if (order === 'after') await commit('keep 60 days')
    expect(isOlder()).toBe(false)

    await git('checkout', 'HEAD~1')
    expect(isOlder()).toBe(true)
    await git('checkout', '-b', 'other')
    await commit('something else')
    expect(isOlder()).toBe(true)

    await git('merge', '--squash', 'main')
    await edit('log.retention.hours=720')
    await commit('squashed, with a further change')
    expect(isOlder()).toBe(false)
    await git('checkout', 'main')
    await git('revert', '--no-edit', 'HEAD')
    expect(isOlder()).toBe(false)
  },
)

test("an earlier commit is no older copy if only the application's files have changed since", async () => {
  await using folder = await temporaryFolder()
  const directory = join(folder.path, 'prod')
  await rookeryInProcess('init', 'a', '--dir', directory)
  const git = gitIn(directory)
  await git('init', '--initial-branch=main')
  for (const name of ['cluster.properties', 'app.js']) {
    await appendFile(join(directory, name), '\n')
    await git('add', '--force', name)
    await git('commit', '-m', name)
  }
  const note = await deploy(directory)
  await git('checkout', 'HEAD~1')
  expect(hasMissed(readHistory(directory), note)).toBe(false)
})

test('a folder that a group shares stays open to that group after a deploy and a renewal', async () => {
  await using folder = await temporaryFolder()
  const directory = join(folder.path, 'prod')
  await rookeryInProcess('init', 'a', '--dir', directory)
  const modeOf = async (name: string) => (await stat(join(directory, name))).mode & 0o777
  await deploy(directory)
  expect(await modeOf('operator/deploys.txt')).toBe(0o600)

  await chmod(join(directory, 'operator/cluster.json'), 0o660)
  await chmod(join(directory, 'a/node.pem'), 0o644)
  await deploy(directory)
  expect(await rookeryInProcess('init', '--renew', '--dir', directory)).toMatchObject({ code: 0 })
  expect(await modeOf('operator/deploys.txt')).toBe(0o660)
  expect(await modeOf('operator/cluster.json')).toBe(0o660)
  expect(await modeOf('a/node.pem')).toBe(0o640)
})

test('a deploys.txt that cannot be read counts as missing, with a warning', async () => {
  await using folder = await temporaryFolder()
  const directory = join(folder.path, 'prod')
  await rookeryInProcess('init', 'a', '--dir', directory)
  // Root can read a file of any mode, but not a directory.
  await mkdir(join(directory, 'operator/deploys.txt'))

  const { history, warnings } = readWanted(directory)
  expect(history?.deployIds).toEqual([])
  expect(warnings).toContainEqual(expect.stringContaining('operator/deploys.txt counts as missing'))
  const note = await deploy(directory)
  expect(note.isInFolder).toBe(false)
  expect(hasMissed(readHistory(directory), note)).toBe(false)
})

test("the variables of a node's unit are read as text, whether or not systemd has quoted them", async () => {
  const shown = String.raw`A=pa$s;(x) "B=two \"words\" \$HOME \\" C=* D=`
  const script = `${definitionsOf('token', { shown })}
property() { [ "$1" != Environment ] || printf '%s\\n' "$shown"; }
use_environment
printf '%s|' "$A" "$B" "$C" "$D"`
  const { stdout } = await runProgram('sh', ['-c', script])
  expect(stdout.trim()).toBe(String.raw`pa$s;(x)|two "words" $HOME \|*||`)
})

describeWithPeer('bash', 'a host whose sh is bash 4', () => {
  test("the variables of a node's unit are read on a full disk", async () => {
    await using folder = await temporaryFolder()
    const file = join(folder.path, 'variables')
    await appendFile(file, "B='two words'\n")
    // Before version 5.1, bash writes every here-document to a file. The limit makes that fail as a full disk does.
    const script = `${definitionsOf('token', { file })}
property() { if [ "$1" = Environment ]; then echo A=one; else echo "$file (ignore_errors=no)"; fi; }
BASH_COMPAT=44; trap '' XFSZ; ulimit -f 0
use_environment
printf '%s|' "$A" "$B"`
    expect(await runProgram('bash', ['--posix', '-c', script])).toMatchObject({
      stdout: '\none|two words|',
      stderr: '',
    })
  })
})
