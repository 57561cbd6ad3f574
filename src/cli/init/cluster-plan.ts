/** The facts from which `rookery init` makes all files. They are stored as `operator/cluster.json`. */
import { isIP } from 'node:net'
import { addressText, ipAddressOf, isEveryAddress, isLoopback, isUuid, messageOf } from '../../foundation/base/index.ts'
import { UsageError } from '../exit.ts'

export const planFormat = 1
export const operatorDirectory = 'operator'
export const sharedSettingsFile = 'cluster.properties'

export const passwordNames = ['admin', 'node', 'console', 'metrics'] as const
export type PasswordName = (typeof passwordNames)[number]

export interface ClusterPlan {
  readonly format: typeof planFormat
  readonly clusterId: string
  /** For clients. Controllers have the next port. */
  readonly port: number
  readonly httpPort: number
  readonly passwords: Readonly<Record<PasswordName, string>>
  /** The newest first. A deploy logs in with one of them to set the present one. */
  readonly formerAdminPasswords?: readonly string[]
  readonly machines: readonly Machine[]
  /** The brokers that `rookery deploy` may take out of the cluster. It leaves alone a node that is merely unknown. */
  readonly removed?: readonly RemovedMachine[]
}

export type RemovedMachine = Pick<Machine, 'nodeId' | 'host'>

export interface Machine {
  readonly nodeId: number
  readonly host: string
  readonly isVoter: boolean
  /** The value of `node.generation`. */
  readonly generation?: number
}

export function clientAddresses({ machines, port }: ClusterPlan): string[] {
  return machines.map(({ host }) => addressText({ host, port }))
}

export function voterAddresses({ machines, port }: ClusterPlan): string[] {
  return machines.flatMap(({ host, isVoter }) => (isVoter ? addressText({ host, port: port + 1 }) : []))
}

/** Windows and scp take no colon in a path. */
export function directoryOf(host: string): string {
  return host.replaceAll(':', '_')
}

const hostName = /^(?=.{1,253}$)(?:[a-z\d](?:[a-z\d-]{0,61}[a-z\d])?(?:\.(?!$)|$))+$/
/** Resolvers read a name with such a last label as an address. */
const numericEnd = /(?:^|\.)(?:\d+|0x[\da-f]*)$/

/** A host in its one usual spelling. Throws `UsageError`. */
export function parseHost(text: string): string {
  const refuse = (reason: string) => new UsageError(`Host ${JSON.stringify(text)}: ${reason}`)
  const plain = text
    .trim()
    .toLowerCase()
    .replace(/^\[(.*)\]$/, '$1')
    // A full name may end with a dot, but a name in a certificate may not.
    .replace(/(?<=[a-z\d])\.$/, '')
  const isAddress = isIP(plain) !== 0 && !plain.includes('%')
  if (!isAddress && (!hostName.test(plain) || numericEnd.test(plain))) {
    throw refuse(
      'expected an IP address, or a name of letters, digits, hyphens and dots. Put blanks between hosts, and give a port with --port',
    )
  }
  const host = isIP(plain) === 6 ? new URL(`tcp://[${plain}]`).hostname.slice(1, -1) : plain
  if (isEveryAddress(host)) throw refuse('expected the address at which clients reach one machine')
  if (host === operatorDirectory)
    throw refuse("that is the name of the operator's folder. Use the machine's full name or its address")
  return host
}

/** Throws `UsageError` unless the machines can form one cluster. */
export function checkMachines(machines: readonly Machine[]): void {
  const hosts = machines.map(({ host }) => host)
  const keys = hosts.map((host) => ipAddressOf(host === 'localhost' ? '127.0.0.1' : host) ?? host)
  const repeated = hosts.find((_, index) => keys.indexOf(keys[index]!) < index)
  if (repeated !== undefined)
    throw new UsageError(`Host ${repeated} would be in the cluster twice: each node needs a machine of its own`)
  const local = hosts.find(isLoopback)
  if (local !== undefined && !hosts.every(isLoopback))
    throw new UsageError(`Host ${local}: the other machines cannot reach a loopback address`)
}

/** Throws `UsageError`, which quotes no password. */
export function parsePlan(text: string, path: string): ClusterPlan {
  const plan = parseJson(text, path) as ClusterPlan | null
  const check = (isValid: boolean, key: string, expected: string) => {
    if (!isValid)
      throw new UsageError(`${path}: ${key} must be ${expected}. Correct the file, or restore it from a copy`)
  }
  if (plan !== null && plan.format > planFormat)
    throw new UsageError(
      `${path} has format ${plan.format}, and this release reads format ${planFormat}: use a newer Rookery`,
    )
  check(plan?.format === planFormat, 'format', `${planFormat}`)
  const { clusterId, port, httpPort, passwords, machines, removed = [] } = plan!
  check(isUuid(`${clusterId}`), 'clusterId', 'an id of 22 characters')
  for (const [key, value] of Object.entries({ port, httpPort })) check(Number.isInteger(value), key, 'a whole number')
  for (const name of passwordNames)
    check(
      /^[^\s"\\]+$/.test(passwords?.[name] ?? ''),
      `passwords.${name}`,
      'text without blanks, quotes or backslashes',
    )
  check(Array.isArray(plan!.formerAdminPasswords ?? []), 'formerAdminPasswords', 'a list')
  for (const [key, list] of Object.entries({ machines, removed })) {
    check(Array.isArray(list), key, 'a list')
    list.forEach((machine: RemovedMachine | null, index) => {
      check(Number.isInteger(machine?.nodeId), `${key}[${index}].nodeId`, 'a whole number')
      check(typeof machine!.host === 'string', `${key}[${index}].host`, 'a host name or an IP address')
      check(parseHost(machine!.host) === machine!.host, `${key}[${index}].host`, `spelled ${parseHost(machine!.host)}`)
    })
  }
  return plan!
}

/** Ignores a comma too many, which remains when somebody deletes the last entry of a list. */
function parseJson(text: string, path: string): unknown {
  const stringOrSpareComma = /"(?:[^"\\]|\\.)*"|,(?=\s*[,\]}])/g
  try {
    return JSON.parse(text.replace(stringOrSpareComma, (match) => (match === ',' ? ' ' : match)))
  } catch (error) {
    // The rest of the parser's message may quote a password.
    const location = /line \d+ column \d+/.exec(messageOf(error))?.[0]
    throw new UsageError(
      `${path} is not valid JSON${location ? ` at ${location}` : ''}. Correct the file, or restore it from a copy`,
    )
  }
}
