/**
 * The settings that guard data or access. A mistake in one goes unnoticed: with `KAFKA_LOG_RETENTION_DAYS=365` all seems to work,
 * until the records go after 7 days. So a near miss of these is refused, where any other unknown name only gets a warning.
 */

/** The beginnings of those keys and of their likely wrong forms. No plug-in, image or application has such names. */
const guardingPrefixes = [
  /listeners?$|listeners?\.(name|security)\./,
  /(log\.|offsets?\.)?retention(\.|$)|log\.(cleanup|dirs?$)|metadata\.log\.dir/,
  /min\.(in\.?sync|isr)|default\.replica|unclean\.leader/,
  /authori[sz]er(\.class|$)|allow\.everyone|super\.?user/,
  /(ssl|tls)\.((require|need)\.client|client\.auth|auth\.client)/,
  /ssl\.(truststore\.location|principal\.mapping)|sasl\.enabled\.mechanism|http\.(metrics\.)?password/,
]
const guardingKey = new RegExp(`^(${guardingPrefixes.map(({ source }) => source).join('|')})`)

export function isGuardingKey(name: string): boolean {
  return guardingKey.test(name)
}

/** The guarding keys whose default protects less than the values that people choose. Kafka's sample file has one of them. */
export function hasLaxDefault(key: string): boolean {
  return /^(log\.retention\.(hours|minutes|ms)|log\.cleanup\.policy|min\.insync\.replicas|default\.replication\.factor|authorizer\.class\.name|(listener\.name\.[^.]+\.)?ssl\.client\.auth)$/.test(
    key,
  )
}
