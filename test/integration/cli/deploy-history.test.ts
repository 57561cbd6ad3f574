import { appendFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { hasMissed, notingDeploy, parseNote, readHistory } from '../../../src/cli/deploy/folder-history.ts'
import type { Hosts } from '../../../src/cli/deploy/hosts.ts'
import type { DeployNote } from '../../../src/cli/deploy/model.ts'
import { readWanted } from '../../../src/cli/deploy/wanted.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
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
  await notingDeploy({ call } as unknown as Hosts, run, async () => undefined)
  return parseNote(text)!
}

test('a fresh checkout is current only if Git shows that it descends from the deployed folder', async () => {
  await using folder = await temporaryFolder()
  const origin = join(folder.path, 'origin')
  const settings = ['user.name=a', 'user.email=a@localhost', 'commit.gpgsign=false'].flatMap((each) => ['-c', each])
  const git = async (...args: string[]) =>
    expect(await runProgram('git', [...settings, ...args], { cwd: origin })).toMatchObject({ exitCode: 0 })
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
