/**
 * The settings that guard data or access. A mistake in one goes unnoticed: with `KAFKA_LOG_RETENTION_DAYS=365` all seems to work,
 * until the records go after 7 days. So a near miss of these is refused, where any other unknown name only gets a warning.
 */
import type { Setting } from '../setting.ts'

/** The beginnings of those keys and of their likely wrong forms. The intervals of checks guard nothing. */
const guardingPrefixes = [
  /listeners?$|listeners?\.(name|security)\./,
  /(logs?\.|offsets?\.)?retention(\.(?!check)|$)|log\.(cleanup(?!\.interval)|dirs?$)|metadata\.log\.dir/,
  /min\.(in\.?sync|isr)|default\.replica|unclean\.leader/,
  /authori[sz](er$|(er|ation)\.class)|allow\.everyone|super\.?users?$/,
  /(ssl|tls)\.((require|need)\.client|(\w+\.)?client\.auth|auth\.client)/,
  /ssl\.(truststore\.location|principal\.mapping)|sasl\.enabled\.mechanism|http\.(metrics\.)?password/,
]
const guardingKey = new RegExp(`^(${guardingPrefixes.map(({ source }) => source).join('|')})`)

export function isGuardingKey(name: string): boolean {
  return guardingKey.test(name)
}

/** True if a variable has a guarding name, but nothing is lost or opened without it. Public Compose files have each of these. */
export function isHarmlessVariable({ key, text, location }: Setting): boolean {
  // Made-up names for a listener or its protocol.
  if (/^listeners?\.(security\.|name\.[^.]+$)/.test(key)) return !/SSL|SASL/i.test(text)
  // An entry with too few underscores in its name. Its users cannot log in, as on Kafka.
  if (key.endsWith('.jaas.config')) return true
  // Bitnami's settings require certificates anyway. Its older images have this name.
  if (location === 'KAFKA_CFG_TLS_CLIENT_AUTH') return true
  return key.includes('.client.auth') && /^(none|false)$/i.test(text.trim())
}

/** The guarding keys whose default protects less than the values that people choose. Kafka's sample file has one of them. */
export function hasLaxDefault(key: string): boolean {
  return /^(log\.retention\.(hours|minutes|ms)|log\.cleanup\.policy|min\.insync\.replicas|default\.replication\.factor|authorizer\.class\.name|(listener\.name\.[^.]+\.)?ssl\.client\.auth)$/.test(
    key,
  )
}
