/** The directory of `rookery init`: one directory for each machine, and the operator's. Every change checks first, and then writes. */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { messageOf } from '../../foundation/base/index.ts'
import {
  certificateProblem,
  createAuthority,
  issueCertificate,
  type KeyAndCertificate,
} from '../../foundation/platform/index.ts'
import { javaProperties } from '../connection/client-files.ts'
import { UsageError } from '../exit.ts'
import { claimPrivateDirectory, createPrivateFiles, writeDirectoryFile } from '../local-files/private-files.ts'
import { readSettingsFile } from '../local-files/settings-files.ts'
import { note } from '../terminal/output.ts'
import {
  type ClusterPlan,
  checkMachines,
  clientAddresses,
  directoryOf,
  type Machine,
  operatorDirectory,
  parsePlan,
  sharedSettingsFile,
  voterAddresses,
} from './cluster-plan.ts'
import { generationKey, machineFiles, nodeProperties, sharedSettings, splitNodeProperties } from './machine-files.ts'
import { nodePasswordIn, withPassword } from './passwords.ts'
import { entriesOf, linesOf, settingIn, withSetting } from './properties-text.ts'

export const authorityValidMs = 20 * 365 * 86_400_000

export class ClusterDirectory {
  plan: ClusterPlan
  readonly #path: string
  /** The CA's own certificate comes first. Its issuers may follow, and the other CA during a change of the CA. */
  readonly #authority: KeyAndCertificate
  /** Of the machines' certificates. */
  readonly #validMs: number

  static async create(path: string, plan: ClusterPlan, validMs: number): Promise<ClusterDirectory> {
    checkMachines(plan.machines)
    await claimPrivateDirectory(
      path,
      'Choose another with --dir. To change the cluster in it, use --add, --replace, --remove or --renew',
    )
    const authority = createAuthority(`Rookery CA ${plan.clusterId}`, authorityValidMs)
    const directory = new ClusterDirectory(path, plan, authority, validMs)
    await createPrivateFiles(path, { '.gitignore': '*\n', [sharedSettingsFile]: sharedSettings })
    await createPrivateFiles(join(path, operatorDirectory), {
      'ca.key': authority.key,
      'ca.pem': authority.certificate,
      'admin.properties': adminProperties(plan, authority),
    })
    for (const machine of plan.machines) await directory.#createMachine(machine, await directory.#issue(machine))
    await directory.#savePlan()
    return directory
  }

  static open(path: string, validMs: number): ClusterDirectory {
    const [keyPath, certificatePath] = [
      join(path, operatorDirectory, 'ca.key'),
      join(path, operatorDirectory, 'ca.pem'),
    ]
    const plan = readPlan(path)
    const authority = readPair(keyPath, certificatePath)
    const { validToDate } = new X509Certificate(authority.certificate)
    if (validToDate.getTime() <= Date.now())
      throw new UsageError(`${certificatePath} expired on ${validToDate.toISOString()}`)
    warnOfOtherAuthority(join(path, operatorDirectory, 'admin.properties'), authority, certificatePath)
    return new ClusterDirectory(path, plan, authority, validMs)
  }

  private constructor(path: string, plan: ClusterPlan, authority: KeyAndCertificate, validMs: number) {
    this.#path = path
    this.plan = plan
    this.#authority = authority
    this.#validMs = validMs
  }

