/**
 * Replaces the passwords and the CA in the directory of `rookery init`. It needs no key of the present CA, which may be lost or
 * expired. Each function checks first, and can be repeated after an interruption.
 */
import type { X509Certificate } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { certificateProblem, createAuthority, type KeyAndCertificate } from '../../foundation/platform/index.ts'
import { UsageError } from '../exit.ts'
import { randomPassword, removePrivateFile, writeDirectoryFile } from '../local-files/private-files.ts'
import { readSettingsFile } from '../local-files/settings-files.ts'
import { note } from '../terminal/output.ts'
import { authorityValidMs, certificatesIn, nodePemOf, readPair, readPlan, writePlan } from './cluster-directory.ts'
import { directoryOf, operatorDirectory, type PasswordName, sharedSettingsFile } from './cluster-plan.ts'
import { adminPasswordIn, passwordKeys, unappliedPasswords, withPassword } from './passwords.ts'
import { settingIn, withSetting } from './properties-text.ts'

function pathsIn(directory: string) {
  const plan = readPlan(directory)
  return {
    plan,
    operator: (name: string) => join(directory, operatorDirectory, name),
    machines: (name: string) => plan.machines.map(({ host }) => join(directory, directoryOf(host), name)),
  }
}

/** Writes the named passwords into all files: new ones, or those of cluster.json. Returns the changed ones. */
export async function replacePasswords(
  directory: string,
  named: readonly PasswordName[],
  source: 'random' | 'plan',
): Promise<readonly PasswordName[]> {
  const rotated = source === 'random' ? named : undefined
  const { plan, operator, machines } = pathsIn(directory)
  const [adminPath, nodePaths, sharedPath] = [
    operator('admin.properties'),
    machines('node.properties'),
    join(directory, sharedSettingsFile),
  ]
  const names =
    rotated ??
    unappliedPasswords(plan, nodePaths.map(readSettingsFile), readSettingsFile(adminPath)).filter((name) =>
      named.includes(name),
    )
  const passwords = {
    ...plan.passwords,
    ...Object.fromEntries((rotated ?? []).map((name) => [name, randomPassword()])),
  }
  const changed = new Map<string, string>()
  const textOf = (path: string) => changed.get(path) ?? readSettingsFile(path)
  for (const name of names) {
    const keys = passwordKeys[name]
    const isShared = existsSync(sharedPath) && keys.some((key) => settingIn(textOf(sharedPath), key) !== undefined)
    for (const path of name === 'admin' ? [adminPath] : [...nodePaths, ...(isShared ? [sharedPath] : [])]) {
      const text = withPassword(textOf(path), name, passwords[name])
      if (text === undefined)
        throw new UsageError(
          `${path}: expected the ${name} password in ${keys.join(' and ')}. Change that password by hand, and name only the others. Nothing was changed`,
        )
      changed.set(path, text)
    }
    for (const path of name === 'admin' || name === 'node' ? machines('users.txt') : [])
      changed.set(
        path,
        textOf(path).replace(new RegExp(`^[ \\t]*${name}[ \\t]*=.*`, 'm'), () => `${name}=${passwords[name]}`),
      )
  }
  const former = names.includes('admin') && {
    formerAdminPasswords: [adminPasswordIn(readSettingsFile(adminPath))!, ...(plan.formerAdminPasswords ?? [])],
  }
  // The plan comes first, so that the password which the cluster still has is never lost.
  await writePlan(directory, { ...plan, passwords, ...former })
  for (const [path, text] of changed) await writeDirectoryFile(path, text)
  return names
}

export type AuthorityStage = 'trust' | 'use' | 'finish'

