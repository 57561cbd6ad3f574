/** Reads the wanted state from the directory of `rookery init`. */
import { existsSync, readFileSync } from 'node:fs'
import { basename, join, resolve } from 'node:path'
import { suggested } from '../../foundation/base/index.ts'
import { UsageError } from '../exit.ts'
import { directoryOf, type Machine, operatorDirectory, parsePlan, sharedSettingsFile } from '../init/cluster-plan.ts'
import { nodeProperties } from '../init/machine-files.ts'
import { adminPasswordIn, unappliedPasswords } from '../init/passwords.ts'
import { readSettingsFile } from '../local-files/settings-files.ts'
import { historyWarnings, readHistory } from './directory-history.ts'
import type { Admin, Wanted, WantedMachine } from './model.ts'
import { advertisedAddressOf, mergedSettings, settingsOf } from './node-settings.ts'

type FromDirectory = Pick<
  Wanted,
  'clusterId' | 'machines' | 'removed' | 'lacksSharedSettings' | 'history' | 'changedAdmin'
>

/** Throws `UsageError` and `ConfigError`. */
export function readWanted(
  directory: string,
): FromDirectory & { readonly admin: Admin; readonly warnings: readonly string[] } {
  const planPath = join(directory, operatorDirectory, 'cluster.json')
  if (!existsSync(planPath))
    throw new UsageError(`${planPath} does not exist: run rookery init first, or give the cluster's folder with --dir`)
  const plan = parsePlan(readSettingsFile(planPath), planPath)
  const sharedPath = join(directory, sharedSettingsFile)
  const shared = existsSync(sharedPath) ? readSettingsFile(sharedPath) : ''
  const machines = plan.machines.map((machine) => {
    const path = join(directory, directoryOf(machine.host))
    if (!existsSync(path))
      throw new UsageError(`${path} is missing: put it back, or make it again with rookery init --renew`)
    return machineIn(path, machine, shared, [nodeProperties(plan, machine)])
  })
  // Release 0.9 may have given the id of a removed machine to a new one.
  const removed = (plan.removed ?? []).filter(({ nodeId }) => machines.every((each) => each.nodeId !== nodeId))
  const formerPasswords = plan.formerAdminPasswords ?? []
  const admin = { ...readAdmin(join(directory, operatorDirectory, 'admin.properties')), formerPasswords }
  const password = adminPasswordIn(admin.settings)
  const warnings = unappliedPasswords(
    plan,
    machines.map(({ scriptSettings: [own = ''] }) => own),
    admin.settings,
  ).map(
    (name) =>
      `passwords.${name} in ${planPath} is not deployed, because the folder's other files have another. \`${suggested`rookery init --apply-password ${name}`}\` writes it into them. If theirs is the newer one, copy it to cluster.json`,
  )
  const history = readHistory(directory)
  return {
    clusterId: plan.clusterId,
    machines,
    removed,
    admin,
    warnings: [...warnings, ...historyWarnings(history)],
    lacksSharedSettings: !existsSync(sharedPath),
    history,
    changedAdmin: password !== undefined && formerPasswords.length > 0 ? { name: 'admin', password } : undefined,
  }
}

function readAdmin(path: string): Omit<Admin, 'formerPasswords'> {
  const admin = readSettingsFile(path)
  const settings = settingsOf(admin)
  if (settings.get('config.providers'))
    throw new UsageError(`${path} has config.providers, but it is used on the machines: write the values into the file`)
  const store = (key: string) => {
    const location = settings.get(key)
    if (location && !existsSync(location)) throw new UsageError(`${path}: ${key}=${location}: there is no such file`)
    return location ? readFileSync(location, 'base64') : ''
  }
  return { settings: admin, truststore: store('ssl.truststore.location'), keystore: store('ssl.keystore.location') }
}

/** One machine's directory, as it is copied to that machine. Throws `UsageError` and `ConfigError`. */
export function readMachineDirectory(directory: string, sharedPath: string | undefined): FromDirectory {
  const path = join(directory, 'node.properties')
  const settings = settingsOf(readSettingsFile(path))
  const [clusterId, nodeId] = [settings.get('cluster.id'), Number(settings.get('node.id'))]
  const host = advertisedAddressOf(settings)?.replace(/^\[?(.*?)\]?:\d+$/, '$1')
  if (clusterId === undefined || !Number.isInteger(nodeId) || !host)
    throw new UsageError(`${path}: expected cluster.id, node.id and advertised.listeners, as rookery init writes them`)
  const machine = { nodeId, host, isVoter: settings.get('process.roles')?.includes('controller') === true }
  const shared = sharedPath === undefined ? '' : readSettingsFile(sharedPath)
  return {
    clusterId,
    machines: [machineIn(directory, machine, shared, [], sharedPath)],
    removed: [],
    lacksSharedSettings: sharedPath === undefined,
  }
}

function machineIn(
  directory: string,
  machine: Machine,
  shared: string,
  generated: readonly string[],
  sharedName?: string,
): WantedMachine {
  const read = (name: string) => readSettingsFile(join(directory, name))
  const own = read('node.properties')
  return {
    ...machine,
    ...mergedSettings(own, shared, `${basename(resolve(directory))}/node.properties`, sharedName),
    scriptSettings: [own, ...generated],
    users: read('users.txt'),
    authorities: read('ca.pem'),
    keyAndCertificate: read('node.pem'),
  }
}
