/** The directory and the hosts both note each deploy that changes something. A copy that lacks a host's last one is older. */
import { randomUUID } from 'node:crypto'
import { existsSync, realpathSync } from 'node:fs'
import { hostname } from 'node:os'
import { join } from 'node:path'
import { messageOf } from '../../foundation/base/index.ts'
import { operatorDirectory } from '../init/cluster-plan.ts'
import { writeFileLike } from '../local-files/private-files.ts'
import { readSettingsFile } from '../local-files/settings-files.ts'
import { isCheckoutBefore, revisionsOf, settingsIdOf } from './directory-revisions.ts'
import type { Hosts } from './hosts.ts'
import type { DeployNote, DirectoryHistory, HostState, Wanted } from './model.ts'

export const historyFile = `${operatorDirectory}/deploys.txt`
const header = '# The deploys that this copy of the folder knows. Share this file with the rest of the folder.\n'

export function readHistory(directory: string): DirectoryHistory {
  // A plan asks several times for each host, and each result takes several runs of Git.
  const results = new Map<string, boolean>()
  const isBefore = (note: DeployNote): boolean => {
    return results.getOrInsertComputed(note.id, () => isCheckoutBefore(directory, note))
  }
  const checkout = { place: `${hostname()}:${realpathSync(directory)}`, revisions: revisionsOf(directory), isBefore }
  try {
    return { ...checkout, deployIds: historyText(directory).match(/^[\da-f-]{36}/gm) ?? [] }
  } catch (error) {
    return { ...checkout, deployIds: [], readProblem: messageOf(error) }
  }
}

export function historyWarnings({ readProblem }: DirectoryHistory): string[] {
  if (readProblem === undefined) return []
  return [`${historyFile} counts as missing, so this folder may count as an older copy. ${readProblem}`]
}

function historyText(directory: string): string {
  const path = join(directory, historyFile)
  return existsSync(path) ? `${readSettingsFile(path).trimEnd()}\n` : header
}

export function parseNote(text: string): DeployNote | undefined {
  try {
    const note: DeployNote = JSON.parse(text)
    return typeof note.id === 'string' ? note : undefined
  } catch {
    return undefined
  }
}

export function hasMissed({ place, deployIds, revisions, isBefore }: DirectoryHistory, note: DeployNote): boolean {
  if (note.revision !== undefined && revisions?.includes(note.revision)) return false
  // Git ignores deploys.txt, so that file still lists the last deploy after `git checkout` of an earlier commit.
  if (isBefore?.(note) === true) return true
  return !deployIds.includes(note.id) && (note.isInFolder || note.place !== place)
}

interface AcceptedRun {
  readonly directory: string
  readonly wanted: Pick<Wanted, 'machines' | 'skipped' | 'lacksSharedSettings' | 'history'>
  readonly states: readonly HostState[]
  readonly hasChanges: boolean
}

/** Runs the steps, and notes the deploy. An older copy becomes the current one only once it is deployed to all hosts. */
export async function notingDeploy(hosts: Hosts, run: AcceptedRun, runSteps: () => Promise<void>): Promise<void> {
  const history = readHistory(run.directory)
  const isOlder = run.states.some((each) => each.fault === undefined && each.note && hasMissed(history, each.note))
  if (!isOlder) await noteDeploy(hosts, run)
  await runSteps()
  if (isOlder && run.wanted.skipped.length === 0) await noteDeploy(hosts, run)
}

/** The directory is written first, so that an interrupted run does not make it look older. */
async function noteDeploy(hosts: Hosts, { directory, wanted, states, hasChanges }: AcceptedRun): Promise<void> {
  const { place, deployIds } = readHistory(directory)
  const members = states.filter(({ host }) => wanted.machines.some((each) => each.host === host))
  const own = { id: randomUUID(), time: new Date().toISOString(), place }
  const notes = [
    ...members.flatMap((each) => (each.fault === undefined && each.note) || []),
    ...(hasChanges ? [own] : []),
  ]
  const lines = new Set(
    notes.flatMap(({ id, time, place }) => (deployIds.includes(id) ? [] : `${id} ${time} ${place}\n`)),
  )
  if (lines.size === 0) return
  const problem = await addToHistory(directory, lines).then(() => undefined, messageOf)
  if (!hasChanges) return
  if (problem !== undefined)
    hosts.say(`Warning: ${historyFile} cannot be written, so copies of this folder will count as older: ${problem}`)
  const note: DeployNote = {
    ...own,
    isInFolder: problem === undefined,
    hasSharedSettings: !wanted.lacksSharedSettings,
    revision: wanted.history?.revisions?.[0],
    settingsId: settingsIdOf(directory),
  }
  // A full disk on one host must not hold up a change of another.
  const warn = (error: unknown) => hosts.say(`Warning: this deploy could not be noted on ${messageOf(error)}`)
  await Promise.all(
    members.map(({ host }) => hosts.call(host, ['write_note'], { note: JSON.stringify(note) }).catch(warn)),
  )
}

/** Fails if the file cannot be read, because replacing it would lose a colleague's lines. */
async function addToHistory(directory: string, lines: Iterable<string>): Promise<void> {
  const text = historyText(directory) + [...lines].join('')
  await writeFileLike(join(directory, historyFile), text, join(directory, operatorDirectory, 'cluster.json'))
}
