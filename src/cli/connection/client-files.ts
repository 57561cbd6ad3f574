/** The settings of one user, for each kind of client. */
import { isIPv6 } from 'node:net'
import { join } from 'node:path'
import { escapeValue } from 'properties-file/escape'
import type { Cluster } from '../../client/engine/index.ts'
import { addressText } from '../../foundation/base/index.ts'
import { UsageError } from '../exit.ts'
import { claimPrivateDirectory, createPrivateFiles } from '../local-files/private-files.ts'
import { literalValuesComment } from '../settings.ts'
import { note } from '../terminal/output.ts'
import type { Target } from './client-settings.ts'

interface ClientAccess {
  readonly servers: readonly string[]
  /** Undefined without TLS. Without `ca`, clients trust the system's CAs. */
  readonly tls: { readonly ca?: string } | undefined
  readonly mechanism: string
  readonly username: string
  readonly password: string
}

/**
 * Checks all that it can before the user is created. The result writes settings for the listener that this command uses,
 * and resolves with their paths.
 */
export async function prepareClientFiles(
  directory: string,
  cluster: Cluster,
  { security }: Target,
  user: Pick<ClientAccess, 'username' | 'password'> & { readonly mechanism: string | undefined },
): Promise<() => Promise<string[]>> {
  if (security?.login === undefined)
    throw new UsageError(
      '--client-settings describes the listener that this command uses, and that listener has no logins. Connect to one with SASL',
    )
  if ([user.username, user.password, directory].some((text) => /^$|^\s|\s$|\p{Cc}/u.test(text))) {
    throw new UsageError(
      '--client-settings: the name, the password and the folder must be one line each, without blanks at its ends',
    )
  }
  const identity = security.tls?.()
  if (identity?.chain.length)
    note('Warning: you connect with a client certificate. If the listener requires one, add it to the settings')
  const ca = identity?.trusted.join('')
  const own = security.login.mechanism
  const mechanism = user.mechanism ?? (own.startsWith('SCRAM') ? own : 'SCRAM-SHA-512')
  if (mechanism !== own)
    note(
      `Warning: you log in with ${own}. These settings work only if the listener also has ${mechanism} in sasl.enabled.mechanisms`,
    )
  const { brokers } = await cluster.refresh([])
  const servers = brokers.map(addressText).sort()
  if (brokers.some(({ host }) => isIPv6(host))) {
    const clients = identity
      ? 'kafkajs cannot connect to those, and librdkafka may reject their certificates'
      : 'kafkajs cannot connect to those'
    note(`Warning: the brokers advertise IPv6 addresses. ${clients}. Host names work with every client`)
  }
  const files = clientFiles({ ...user, mechanism, servers, tls: identity && (ca ? { ca } : {}) }, directory)
  await claimPrivateDirectory(directory, 'Nothing was changed')
  return async () => {
    await createPrivateFiles(directory, { ...files, '.gitignore': '*\n' })
    return Object.keys(files).map((name) => join(directory, name))
  }
}

/** The files of `folder`, by name. */
function clientFiles(access: ClientAccess, directory: string): Record<string, string> {
  const { servers, tls, mechanism, username, password } = access
  const json = (value: object) => `${JSON.stringify(value, undefined, 2)}\n`
  const nodeTls = tls && (tls.ca === undefined ? true : tls)
  return {
    ...(tls?.ca !== undefined && { 'ca.pem': tls.ca }),
    'java.properties': javaProperties(access),
    'librdkafka.properties': linesText([
      literalValuesComment,
      ...commonLines(access),
      `sasl.username=${username}`,
      `sasl.password=${password}`,
      ...(tls?.ca === undefined
        ? []
        : [
            "# A relative path starts at the application's working directory.",
            `ssl.ca.location=${join(directory, 'ca.pem')}`,
          ]),
    ]),
    'kafkajs.json': json({
      brokers: servers,
      ssl: nodeTls,
      sasl: { mechanism: mechanism.toLowerCase(), username, password },
    }),
    'rookery.json': json({ bootstrapServers: servers, tls: nodeTls, sasl: { mechanism, username, password } }),
  }
}

/** For Java's client and our commands. It holds the CA, so it works from any directory. */
export function javaProperties(access: ClientAccess): string {
  const { tls, username, password } = access
  const login = `org.apache.kafka.common.security.scram.ScramLoginModule required username=${JSON.stringify(username)} password=${JSON.stringify(password)};`
  const value = (text: string) => escapeValue(text, true).replaceAll('\\=', '=')
  return linesText([
    ...commonLines(access),
    `sasl.jaas.config=${value(login)}`,
    ...(tls?.ca === undefined
      ? []
      : ['ssl.truststore.type=PEM', `ssl.truststore.certificates=${value(tls.ca.trim())}`]),
  ])
}

function commonLines({ servers, tls, mechanism }: ClientAccess): string[] {
  return [
    `bootstrap.servers=${servers.join()}`,
    `security.protocol=${tls ? 'SASL_SSL' : 'SASL_PLAINTEXT'}`,
    `sasl.mechanism=${mechanism}`,
  ]
}

function linesText(lines: readonly string[]): string {
  return `${lines.join('\n')}\n`
}