/** The new CA is in next-ca.key and next-ca.pem from the first stage to the last. Meanwhile every ca.pem has both CAs. */
export async function replaceAuthority(directory: string, stage: AuthorityStage, validMs: number): Promise<void> {
  const { plan, operator, machines } = pathsIn(directory)
  const [keyPath, certificatePath] = [operator('next-ca.key'), operator('next-ca.pem')]
  const oldPath = operator('old-ca.pem')
  const isBegun = existsSync(keyPath) || existsSync(certificatePath)
  if (!isBegun && stage !== 'trust') throw new UsageError('No change of the CA is under way: begin with --new-ca trust')
  const next = isBegun
    ? readPair(keyPath, certificatePath)
    : createAuthority(`Rookery CA ${plan.clusterId} ${new Date().toISOString()}`, authorityValidMs)
  const added = certificatesIn(next.certificate)
  if (stage === 'finish') {
    for (const path of machines('node.pem')) {
      if (certificatesIn(readSettingsFile(path))[0]?.verify(added[0]!.publicKey) !== true)
        throw new UsageError(`${path} is not from the new CA: run --new-ca use first`)
    }
    const old = without(certificatesIn(readSettingsFile(oldPath)), added)
    await changeTrust(directory, (trusted) => without(trusted, old))
    for (const path of [keyPath, certificatePath, oldPath]) await removePrivateFile(path)
    return
  }
  const pems = await Promise.all(plan.machines.map(({ host }) => checkedPemOf(next, host, validMs, certificatePath)))
  if (stage === 'trust') {
    if (!isBegun)
      await Promise.all([writeDirectoryFile(keyPath, next.key), writeDirectoryFile(certificatePath, next.certificate)])
    return await changeTrust(directory, (trusted) => [...trusted, ...without(added, trusted)])
  }
  const untrusting = [operator('ca.pem'), ...machines('ca.pem')].find(
    (path) => without(added, certificatesIn(readSettingsFile(path))).length > 0,
  )
  if (untrusting !== undefined) throw new UsageError(`${untrusting} lacks the new CA: run --new-ca trust first`)
  const wider = machines('node.pem').find(
    (path) => existsSync(path) && certificatesIn(readSettingsFile(path))[0]?.subjectAltName?.includes(','),
  )
  if (wider !== undefined)
    throw new UsageError(`${wider} has more names than this command gives it. To replace it, move it away first`)
  if (!existsSync(oldPath)) {
    const read = (paths: string[]) => paths.filter(existsSync).flatMap((path) => certificatesIn(readSettingsFile(path)))
    const [own, trusted] = [read(machines('node.pem')), read([operator('ca.pem'), ...machines('ca.pem')])]
    // Only the issuers of the nodes' certificates leave. Another CA may be that of client certificates.
    const issuers = trusted.filter(({ publicKey }) => own.some((each) => each.verify(publicKey)))
    await writeDirectoryFile(
      oldPath,
      [...new Set((own.length === 0 ? trusted.slice(0, 1) : issuers).map(String))].join(''),
    )
  }
  await writeDirectoryFile(operator('ca.key'), next.key)
  for (const [index, path] of machines('node.pem').entries()) await writeDirectoryFile(path, pems[index]!)
}

async function checkedPemOf(
  authority: KeyAndCertificate,
  host: string,
  validMs: number,
  path: string,
): Promise<string> {
  const pem = nodePemOf(authority, host, validMs)
  const problem = await certificateProblem(pem, authority.certificate)
  if (problem === undefined) return pem
  throw new UsageError(
    `A certificate for ${host} would not verify with ${path}: ${problem}. Expected a CA that may issue certificates for this host, followed by its issuers up to the root`,
  )
}

/** Changes every list of trusted CAs. */
async function changeTrust(
  directory: string,
  change: (trusted: X509Certificate[]) => X509Certificate[],
): Promise<void> {
  const { operator, machines } = pathsIn(directory)
  const changed = (text: string) => change(certificatesIn(text)).join('')
  const files = [...machines('ca.pem'), operator('ca.pem')].map((path) => ({
    path,
    text: changed(readSettingsFile(path)),
  }))
  const [path, key] = [operator('admin.properties'), 'ssl.truststore.certificates']
  const admin = readSettingsFile(path)
  const [inline, location = ''] = [settingIn(admin, key), settingIn(admin, 'ssl.truststore.location')]
  if (inline !== undefined) files.unshift({ path, text: withSetting(admin, key, changed(inline).trim()) })
  else if (files.every((file) => resolve(file.path) !== resolve(location)))
    note(`Warning: ${path} has a trust store of its own. Give that store the certificates of ${operator('ca.pem')}`)
  for (const { path, text } of files) await writeDirectoryFile(path, text)
}

function without(certificates: readonly X509Certificate[], others: readonly X509Certificate[]): X509Certificate[] {
  return certificates.filter(({ raw }) => !others.some((other) => other.raw.equals(raw)))
}
