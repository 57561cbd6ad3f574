import { type ConfigProblem, shortened } from './config-error.ts'
import type { BrokerValues } from './keys/broker-keys.ts'
import { parseServer, type ServerAddress } from './quorum.ts'
import type { SaslConfig } from './security/sasl.ts'
import type { Setting } from './setting.ts'

export interface ZooKeeperConfig {
  readonly servers: readonly ServerAddress[]
  /** The znode under which the cluster lives, or '' for the root. */
  readonly chroot: string
  readonly sessionTimeoutMs: number
}

const defaultPort = 2181

/** Settings that ZooKeeper mode refuses if their value matches. */
const refusals: Readonly<Record<string, readonly [value: RegExp, reason: string]>> = {
  'process.roles': [/^[^,]+$/, 'every node is a broker and may become the controller'],
  'controller.quorum.voters': [/./, 'there is no Raft quorum'],
  'controller.quorum.bootstrap.servers': [/./, 'there is no Raft quorum'],
  'controller.quorum.auto.join.enable': [/^true$/i, 'there is no Raft quorum'],
  'node.mark.file': [/./, 'the nodes form no quorum'],
  'authorizer.class.name': [/./, 'ACLs are not stored in ZooKeeper'],
  'schema.registry.listeners': [/./, 'the schema registry needs Raft mode'],
  'zookeeper.ssl.client.enable': [/^true$/i, 'Rookery has no TLS to ZooKeeper'],
  'zookeeper.set.acl': [/^true$/i, 'Rookery sets no ACLs on znodes'],
  'zookeeper.metadata.migration.enable': [/^true$/i, 'there is no migration between the modes'],
}

export function usesZooKeeper(settings: ReadonlyMap<string, Setting>): boolean {
  return settings.get('coordination')?.text.trim() === 'zookeeper'
}

/** Many old files have these keys. In Raft mode no value or placeholder in them may stop a start. */
export function blankIdleZooKeeperSettings(settings: Map<string, Setting>): void {
  if (usesZooKeeper(settings)) return
  settings.delete('zookeeper.session.timeout.ms')
  const connect = settings.get('zookeeper.connect')
  if (connect !== undefined) settings.set(connect.key, { ...connect, text: '' })
}

/** As in Kafka, `PLAINTEXT://:9092` advertises the machine's name, which the other brokers need. */
export function advertisedListenersOf({
  coordination,
  advertisedListeners,
  listeners,
}: BrokerValues): readonly string[] | null {
  if (coordination !== 'zookeeper') return advertisedListeners
  return advertisedListeners ?? listeners.filter((listener) => listener.includes('://:'))
}

/** Undefined in Raft mode. */
export function resolveZooKeeper(
  values: BrokerValues,
  given: ReadonlyMap<string, Setting>,
  problems: ConfigProblem[],
): ZooKeeperConfig | undefined {
  if (values.coordination !== 'zookeeper') return undefined
  for (const [key, [value, reason]] of Object.entries(refusals)) {
    const text = given.get(key)?.text.trim() ?? ''
    if (!value.test(text)) continue
    const message = `${key}=${shortened(text)} contradicts coordination=zookeeper: ${reason}; remove one of the two`
    problems.push({ key, message })
  }
  const key = 'zookeeper.connect'
  const connect = values.zookeeperConnect ?? ''
  const parsed = parseZooKeeperConnect(connect)
  if (parsed === undefined) {
    const subject =
      connect === '' ? `${key} is not set, and coordination=zookeeper needs it` : `${key}=${shortened(connect)}`
    problems.push({ key, message: `${subject}: expected host:port,host:port/path, such as localhost:2181` })
  }
  return Object.freeze({ servers: [], chroot: '', ...parsed, sessionTimeoutMs: values.zookeeperSessionTimeoutMs })
}

/** Parses `host:port,host:port/chroot`. Undefined for a malformed text. */
export function parseZooKeeperConnect(connect: string): Pick<ZooKeeperConfig, 'servers' | 'chroot'> | undefined {
  const [, hosts = '', chroot = ''] = /^([^/]*)((?:\/(?!\.\.?(?:\/|$))[^/,\s]+)*)\/?$/.exec(connect) ?? []
  const texts = hosts
    .split(',')
    .map((text) => text.trim())
    .filter((text) => text !== '')
  const servers = texts.flatMap((text) => parseServer(text) ?? parseServer(`${text}:${defaultPort}`) ?? [])
  return servers.length === 0 || servers.length < texts.length ? undefined : { servers, chroot }
}

/** Looks at the resolved listeners, because a SASL listener offers SCRAM by default. */
export function refuseScram({ saslListeners }: SaslConfig, problems: ConfigProblem[]): void {
  const key = 'sasl.enabled.mechanisms'
  for (const [listenerName, { mechanisms }] of saslListeners) {
    const names = [...mechanisms.keys()]
    if (!names.some((name) => name.startsWith('SCRAM'))) continue
    const reason = 'SCRAM users are not stored in ZooKeeper; expected PLAIN and OAUTHBEARER'
    const message = `${key}=${names.join()} of listener ${listenerName} contradicts coordination=zookeeper: ${reason}`
    problems.push({ key, message })
  }
}
