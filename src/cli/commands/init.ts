import { join, resolve } from 'node:path'
import { addressText, listText, suggested } from '../../foundation/base/index.ts'
import { createRealPlatform } from '../../foundation/platform/index.ts'
import { UsageError } from '../exit.ts'
import { ClusterDirectory } from '../init/cluster-directory.ts'
import {
  type Machine,
  operatorDirectory,
  parseHost,
  passwordNames,
  planFormat,
  voterAddresses,
} from '../init/cluster-plan.ts'
import { startCommand } from '../init/machine-files.ts'
import { type AuthorityStage, replaceAuthority, replacePasswords } from '../init/new-secrets.ts'
import { randomPassword } from '../local-files/private-files.ts'
import { type OutputOptions, show, table } from '../terminal/output.ts'

export interface InitOptions extends OutputOptions {
  readonly dir: string
  readonly port: number
  readonly httpPort: number
  /** In milliseconds. */
  readonly validFor: number
  readonly add?: boolean
  readonly replace?: string
  readonly remove?: string
  readonly renew?: boolean
  readonly newKeys?: boolean
  readonly newPassword?: readonly string[]
  readonly applyPassword?: readonly string[]
  readonly newCa?: AuthorityStage
}

/** The machines whose directories have changed, and the lines that say what to do next. */
interface Outcome {
  readonly directory: ClusterDirectory
  readonly machines: readonly Machine[]
  readonly steps: readonly string[]
}

const voterCount = 3
const install = ['', 'To do that by hand, copy each folder to its machine, and run this in it:', '  sudo sh install.sh']
const start = [...install, 'Without systemd, run this instead:', `  ${startCommand}`]

/** Writes the files of a secured cluster, or changes its machines. Contacts no machine. */
export async function init(texts: readonly string[], options: InitOptions): Promise<void> {
  if (options.dir === '') throw new UsageError('--dir is empty: expected a folder')
  if (options.validFor < 3_600_000)
    throw new UsageError(`--valid-for ${options.validFor}ms: expected 1h or more, such as 730d`)
  if (options.newKeys && !options.renew) throw new UsageError('--new-keys needs --renew')
  if (options.newPassword || options.applyPassword || options.newCa) {
    if (texts.length > 0)
      throw new UsageError(
        `Passwords and the CA are those of all machines: expected no host, and got ${texts.join(', ')}`,
      )
    const steps = await (options.newCa ? newAuthority(options.newCa, options) : newPasswords(options))
    return await show(options, { machines: [], operatorFolder: join(options.dir, operatorDirectory) }, () =>
      stepsText(options, steps),
    )
  }
  const { directory, machines, steps } = await actionOf(options)(texts.map(parseHost), options)
  const rows = machines.map((each) => ({
    ...each,
    folder: directory.pathOf(each),
    expires: directory.expiryOf(each).toISOString(),
  }))
  await show(options, { machines: rows, operatorFolder: directory.operatorPath() }, () => {
    const directories = table(
      [
        { title: 'FOLDER', value: (row) => row.folder, isWhole: true },
        { title: 'MACHINE', value: (row) => row.host },
        { title: 'NODE', value: (row) => row.nodeId },
        { title: 'CERTIFICATE EXPIRES', value: (row) => row.expires.slice(0, 10) },
      ],
      rows,
    )
    return `${rows.length === 0 ? '' : `${directories}\n`}${stepsText(options, steps)}`
  })
}

function stepsText({ dir }: InitOptions, steps: readonly string[]): string {
  const deploy = dir === 'rookery-cluster' ? 'rookery deploy' : suggested`rookery deploy --dir ${dir}`
  return ['Run this to bring the machines up to date, over ssh:', `  ${deploy}`, ...steps, ''].join('\n')
}

async function newPasswords({ dir, newPassword, applyPassword = [] }: InitOptions): Promise<string[]> {
  const given = newPassword ?? applyPassword
  // The message does not quote the word, which may be a password.
  if (given.some((name) => !['all', ...passwordNames].includes(name)))
    throw new UsageError(`The option takes a name, and no password: expected ${passwordNames.join(', ')} or all`)
  const named = passwordNames.filter((name) => given.includes(name) || given.includes('all'))
  const names = await replacePasswords(dir, named, newPassword ? 'random' : 'plan')
  const planPath = join(dir, operatorDirectory, 'cluster.json')
  if (names.length === 0) return [`The files have the passwords of ${planPath} already.`]
  return [
    `That sets the new password for ${listText(names)}. The passwords are in ${planPath}.`,
    ...(names.includes('admin') ? ['Until then, other commands cannot log in with admin.properties.'] : []),
  ]
}

async function newAuthority(stage: AuthorityStage, { dir, validFor }: InitOptions): Promise<string[]> {
  await replaceAuthority(dir, stage, validFor)
  const path = join(dir, operatorDirectory, 'ca.pem')
  return {
    trust: [
      `Make every application trust ${path}, which has both CAs now. Then go on with --new-ca use.`,
      `Into a trust store of Java's, import ${join(dir, operatorDirectory, 'next-ca.pem')}: keytool reads only the first CA of a file.`,
    ],
    use: ['The nodes then have certificates of the new CA. Go on with --new-ca finish.'],
    finish: [`Then give the applications ${path} again, which no longer has the old CA.`],
  }[stage]
}

function actionOf(options: InitOptions): (hosts: readonly string[], options: InitOptions) => Promise<Outcome> {
  if (options.renew) return renew
  if (options.add) return add
  if (options.remove !== undefined) return remove
  return options.replace === undefined ? create : replace
}