  pathOf({ host }: Machine, name = ''): string {
    return join(this.#path, directoryOf(host), name)
  }

  operatorPath(name = ''): string {
    return join(this.#path, operatorDirectory, name)
  }

  machineOf(host: string): Machine {
    const { machines } = this.plan
    const machine = machines.find((each) => each.host === host)
    if (machine !== undefined) return machine
    throw new UsageError(
      `Host ${host} is not in this cluster: expected ${machines.map((each) => each.host).join(', ')}`,
    )
  }

  expiryOf(machine: Machine): Date {
    return new X509Certificate(readSettingsFile(this.pathOf(machine, 'node.pem'))).validToDate
  }

  /** Adds machines. One with the node id of another takes its place, and the other's directory stays. */
  async add(added: readonly Machine[]): Promise<void> {
    const before = this.plan
    const kept = before.machines.filter(({ nodeId }) => added.every((each) => each.nodeId !== nodeId))
    checkMachines([...kept, ...added])
    const taken = added.map((each) => this.pathOf(each)).find(existsSync)
    if (taken !== undefined) throw new UsageError(`${taken} is in use: move it away first`)
    const pems = await Promise.all(added.map((machine) => this.#issue(machine)))
    this.plan = { ...before, machines: [...kept, ...added].sort((left, right) => left.nodeId - right.nodeId) }
    for (const [index, machine] of added.entries()) {
      const replaced = before.machines.find(({ nodeId }) => nodeId === machine.nodeId)
      await this.#createMachine(machine, pems[index]!, replaced && this.#addedSettingsOf(before, replaced))
    }
    await this.#savePlan()
    for (const machine of kept) {
      const path = this.pathOf(machine, 'node.properties')
      await updateAddresses(
        path,
        'controller.quorum.bootstrap.servers',
        voterAddresses(before),
        voterAddresses(this.plan),
      )
      if (this.#isEdited(machine)) note(`${path} was edited. Give the new machines the same changes, if they need them`)
    }
    await this.#updateAdmin(before)
  }

  /** Marks a broker for removal. Its directory stays. */
  async remove({ nodeId, host }: Machine): Promise<void> {
    const before = this.plan
    const machines = before.machines.filter((each) => each.nodeId !== nodeId)
    this.plan = { ...before, machines, removed: [...(before.removed ?? []), { nodeId, host }] }
    await this.#savePlan()
    await this.#updateAdmin(before)
  }

  #updateAdmin(before: ClusterPlan): Promise<void> {
    const path = this.operatorPath('admin.properties')
    return updateAddresses(path, 'bootstrap.servers', clientAddresses(before), clientAddresses(this.plan))
  }

  #settingsOf(machine: Machine): string {
    const path = this.pathOf(machine, 'node.properties')
    return existsSync(path) ? readSettingsFile(path) : ''
  }

  /** Keeps the comments at the end. Leaves out generated lines that were only moved, since they may name the old host. */
  #addedSettingsOf(plan: ClusterPlan, machine: Machine): string {
    const [text, original] = [this.#settingsOf(machine), nodeProperties(plan, machine)]
    const { generatedEnd, added } = splitNodeProperties(text)
    const isKept = (index: number) => {
      const entry = added.find(({ start, end }) => start <= index && index < end)
      if (entry === undefined) return index >= generatedEnd
      const { key, value } = entry
      return key !== generationKey && !(value.includes(machine.host) && value === settingIn(original, key))
    }
    const edited = entriesOf(text).filter(
      ({ key, value, start }) => !isKept(start) && key !== generationKey && value !== settingIn(original, key),
    )
    if (edited.length > 0)
      note(
        `${this.pathOf(machine, 'node.properties')} has other values for ${edited.map(({ key }) => key).join(', ')}. Give them to the new machine, if it needs them`,
      )
    return linesOf(text)
      .filter((_, index) => isKept(index))
      .join('')
  }

  /** A file of an earlier release lacks some lines, which is no edit. */
  #isEdited(machine: Machine): boolean {
    const generated = nodeProperties(this.plan, machine)
    return entriesOf(this.#settingsOf(machine)).some(({ key, value }) => value !== settingIn(generated, key))
  }

  /** Gives a node to a new machine, which may have the same name. With the next generation, the cluster refuses the old one. */
  async replace(old: Machine, host: string): Promise<Machine> {
    const generation = Math.max(old.generation ?? 0, Number(settingIn(this.#settingsOf(old), generationKey)) || 0) + 1
    const machine = { ...old, host, generation }
    if (host !== old.host) await this.add([machine])
    else {
      await this.renew([machine], 'new-keys')
      await writeDirectoryFile(
        this.pathOf(machine, 'node.properties'),
        withSetting(this.#settingsOf(machine), generationKey, `${generation}`),
      )
      this.plan = { ...this.plan, machines: this.plan.machines.map((each) => (each === old ? machine : each)) }
      await this.#savePlan()
    }
    return machine
  }

  /** Issues new certificates. A machine whose directory was moved away gets all its files again, with a new key. */
  async renew(machines: readonly Machine[], keys: 'same-keys' | 'new-keys'): Promise<void> {
    const ownKeys = machines.map((machine) => this.#ownKeyOf(machine))
    const pems = await Promise.all(
      machines.map((machine, index) => this.#issue(machine, keys === 'same-keys' ? ownKeys[index] : undefined)),
    )
    for (const [index, machine] of machines.entries()) {
      if (existsSync(this.pathOf(machine))) await writeDirectoryFile(this.pathOf(machine, 'node.pem'), pems[index]!)
      else await this.#createMachine(machine, pems[index]!)
    }
  }

  /** Throws `UsageError` if somebody else has made the machine's certificate. Undefined if it has none. */
  #ownKeyOf(machine: Machine): string | undefined {
    const path = this.pathOf(machine, 'node.pem')
    if (!existsSync(path)) return undefined
    const { key, certificate } = readPair(path, path)
    const parsed = new X509Certificate(certificate)
    const hasOneName = parsed.subjectAltName?.includes(',') === false
    if (hasOneName && parsed.verify(new X509Certificate(this.#authority.certificate).publicKey)) return key
    throw new UsageError(
      `${path} has another CA or more names than this command gives it. To replace it, move it away first`,
    )
  }

  /** The text of a `node.pem`. Throws `UsageError` unless the operator and all machines would accept it. */
  async #issue({ host }: Machine, oldKey?: string): Promise<string> {
    const pem = nodePemOf(this.#authority, host, this.#validMs, oldKey)
    const ownPath = this.operatorPath('ca.pem')
    const paths = [ownPath, ...this.plan.machines.map((each) => this.pathOf(each, 'ca.pem')).filter(existsSync)]
    for (const [trusted, [path]] of Map.groupBy(paths, readSettingsFile)) {
      const problem = await certificateProblem(pem, trusted)
      if (problem === undefined) continue
      const remedy =
        path === ownPath
          ? 'Expected a CA that may issue certificates for this host, followed by its issuers up to the root'
          : `Append ${ownPath} to that file, here and on the machine`
      throw new UsageError(`A certificate for ${host} would not verify with ${path}: ${problem}. ${remedy}`)
    }
    return pem
  }

  #createMachine(machine: Machine, nodePem: string, addedSettings = ''): Promise<void> {
    // The other nodes accept the password of their own files, which the operator may have changed by hand.
    const [password] = this.plan.machines.flatMap((each) => nodePasswordIn(this.#settingsOf(each)) ?? [])
    const generated = nodeProperties(this.plan, machine)
    const settings = {
      'node.properties': ((password && withPassword(generated, 'node', password)) || generated) + addedSettings,
    }
    const certificates = { 'node.pem': nodePem, 'ca.pem': this.#authority.certificate }
    return createPrivateFiles(this.pathOf(machine), {
      ...machineFiles(this.plan, machine),
      ...settings,
      ...certificates,
    })
  }

  #savePlan(): Promise<void> {
    return writePlan(this.#path, this.plan)
  }
}

/** Throws `UsageError`. */
export function readPlan(directory: string): ClusterPlan {
  const path = join(directory, operatorDirectory, 'cluster.json')
  if (!existsSync(path)) throw new UsageError(`${path} does not exist: give the cluster's folder with --dir`)
  return parsePlan(readSettingsFile(path), path)
}

export function writePlan(directory: string, plan: ClusterPlan): Promise<void> {
  return writeDirectoryFile(
    join(directory, operatorDirectory, 'cluster.json'),
    `${JSON.stringify(plan, undefined, 2)}\n`,
  )
}

/** A key and its certificate, followed by the intermediate CAs. Without `oldKey`, the key is new. */
export function nodePemOf(authority: KeyAndCertificate, host: string, validMs: number, oldKey?: string): string {
  const { key, certificate } = issueCertificate(authority, host, validMs, oldKey)
  const intermediates = certificatesIn(authority.certificate).filter((each) => each.issuer !== each.subject)
  const chain = new Set([new X509Certificate(certificate)])
  for (const link of chain) for (const each of intermediates) if (link.issuer === each.subject) chain.add(each)
  return key + [...chain].join('')
}

function adminProperties(plan: ClusterPlan, { certificate: ca }: KeyAndCertificate): string {
  const login = { mechanism: 'SCRAM-SHA-512', username: 'admin', password: plan.passwords.admin }
  return javaProperties({ servers: clientAddresses(plan), tls: { ca }, ...login })
}

/** Changes one line of a file, unless the operator has edited that line. */
async function updateAddresses(
  path: string,
  key: string,
  before: readonly string[],
  after: readonly string[],
): Promise<void> {
  if (!existsSync(path) || `${before}` === `${after}`) return
  const text = readSettingsFile(path)
  if (settingIn(text, key)?.replace(/\s/g, '') === `${before}`)
    await writeDirectoryFile(path, withSetting(text, key, `${after}`))
  else note(`${path} was edited, and stays as it is. Set ${key}=${after} in it`)
}

/** `admin.properties` holds a copy of the CA, which is outdated when the operator has put in another. */
function warnOfOtherAuthority(path: string, { certificate }: KeyAndCertificate, certificatePath: string): void {
  const text = existsSync(path) ? readSettingsFile(path) : ''
  const isTrusted = (each: X509Certificate) => text.includes(each.toString().split('\n')[1]!)
  if (!text.includes('ssl.truststore.certificates') || certificatesIn(certificate).some(isTrusted)) return
  note(
    `Warning: ${path} trusts another CA. Replace its ssl.truststore.certificates with ssl.truststore.location=${resolve(certificatePath)}`,
  )
}

export function certificatesIn(text: string): X509Certificate[] {
  const pems = text.match(/-----BEGIN CERTIFICATE-----.*?-----END CERTIFICATE-----/gs) ?? []
  return pems.map((pem) => new X509Certificate(pem))
}

/** The key's own certificate comes first in the result. */
export function readPair(keyPath: string, certificatePath: string): KeyAndCertificate {
  const [keyText, certificateText] = [readSettingsFile(keyPath), readSettingsFile(certificatePath)]
  try {
    const [key, all] = [createPrivateKey(keyText), certificatesIn(certificateText)]
    const own = all.find((each) => each.checkPrivateKey(key))
    if (key.asymmetricKeyType !== 'rsa') throw new Error(`its type is ${key.asymmetricKeyType}`)
    if (own === undefined) throw new Error('it is another key')
    const certificate = [own, ...all.filter((each) => each !== own)].join('')
    return { key: key.export({ type: 'pkcs8', format: 'pem' }).toString(), certificate }
  } catch (error) {
    throw new UsageError(
      `${keyPath}: expected the unencrypted RSA key of the certificate in ${certificatePath} (${messageOf(error)})`,
    )
  }
}
