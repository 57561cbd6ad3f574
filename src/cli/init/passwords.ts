/** Where the passwords are in the files of `rookery init`. */
import { parseJaasConfig } from '../../foundation/config/index.ts'
import { type ClusterPlan, type PasswordName, passwordNames } from './cluster-plan.ts'
import { settingIn, withSetting } from './properties-text.ts'

/** A node's login at brokers, and at controllers. */
export const nodeLoginKeys = [
  'listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config',
  'listener.name.controller.scram-sha-512.sasl.jaas.config',
] as const

/** The first is in admin.properties, and the others are in node.properties. */
export const passwordKeys: Readonly<Record<PasswordName, readonly string[]>> = {
  admin: ['sasl.jaas.config'],
  node: nodeLoginKeys,
  console: ['http.password'],
  metrics: ['http.metrics.password'],
}

/** Undefined unless the text is a valid JAAS entry. */
export function jaasOptionsOf(text = ''): ReadonlyMap<string, string> | undefined {
  try {
    return parseJaasConfig(text)[0]?.options
  } catch {
    return undefined
  }
}

export function scramEntry(options: Readonly<Record<string, string>>): string {
  const words = Object.entries(options).map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  return `org.apache.kafka.common.security.scram.ScramLoginModule required ${words.join(' ')};`
}

/** Undefined if the operator has removed the setting, chosen another user, or taken the value from a config provider. */
function passwordIn(text: string, name: PasswordName, key: string): string | undefined {
  const value = settingIn(text, key)
  if (value?.includes('${')) return undefined
  if (!key.endsWith('.config')) return value
  const options = jaasOptionsOf(value)
  return options?.get('username') === name ? options.get('password') : undefined
}

export function nodePasswordIn(nodeText: string): string | undefined {
  return passwordIn(nodeText, 'node', nodeLoginKeys[1])
}

export function adminPasswordIn(adminText: string): string | undefined {
  return passwordIn(adminText, 'admin', passwordKeys.admin[0]!)
}

/** Undefined if the text lacks the password. */
export function withPassword(text: string, name: PasswordName, password: string): string | undefined {
  let changed = text
  for (const key of passwordKeys[name]) {
    const present = passwordIn(text, name, key)
    if (present === undefined) return undefined
    const options = key.endsWith('.config') ? jaasOptionsOf(settingIn(text, key)) : undefined
    if (present !== password)
      changed = withSetting(changed, key, options ? scramEntry({ ...Object.fromEntries(options), password }) : password)
  }
  return changed
}

/** The passwords of cluster.json for which a file has another. */
export function unappliedPasswords(
  { passwords }: ClusterPlan,
  nodeTexts: readonly string[],
  adminText: string,
): PasswordName[] {
  return passwordNames.filter((name) =>
    (name === 'admin' ? [adminText] : nodeTexts).some(
      (text) => (withPassword(text, name, passwords[name]) ?? text) !== text,
    ),
  )
}
