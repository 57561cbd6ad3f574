/** The folder of `rookery init`: one folder for each machine, and the operator's. Every change checks first, and then writes. */
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { messageOf } from '../../base/index.ts'
import { createAuthority, issueCertificate, type KeyAndCertificate } from '../../platform/index.ts'
import { javaProperties } from '../client-files.ts'
import { UsageError } from '../exit.ts'
import { note } from '../output.ts'
import { claimPrivateFolder, createPrivateFiles, writePrivateFile } from '../private-files.ts'
import { readSettingsFile } from '../settings-files.ts'
import {
  type ClusterPlan,
  checkMachines,
  clientAddresses,
  folderOf,
  type Machine,
  operatorFolder,
  parsePlan,
  voterAddresses,
} from './cluster-plan.ts'
import { machineFiles, nodeProperties } from './machine-files.ts'

const authorityValidMs = 20 * 365 * 86_400_000

export class ClusterFolder {
  plan: ClusterPlan
  readonly #path: string
  readonly #authority: KeyAndCertificate
  /** Of the machines' certificates. */
  readonly #validMs: number

  static async create(path: string, plan: ClusterPlan, validMs: number): Promise<ClusterFolder> {
    checkMachines(plan.machines)
    await claimPrivateFolder(
      path,
      'Choose another with --dir. To change the cluster in it, use --add, --replace or --renew',
    )
    const authority = createAuthority(`Rookery CA ${plan.clusterId}`, authorityValidMs)
    const folder = new ClusterFolder(path, plan, authority, validMs)
    await createPrivateFiles(path, { '.gitignore': '*\n' })
    await createPrivateFiles(join(path, operatorFolder), {
      'ca.key': authority.key,
      'ca.pem': authority.certificate,
      'admin.properties': adminProperties(plan, authority),
    })
    for (const machine of plan.machines) await folder.#createMachine(machine)
    await folder.#savePlan()
    return folder
  }

  static open(path: string, validMs: number): ClusterFolder {
    const [planPath = '', keyPath = '', certificatePath = ''] = ['cluster.json', 'ca.key', 'ca.pem'].map((name) =>
      join(path, operatorFolder, name),
    )
    if (!existsSync(planPath)) throw new UsageError(`${planPath} does not exist: give the cluster's folder with --dir`)
    const plan = parsePlan(readSettingsFile(planPath), planPath)
    const authority = readPair(keyPath, certificatePath)
    const { validToDate } = new X509Certificate(authority.certificate)
    if (validToDate.getTime() <= Date.now())
      throw new UsageError(`${certificatePath} expired on ${validToDate.toISOString()}`)
    return new ClusterFolder(path, plan, authority, validMs)
  }

  private constructor(path: string, plan: ClusterPlan, authority: KeyAndCertificate, validMs: number) {
    this.#path = path
    this.plan = plan
    this.#authority = authority
    this.#validMs = validMs
  }

  pathOf({ host }: Machine, name = ''): string {
    return join(this.#path, folderOf(host), name)
  }

  operatorPath(name = ''): string {
    return join(this.#path, operatorFolder, name)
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

  /** Adds machines. One with the node id of another takes its place, and the other's folder stays. */
  async add(added: readonly Machine[]): Promise<void> {
    const before = this.plan
    const kept = before.machines.filter(({ nodeId }) => added.every((each) => each.nodeId !== nodeId))
    checkMachines([...kept, ...added])
    const taken = added.map((each) => this.pathOf(each)).find(existsSync)
    if (taken !== undefined) throw new UsageError(`${taken} is in use: move it away first`)
    this.plan = { ...before, machines: [...kept, ...added].sort((left, right) => left.nodeId - right.nodeId) }
    for (const machine of added) await this.#createMachine(machine)
    await this.#savePlan()
    for (const machine of kept) {
      const path = this.pathOf(machine, 'node.properties')
      const remark = 'Give the new machines the same changes'
      const voters =
        `${voterAddresses(before)}` === `${voterAddresses(this.plan)}`
          ? ''
          : `, and set controller.quorum.bootstrap.servers=${voterAddresses(this.plan)} in it`
      await updateUnlessEdited(path, (plan) => nodeProperties(plan, machine), [before, this.plan], remark + voters)
    }
    await updateUnlessEdited(
      this.operatorPath('admin.properties'),
      (plan) => adminProperties(plan, this.#authority),
      [before, this.plan],
      `Set bootstrap.servers=${clientAddresses(this.plan)} in it`,
    )
  }

  /** Issues new certificates. A machine whose folder was moved away gets all its files again, with a new key. */
  async renew(machines: readonly Machine[], keys: 'same-keys' | 'new-keys'): Promise<void> {
    const ownKeys = machines.map((machine) => this.#ownKeyOf(machine))
    for (const [index, machine] of machines.entries()) {
      if (!existsSync(this.pathOf(machine))) await this.#createMachine(machine)
      else
        await writePrivateFile(
          this.pathOf(machine, 'node.pem'),
          this.#issue(machine, keys === 'same-keys' ? ownKeys[index] : undefined),
        )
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

  #issue({ host }: Machine, oldKey?: string): string {
    const { key, certificate } = issueCertificate(this.#authority, host, this.#validMs, oldKey)
    return key + certificate
  }

  #createMachine(machine: Machine): Promise<void> {
    const certificates = { 'node.pem': this.#issue(machine), 'ca.pem': this.#authority.certificate }
    return createPrivateFiles(this.pathOf(machine), { ...machineFiles(this.plan, machine), ...certificates })
  }

  #savePlan(): Promise<void> {
    return writePrivateFile(this.operatorPath('cluster.json'), `${JSON.stringify(this.plan, undefined, 2)}\n`)
  }
}

function adminProperties(plan: ClusterPlan, { certificate: ca }: KeyAndCertificate): string {
  const login = { mechanism: 'SCRAM-SHA-512', username: 'admin', password: plan.passwords.admin }
  return javaProperties({ servers: clientAddresses(plan), tls: { ca }, ...login })
}

async function updateUnlessEdited(
  path: string,
  textOf: (plan: ClusterPlan) => string,
  [before, after]: readonly [ClusterPlan, ClusterPlan],
  remedy: string,
): Promise<void> {
  if (!existsSync(path)) return
  if (readSettingsFile(path).replaceAll('\r\n', '\n') !== textOf(before))
    note(`${path} was edited, and stays as it is. ${remedy}`)
  else if (textOf(after) !== textOf(before)) await writePrivateFile(path, textOf(after))
}

function readPair(keyPath: string, certificatePath: string): KeyAndCertificate {
  const [keyText, certificateText] = [readSettingsFile(keyPath), readSettingsFile(certificatePath)]
  try {
    const [key, certificate] = [createPrivateKey(keyText), new X509Certificate(certificateText)]
    if (key.asymmetricKeyType !== 'rsa' || !certificate.checkPrivateKey(key)) throw new Error('it is another key')
    return { key: key.export({ type: 'pkcs8', format: 'pem' }).toString(), certificate: certificate.toString() }
  } catch (error) {
    throw new UsageError(
      `${keyPath}: expected the unencrypted RSA key of the certificate in ${certificatePath} (${messageOf(error)})`,
    )
  }
}
