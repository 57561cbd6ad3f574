import { posix } from 'node:path'
import { messageOf } from '../../base/index.ts'
import { type ConfigProblem, shortened } from '../config-error.ts'
import { isBrokerEnvironment } from '../environment.ts'
import type { Setting } from '../setting.ts'
import type { ConfigInput } from '../sources.ts'

const secretsDirectory = '/etc/kafka/secrets'

/** In the images of Apache and Confluent, each of these names a file in `secretsDirectory`. */
const variables = {
  KAFKA_SSL_KEYSTORE_FILENAME: 'ssl.keystore.location',
  KAFKA_SSL_KEYSTORE_CREDENTIALS: 'ssl.keystore.password',
  KAFKA_SSL_KEY_CREDENTIALS: 'ssl.key.password',
  KAFKA_SSL_TRUSTSTORE_FILENAME: 'ssl.truststore.location',
  KAFKA_SSL_TRUSTSTORE_CREDENTIALS: 'ssl.truststore.password',
}

/** Adds the variables' settings. Returns the problems, which count only if TLS is on. */
export function applyTlsImageVariables(
  settings: Map<string, Setting>,
  { env = {}, readFile }: ConfigInput,
): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  if (readFile === undefined || !isBrokerEnvironment(env)) return problems
  for (const [location, key] of Object.entries(variables)) {
    const name = env[location]?.trim()
    const given = settings.get(key)
    if (!name || given?.source === 'override' || given?.location.startsWith('ROOKERY_')) continue
    const path = posix.resolve(secretsDirectory, name)
    try {
      const value = location.endsWith('FILENAME') ? { text: path } : { text: readFile(path), parts: [{ path }] }
      settings.set(key, { key, ...value, source: 'environment', location })
    } catch (error) {
      // People put the password itself there by mistake.
      const reason = shortened(messageOf(error).replaceAll(path, 'the file'))
      problems.push({
        key,
        message: `${location}: expected the name of a file in ${secretsDirectory} that holds the password: ${reason}`,
      })
    }
  }
  return problems
}
