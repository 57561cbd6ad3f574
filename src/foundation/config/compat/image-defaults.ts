import { elementsOf, type Findings, protocolsOf, type Setting } from '../setting.ts'

/** Set only by the container image: its default data directory. It also switches on the image's default listeners. */
export const imageVariable = 'ROOKERY_IMAGE_LOG_DIRS'

const sampleDirectory = /^\/tmp\/(kafka|kraft-(combined|broker|controller))-logs\/?$/
const isSame = (path: string, other: string) => path.replace(/\/+$/, '') === other

/**
 * Adds the image's data directory and listeners to `settings`. They rank below variables and overrides, but above a mounted
 * file: Kafka's sample files name a directory outside the volume.
 */
export function applyImageDefaults(
  settings: Map<string, Setting>,
  logDirs: string,
  { problems, warnings }: Findings,
): void {
  const named = settings.get('log.dirs') ?? settings.get('log.dir')
  // Other programs use KAFKA_LOG_DIR for their own logs.
  const isOverruled = named?.source === 'file' || (named?.key === 'log.dir' && named.location !== 'KAFKA_LOG_DIR')
  if (isOverruled && !elementsOf(named).every((path) => isSame(path, logDirs) || sampleDirectory.test(path))) {
    // Obeying the file would start a node empty that has run with it before.
    const message = `${named.key}=${named.text} (${named.location}) would be ignored, and the records would be in ${logDirs}, which may vanish with the container. If the node has run before, move them from there first, and set ROOKERY_LOG_DIRS=${named.text}. Or name ${logDirs} instead`
    problems.push({ key: named.key, message })
  }
  const defaults = { 'log.dirs': logDirs, ...defaultListeners(settings) }
  for (const [key, text] of Object.entries(defaults)) {
    const given = settings.get(key)
    if (aboveFile(given) !== undefined) continue
    if (given !== undefined && given.text !== text) {
      const variable = `ROOKERY_${key.toUpperCase().replaceAll('.', '_')}`
      warnings.push(`${key} (${given.location}) is ignored: the image uses ${text}; set ${variable} to change it`)
    }
    settings.set(key, { key, text, source: 'environment', location: 'the image' })
  }
  // Probes come from outside the container. A mounted file may change these two.
  for (const [key, text] of Object.entries({ 'http.port': '9644', 'http.host': '::' })) {
    if (!settings.has(key)) settings.set(key, { key, text, source: 'default', location: 'the image' })
  }
}

function defaultListeners(settings: ReadonlyMap<string, Setting>): Record<string, string> {
  // A file with a quorum needs its own listeners: the image has none for controllers.
  if (settings.get('listeners')?.source === 'file' && settings.has('controller.listener.names')) return {}
  // The image's plain listener must never take the place of a secured one.
  const isSecured = [...protocolsOf(settings).values()].some((protocol) => /SSL|SASL/.test(protocol))
  if (settings.get('listeners')?.source === 'file' && isSecured) return {}
  const listeners = aboveFile(settings.get('listeners'))
  const advertised = aboveFile(settings.get('advertised.listeners'))
  // Bitnami's image is reached from other containers by default, the other images from the host.
  const isBitnami = [...settings.values()].some(({ location }) => location.startsWith('KAFKA_CFG_'))
  // An empty host is every address, of IPv4 and IPv6.
  const defaults = {
    listeners: 'PLAINTEXT://:9092',
    'advertised.listeners': isBitnami ? 'PLAINTEXT://:9092' : 'PLAINTEXT://localhost:9092',
  }
  // Rookery's own variables replace only their key, so that `-p 19092:9092` needs one variable.
  const isPlaintext = (endpoint: string) => /^PLAINTEXT:/i.test(endpoint)
  if (advertised && (advertised.location.startsWith('KAFKA_') || !elementsOf(advertised).every(isPlaintext))) {
    defaults.listeners = advertised.text.replace(/:\/\/[^,]{0,255}:/g, '://:')
  }
  if (listeners && (listeners.location.startsWith('KAFKA_') || !elementsOf(listeners).some(isPlaintext))) {
    defaults['advertised.listeners'] = listeners.text.replace(/:\/\/(0\.0\.0\.0|\[::\]):/g, '://:')
  }
  return defaults
}

function aboveFile(setting: Setting | undefined): Setting | undefined {
  return setting?.source === 'environment' || setting?.source === 'override' ? setting : undefined
}