async function create(hosts: readonly string[], { dir, port, httpPort, validFor }: InitOptions): Promise<Outcome> {
  if (hosts.length === 0)
    throw new UsageError('No hosts given: name the machines, as in `rookery init kafka-1 kafka-2 kafka-3`')
  if (hosts.length === 2 && hosts[0] !== hosts[1])
    throw new UsageError('Two machines cannot survive the loss of one: expected one host, or three or more')
  if (port > 65_534)
    throw new UsageError(`--port ${port}: expected at most 65534, since the controllers take the next port`)
  if (httpPort > 65_535 || [port, port + 1].includes(httpPort))
    throw new UsageError(`--http-port ${httpPort}: expected a port up to 65535, other than ${port} and ${port + 1}`)
  const machines = hosts.map((host, index) => ({ nodeId: index + 1, host, isVoter: index < voterCount }))
  const passwords = {
    admin: randomPassword(),
    node: randomPassword(),
    console: randomPassword(),
    metrics: randomPassword(),
  }
  const clusterId = createRealPlatform().random.uuid()
  const directory = await ClusterDirectory.create(
    dir,
    { format: planFormat, clusterId, port, httpPort, passwords, machines },
    validFor,
  )
  const steps = [
    ...start,
    ...adminSteps(directory, 'rookery doctor'),
    '',
    `Clients need port ${port}, and the nodes also ${port + 1}. The console and the metrics have port ${httpPort}.`,
    `Keep all of ${dir} secret, and back it up. The passwords are in ${directory.operatorPath('cluster.json')}.`,
  ]
  return { directory, machines, steps }
}

async function add(hosts: readonly string[], { dir, validFor }: InitOptions): Promise<Outcome> {
  if (hosts.length === 0) throw new UsageError('--add needs the hosts of the new machines')
  const directory = ClusterDirectory.open(dir, validFor)
  const firstId =
    Math.max(0, ...[...directory.plan.machines, ...(directory.plan.removed ?? [])].map(({ nodeId }) => nodeId)) + 1
  const machines = hosts.map((host, index) => ({ nodeId: firstId + index, host, isVoter: false }))
  await directory.add(machines)
  return { directory, machines, steps: [...start, ...adminSteps(directory, 'rookery rebalance --execute')] }
}

async function replace(hosts: readonly string[], options: InitOptions): Promise<Outcome> {
  if (hosts.length > 1) throw new UsageError(`--replace takes at most one new host, and got ${hosts.join(', ')}`)
  const directory = ClusterDirectory.open(options.dir, options.validFor)
  const old = directory.machineOf(parseHost(options.replace!))
  if (old.isVoter && voterAddresses(directory.plan).length === 1) {
    throw new UsageError(
      `${old.host} is the only controller, so a new machine would start an empty cluster. Move its data, or restore a backup`,
    )
  }
  const machine = await directory.replace(old, hosts[0] ?? old.host)
  // The quorum describes one address for each node id, which is still that of the old voter.
  const endpoint = addressText({ host: machine.host, port: directory.plan.port + 1 })
  const vote = old.isVoter ? [suggested`rookery quorum add-voter ${old.nodeId} --replace --endpoint ${endpoint}`] : []
  const steps = [
    `Before that, make sure that the old ${old.host} cannot come back.`,
    ...start,
    ...adminSteps(directory, ...vote, 'rookery cluster --check').with(0, 'After an install by hand, run this here:'),
  ]
  if (machine.host !== old.host) {
    const nodes = old.isVoter
      ? ", and after an install by hand also in the other machines' controller.quorum.bootstrap.servers"
      : ''
    steps.push(
      '',
      `Before you replace another machine, write ${machine.host} for ${old.host} in the clients' settings${nodes}.`,
    )
  }
  return { directory, machines: [machine], steps }
}

async function remove(hosts: readonly string[], options: InitOptions): Promise<Outcome> {
  if (hosts.length > 0) throw new UsageError(`--remove takes one host, and also got ${hosts.join(', ')}`)
  const directory = ClusterDirectory.open(options.dir, options.validFor)
  const machine = directory.machineOf(parseHost(options.remove!))
  if (machine.isVoter)
    throw new UsageError(
      `${machine.host} is a voter, which the quorum needs: use --replace to give its node to another machine`,
    )
  await directory.remove(machine)
  const drain = suggested`rookery brokers drain ${machine.nodeId} --execute`
  return {
    directory,
    machines: [],
    steps: ['Before that, move its replicas to the other brokers, if you have not:', `  ${drain}`],
  }
}

async function renew(hosts: readonly string[], { dir, validFor, newKeys }: InitOptions): Promise<Outcome> {
  const directory = ClusterDirectory.open(dir, validFor)
  const machines =
    hosts.length === 0 ? directory.plan.machines : [...new Set(hosts)].map((host) => directory.machineOf(host))
  await directory.renew(machines, newKeys ? 'new-keys' : 'same-keys')
  const steps = [
    ...install,
    "Without systemd, copy only node.pem over the running node's file.",
    'Each node logs "certificates reloaded", and needs no restart.',
  ]
  return { directory, machines, steps }
}

function adminSteps(directory: ClusterDirectory, ...commands: readonly string[]): string[] {
  const variable = suggested`export ROOKERY_COMMAND_CONFIG=${resolve(directory.operatorPath('admin.properties'))}`
  return ['Once all nodes run, run this here:', ...[variable, ...commands].map((command) => `  ${command}`)]
}
