import {
  Hosts,
  localRemote,
  notingDeploy,
  ownArchives,
  type Plan,
  planDeploy,
  planInstall,
  probe,
  readArchive,
  readMachineDirectory,
  readWanted,
  releaseFor,
  runSteps,
  sshRemote,
  stepLines,
} from '../deploy/index.ts'
import { UsageError } from '../exit.ts'
import { parseHost } from '../init/cluster-plan.ts'
import { agreed, note, table, write } from '../terminal/output.ts'
import { printableLines } from '../terminal/table.ts'

interface SharedOptions {
  readonly archive?: readonly string[]
  readonly dropEdits?: boolean
  readonly allowDeletion?: boolean
  readonly allowLockOut?: boolean
  readonly dryRun?: boolean
  /** In seconds. */
  readonly wait: number
}

export interface DeployOptions extends SharedOptions {
  readonly dir: string
  readonly skip?: readonly string[]
  readonly sshUser?: string
  readonly sshConfig?: string
  readonly probe: boolean
  readonly yes?: boolean
}

export interface InstallOptions extends SharedOptions {
  readonly settings?: string
}

/** Makes all machines run what the cluster's directory says. */
export async function deploy(options: DeployOptions): Promise<void> {
  const { admin, warnings, ...directory } = readWanted(options.dir)
  for (const warning of warnings) note(`Warning: ${warning}`)
  const names = directory.machines.map(({ host }) => host)
  const skipped = (options.skip ?? []).map(parseHost)
  const unknown = skipped.find((host) => !names.includes(host))
  if (unknown !== undefined) throw new UsageError(`--skip ${unknown}: expected one of ${names.join(', ')}`)
  const members = names.filter((host) => !skipped.includes(host))
  const archivesFor = await archiveSource(options)
  const hosts = new Hosts(await sshRemote(options), note, admin)
  try {
    note(`Checking ${members.join(', ')}`)
    const { states, cluster, releases } = await probe(hosts, {
      wanted: { ...directory, skipped },
      asksCluster: true,
      archivesFor,
    })
    const wanted = { ...directory, skipped, releases, ...consentOf(options), nowMs: Date.now() }
    const { steps, hasChanges } = await shown(planDeploy(wanted, states, cluster))
    if (options.dryRun === true || (hasChanges && options.yes !== true && !(await agreed('Go on?')))) return
    await notingDeploy(hosts, { directory: options.dir, wanted, states, hasChanges }, () =>
      runSteps(steps, { hosts, members, probes: options.probe, waitSeconds: Math.ceil(options.wait) }),
    )
    const versionOf = (host: string) => {
      const state = states.find((each) => each.host === host)
      return state === undefined || state.fault !== undefined
        ? '(skipped)'
        : (releaseFor(releases, state)?.name ?? null)
    }
    const nodes = table(
      [
        { title: 'NODE', value: (machine) => machine.nodeId },
        { title: 'MACHINE', value: (machine) => machine.host },
        { title: 'ROLES', value: (machine) => (machine.isVoter ? 'broker,controller' : 'broker') },
        { title: 'VERSION', value: (machine) => versionOf(machine.host) },
      ],
      directory.machines,
    )
    await write(`\n${nodes}A record was written and read back\n`)
  } finally {
    await hosts.release()
  }
}

/** Does the steps of a deploy on this machine alone. */
export async function install(path: string, options: InstallOptions): Promise<void> {
  if (process.getuid?.() !== 0) throw new UsageError('Run this as root, on the machine that is to run the node')
  const directory = { ...readMachineDirectory(path, options.settings), skipped: [] }
  const archivesFor = await archiveSource(options)
  const hosts = new Hosts(localRemote, note)
  try {
    const { states, releases } = await probe(hosts, { wanted: directory, asksCluster: false, archivesFor })
    const wanted = { ...directory, releases, ...consentOf(options), nowMs: Date.now() }
    const { steps } = await shown(planInstall(wanted, states))
    if (options.dryRun !== true)
      await runSteps(steps, {
        hosts,
        members: [],
        probes: true,
        waitSeconds: Math.ceil(options.wait),
      })
  } finally {
    await hosts.release()
  }
}

function consentOf({ dropEdits, allowDeletion, allowLockOut }: SharedOptions) {
  return { dropsEdits: dropEdits === true, allowsDeletion: allowDeletion, allowsLockOut: allowLockOut }
}

/** Reads the given archives at once, so that a wrong path is reported before any host is asked. */
async function archiveSource({ archive: paths = [] }: SharedOptions) {
  const given = await Promise.all(paths.map(readArchive))
  return async (architectures: readonly string[]) => (given.length > 0 ? given : await ownArchives(architectures, note))
}

/** Prints the plan. Throws `UsageError` with its refusals. */
async function shown(plan: Plan) {
  if (plan.refusals !== undefined) {
    const texts = plan.refusals.map((text) => text.replaceAll('\n', '\n  '))
    throw new UsageError(['Nothing was changed, because:', ...texts].join('\n'))
  }
  for (const warning of plan.warnings) note(`Warning: ${warning}`)
  const lines = plan.steps.flatMap(stepLines)
  await write(
    lines.length === 0
      ? 'Nothing to change\n'
      : printableLines(`Plan:\n${lines.map((line) => `  ${line}\n`).join('')}`),
  )
  return { steps: plan.steps, hasChanges: lines.length > 0 }
}
