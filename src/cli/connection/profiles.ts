/**
 * Named profiles. A profile is a file of Kafka's client settings, `profiles/NAME.properties` in the user's configuration
 * directory, and is read like `--command-config`. The file `current-profile` beside `profiles/` names the default one.
 */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import type { Command } from 'commander'
import { UsageError } from '../exit.ts'
import { note } from '../terminal/output.ts'

const extension = '.properties'
const namePattern = /^\w[\w.-]{0,63}$/

/** Undefined for a user without a home directory, as in a container with an arbitrary user id. */
function findConfigDirectory(): string | undefined {
  const { XDG_CONFIG_HOME, APPDATA } = process.env
  const chosen = XDG_CONFIG_HOME || (process.platform === 'win32' && APPDATA)
  if (chosen) return join(chosen, 'rookery')
  try {
    return join(homedir(), '.config', 'rookery')
  } catch {
    return undefined
  }
}

function configDirectory(): string {
  const directory = findConfigDirectory()
  if (directory !== undefined) return directory
  throw new UsageError('Profiles need a home directory, and this user has none. Set HOME or XDG_CONFIG_HOME')
}

export function currentProfileFile(): string {
  return join(configDirectory(), 'current-profile')
}

/** Throws `UsageError` for a name that is no plain file name. */
export function profilePath(name: string): string {
  if (!namePattern.test(name)) {
    throw new UsageError(`Profile ${name}: expected up to 64 letters, digits, _, . and -, and no . or - at the start`)
  }
  return join(configDirectory(), 'profiles', name + extension)
}

/** Throws `UsageError` if there is no such profile. */
export function existingProfilePath(name: string): string {
  const path = profilePath(name)
  if (existsSync(path)) return path
  const names = profileNames()
  const help = names.length === 0 ? '`rookery profiles set` creates one' : `The profiles are ${names.join(', ')}`
  throw new UsageError(`There is no profile ${name}. ${help}`)
}

/** Sorted. */
export function profileNames(): string[] {
  if (findConfigDirectory() === undefined) return []
  const directory = join(configDirectory(), 'profiles')
  return (existsSync(directory) ? readdirSync(directory) : [])
    .flatMap((file) => (file.endsWith(extension) ? [file.slice(0, -extension.length)] : []))
    .filter((name) => namePattern.test(name))
    .sort()
}

export function currentProfile(): string | undefined {
  if (findConfigDirectory() === undefined) return undefined
  const path = currentProfileFile()
  return (existsSync(path) && readFileSync(path, 'utf8').trim()) || undefined
}

export interface TargetChoice {
  readonly profile?: string | undefined
  readonly bootstrapServer?: string | undefined
  readonly commandConfig?: string | undefined
}

/**
 * Chooses between a profile and the other ways to name a cluster. The command line wins over variables, and variables win over
 * the current profile. A profile's password so goes to another address only if one line has both `--profile` and `-b`.
 */
export function chooseTarget(typed: TargetChoice, variables: TargetChoice): TargetChoice {
  if (typed.profile !== undefined) {
    if (typed.commandConfig !== undefined) throw new UsageError('--profile cannot be used with --command-config')
    return { ...typed, commandConfig: existingProfilePath(typed.profile) }
  }
  const bootstrapServer = typed.bootstrapServer ?? variables.bootstrapServer
  const commandConfig = typed.commandConfig ?? variables.commandConfig
  const isTyped = typed.bootstrapServer !== undefined || Boolean(typed.commandConfig)
  const isNamed = bootstrapServer !== undefined || Boolean(commandConfig)
  const profile = isTyped ? undefined : variables.profile || (isNamed ? undefined : currentProfile())
  if (profile === undefined) return { bootstrapServer, commandConfig }
  return { profile, commandConfig: existingProfilePath(profile) }
}

/** Turns the profile that applies to `command` into its `--command-config`. `addressKey` is the option that has the address. */
export function applyProfile(command: Command, addressKey = 'bootstrapServer'): void {
  const valuesFrom = (source: string): TargetChoice =>
    Object.fromEntries(
      Object.entries(command.opts())
        .filter(([key]) => command.getOptionValueSource(key) === source)
        .map(([key, value]) => [key === addressKey ? 'bootstrapServer' : key, value]),
    )
  const typed = valuesFrom('cli')
  const { profile, bootstrapServer, commandConfig } = chooseTarget(typed, valuesFrom('env'))
  command.setOptionValue(addressKey, bootstrapServer).setOptionValue('commandConfig', commandConfig)
  // A default that was chosen weeks ago may be production.
  if (profile !== undefined && typed.profile === undefined && process.stderr.isTTY) note(`Profile ${profile}`)
}
