/**
 * Finds, before a deploy changes anything, the harm that its other checks cannot catch: deleted records, and locked-out
 * applications.
 *
 * A deploy probes each changed node, and takes the change back if the node fails. That does not help against a shorter
 * retention, because the node works perfectly while it deletes records that no rollback restores. It does not help against a
 * new CA either, because the probe trusts that CA and the applications may not.
 *
 * Say that one operator raised the retention to 90 days last week. Today a colleague deploys from an older copy of the directory,
 * which still says 7 days. That deploy is refused: it would delete records, and the hosts' notes show that this directory has
 * missed a deploy. A missing file of shared settings counts as the same kind of accident.
 *
 * Refusing every shorter retention would be simpler, but would break the scripts of operators who mean it. So a deletion from a
 * current, complete directory only gets a warning that names the topics. `--allow-deletion` overrides that refusal.
 *
 * Certificates from a CA that the nodes do not trust yet are refused, and so is an older copy that would bring back a replaced
 * password or CA. `--allow-lock-out` overrides both. Everything else here is a warning.
 */
import { counted, listText } from '../../foundation/base/index.ts'
import { type AnyKey, brokerKeys, namesSecret } from '../../foundation/config/index.ts'
import { sharedSettingsFile } from '../init/cluster-plan.ts'
import { certificatesIn, certificatesOnlyIn, haveSameCertificates, isTrustedBy } from './certificates.ts'
import { hasMissed, historyFile } from './directory-history.ts'
import { programOf } from './host-script.ts'
import type { ClusterView, Target, Wanted } from './model.ts'
import { changedKeys, listOf, type Settings, settingsOf, shownKey } from './node-settings.ts'
import { compareVersions } from './version-order.ts'

interface Findings {
  readonly refusals: readonly string[]
  readonly warnings: readonly string[]
}

export function findHarm(wanted: Wanted, targets: readonly Target[], cluster: ClusterView | undefined): Findings {
  const installed = targets.filter(({ host }) => host.installed.settings !== '')
  const distinct = (find: (target: Target) => string[]) => [...new Set(installed.flatMap(find))]
  const deletions = distinct(({ host, machine }) =>
    deletionsOf(settingsOf(host.installed.settings), settingsOf(machine.settings), cluster),
  )
  const signs = distinct((target) => outdatedSigns(wanted, target))
  const authority = authorityFindings(wanted, installed)
  const secrets = distinct((target) => returningSecretsOf(wanted, target))
  const refusal = (texts: readonly string[], flag: string) => {
    const remedy = `Use the complete, current folder, with its ${historyFile}. If the change is meant, add ${flag}`
    return [...signs, ...texts, remedy].join('\n')
  }
  const mayBeUnmeant =
    signs.length > 0 && installed.some((target) => isOlder(wanted, target) || deletesByOmission(target, cluster))
  const isRefused = mayBeUnmeant && deletions.length > 0 && wanted.allowsDeletion !== true
  return {
    refusals: [
      ...(isRefused ? [refusal(deletions, '--allow-deletion')] : []),
      ...(secrets.length > 0 && wanted.allowsLockOut !== true ? [refusal(secrets, '--allow-lock-out')] : []),
      ...authority.refusals.map((text) => [...signs, text].join('\n')),
    ],
    warnings: [
      ...signs,
      ...secrets,
      ...deletions,
      ...distinct(downgradeOf),
      ...distinct(closedWaysOf),
      ...authority.warnings,
      ...targets.flatMap((target) => emptyPartitionsOf(target, cluster)),
    ],
  }
}

function isOlder({ history }: Wanted, { host: { note } }: Target): boolean {
  return history !== undefined && note !== undefined && hasMissed(history, note)
}

/** A machine's own lines win over the shared ones. So a lost file can cause only the deletions that come from absent keys. */
function deletesByOmission({ machine, host }: Target, cluster: ClusterView | undefined): boolean {
  const settings = settingsOf(machine.settings)
  return deletionsOf(new Map([...settingsOf(host.installed.settings), ...settings]), settings, cluster).length > 0
}

/** The reasons to think that the operator has not meant this host's changes. */
function outdatedSigns({ history, lacksSharedSettings }: Wanted, { machine, host }: Target): string[] {
  const { note, installed } = host
  const settings = settingsOf(machine.settings)
  const keys = changedKeys(settingsOf(installed.settings), settings)
  const differs = keys.length > 0 || !haveSameCertificates(installed.authorities, machine.authorities)
  const signs: string[] = []
  if (differs && history !== undefined && note !== undefined && hasMissed(history, note))
    signs.push(
      `This is an older copy of the folder: it lacks the deploy of ${note.time} from ${note.place}, and may undo it`,
    )
  // A directory of release 0.9 has never had that file.
  if (
    lacksSharedSettings &&
    (note?.hasSharedSettings ? keys.length > 0 : !note && keys.some((key) => !settings.has(key)))
  )
    signs.push(`${sharedSettingsFile} is missing, so the nodes lose the settings that it had`)
  return signs
}

function returningSecretsOf(wanted: Wanted, target: Target): string[] {
  if (!isOlder(wanted, target)) return []
  const [{ machine }, { installed }] = [target, target.host]
  const keys = changedKeys(settingsOf(installed.settings), settingsOf(machine.settings)).filter(namesSecret)
  const names = [
    ...keys.map(shownKey),
    ...certificatesOnlyIn(machine.authorities, installed.authorities).map(({ subject }) => subject),
  ]
  return names.length === 0 ? [] : [`It may bring back a password or a CA that was replaced: ${listText(names)}`]
}

/** A setting under which a smaller value deletes more. */
interface Limit {
  /** The keys with the size of their unit. The first that is set counts, and the last has the default. */
  readonly keys: Readonly<Record<string, number>>
  /** The topic's setting that overrides it. */
  readonly topicKey?: string
  readonly effect: string
}

const [minute, hour, day] = [60_000, 3_600_000, 86_400_000]

const limits: readonly Limit[] = [
  {
    keys: { 'log.retention.ms': 1, 'log.retention.minutes': minute, 'log.retention.hours': hour },
    topicKey: 'retention.ms',
    effect: 'deletes records after',
  },
  {
    keys: { 'log.retention.bytes': 1 },
    topicKey: 'retention.bytes',
    effect: "deletes a partition's oldest records beyond",
  },
  {
    keys: { 'log.cleaner.min.compaction.lag.ms': 1 },
    topicKey: 'min.compaction.lag.ms',
    effect: 'lets compaction delete records after',
  },
  {
    keys: { 'log.cleaner.delete.retention.ms': 1 },
    topicKey: 'delete.retention.ms',
    effect: 'lets compaction delete tombstones after',
  },
  {
    keys: { 'log.retention.share.extension.ms': 1 },
    effect: 'deletes unfinished jobs when their retention has been over for',
  },
  { keys: { 'offsets.retention.minutes': minute }, effect: 'deletes the offsets of an empty group after' },
]

export const retentionKeys: readonly string[] = ['cleanup.policy', ...limits.flatMap(({ topicKey }) => topicKey ?? [])]

function deletionsOf(present: Settings, next: Settings, cluster: ClusterView | undefined): string[] {
  const effective = (own: Settings): Settings => new Map([...own, ...(cluster?.dynamicSettings ?? [])])
  const [before, after] = [effective(present), effective(next)]
  const sentence = (effect: string, topicKey?: string): string[] => {
    if (topicKey === undefined) return [`This change ${effect}`]
    const names = cluster?.topics?.flatMap(({ name, ownKeys }) => (ownKeys.includes(topicKey) ? [] : name))
    if (names?.length === 0) return []
    return [
      `This change ${effect}, in ${names === undefined ? `every topic without its own ${topicKey}` : someOf(names)}`,
    ]
  }
  const shorter = limits.flatMap((limit) => {
    const [from, to] = [amountOf(limit, before), amountOf(limit, after)]
    // A value from a config provider is not a number here, and may be any.
    return to.value >= from.value || to.text === from.text
      ? []
      : sentence(`${limit.effect} ${to.text} (so far: ${from.text})`, limit.topicKey)
  })
  const policies = (settings: Settings) => listOf(textOf(settings, 'log.cleanup.policy'))
  const cleans = (settings: Settings) => textOf(settings, 'log.cleaner.enable').toLowerCase() === 'true'
  const added = policies(after).filter((policy) => !policies(before).includes(policy))
  return [
    ...shorter,
    ...added.flatMap((policy) =>
      sentence(
        policy === 'compact' ? 'deletes all but the last record of each key' : 'deletes records beyond the retention',
        'cleanup.policy',
      ),
    ),
    ...(cleans(after) && !cleans(before)
      ? sentence('switches compaction on, which deletes records of compacted topics')
      : []),
  ]
}

function textOf(settings: Settings, key: string): string {
  return settings.get(key) ?? Object.values<AnyKey>(brokerKeys).find(({ name }) => name === key)?.defaultText ?? ''
}

function amountOf({ keys }: Limit, settings: Settings): { readonly value: number; readonly text: string } {
  const [key, unit] = Object.entries(keys).find(([key]) => settings.get(key)) ?? Object.entries(keys).at(-1)!
  const value = Number(textOf(settings, key)) * unit
  if (Number.isNaN(value)) return { value, text: textOf(settings, key) }
  if (value < 0 || value > Number.MAX_SAFE_INTEGER) return { value: Number.POSITIVE_INFINITY, text: 'no limit' }
  const units = key.endsWith('.bytes') ? { byte: 1 } : { day, hour, minute, millisecond: 1 }
  const [name, size] = Object.entries(units).find(([, size]) => value % size === 0) ?? Object.entries(units).at(-1)!
  return { value, text: counted(value / size, name) }
}

function someOf(names: readonly string[]): string {
  return listText(names.length > 10 ? [...names.slice(0, 9), `${names.length - 9} more`] : names)
}

function downgradeOf({ host: { staged, installed, command }, change: { release } }: Target): string[] {
  const present = staged.find((each) => installed.unit.includes(programOf(each)))?.version ?? command.version
  const goesBack = compareVersions(present, release.version) > 0
  return goesBack ? [`The version goes back from ${present} to ${release.version}`] : []
}

/** The probe uses only the admin's listener and mechanism, and nothing tells whether applications use the others. */
function closedWaysOf({ machine, host }: Target): string[] {
  const [before, after] = [settingsOf(host.installed.settings), settingsOf(machine.settings)]
  const itemsOf = (key: string, text: string) =>
    key === 'super.users' ? text.split(';').flatMap((item) => item.trim() || []) : listOf(text)
  const isOpen = (settings: Settings) =>
    !settings.get('authorizer.class.name') || settings.get('allow.everyone.if.no.acl.found')?.toLowerCase() === 'true'
  return [
    ...['advertised.listeners', 'schema.registry.listeners', 'sasl.enabled.mechanisms', 'super.users'].flatMap((key) =>
      itemsOf(key, before.get(key) ?? '')
        .filter((item) => !itemsOf(key, textOf(after, key)).includes(item))
        .map((item) => `${item} leaves ${key}, which locks out the clients that depend on it`),
    ),
    ...(isOpen(before) && !isOpen(after) ? ['Applications without ACLs lose their access'] : []),
    ...certificatesOnlyIn(host.installed.authorities, machine.authorities).map(
      ({ subject }) => `The nodes no longer trust the CA ${subject}`,
    ),
  ]
}

/** True if no CA that the host trusts has issued both its present and its new certificate. */
function changesIssuer({ machine, host: { installed } }: Pick<Target, 'machine' | 'host'>): boolean {
  const chains = [installed.certificate, machine.keyAndCertificate] as const
  return (
    !haveSameCertificates(...chains) &&
    !certificatesIn(installed.authorities).some((authority) =>
      chains.every((chain) => isTrustedBy(chain, `${authority}`)),
    )
  )
}

export function changesAuthority(target: Pick<Target, 'machine' | 'host'>): boolean {
  const { machine, host } = target
  return (
    host.node === 'ready' &&
    (changesIssuer(target) || certificatesOnlyIn(host.installed.authorities, machine.authorities).length > 0)
  )
}

function authorityFindings({ allowsLockOut, nowMs }: Wanted, targets: readonly Target[]): Findings {
  // An expired certificate has locked the applications out already.
  const serving = targets.filter(
    ({ host }) =>
      host.node === 'ready' && (certificatesIn(host.installed.certificate)[0]?.validToDate.getTime() ?? 0) > nowMs,
  )
  const moving = serving.filter(changesIssuer)
  if (moving.length === 0) return { refusals: [], warnings: [] }
  // A host that has missed a stage only catches up with the others.
  const isAtOnce = moving.some(
    ({ machine }) => !serving.some(({ host }) => isTrustedBy(machine.keyAndCertificate, host.installed.authorities)),
  )
  if (!isAtOnce || allowsLockOut === true)
    return {
      refusals: [],
      warnings: [
        'The nodes get certificates of another CA. Applications that do not trust it yet cannot connect any more',
      ],
    }
  const refusal =
    'The certificates come from a CA that the nodes do not trust yet, so running applications would be locked out.\n' +
    'Have nodes and applications trust that CA first, as in the runbook "Replace passwords and the CA". If all applications trust it already, it is safe to add --allow-lock-out'
  return { refusals: [refusal], warnings: [] }
}

function emptyPartitionsOf({ machine, host }: Target, cluster: ClusterView | undefined): string[] {
  const names = cluster?.brokers.find(({ id }) => id === machine.nodeId)?.onlyCopies ?? []
  if (names.length === 0 || host.directories.some(({ hasPartitions }) => hasPartitions)) return []
  return [
    `${machine.host} has no data, and node ${machine.nodeId} had the only replica of ${someOf(names)}. Those partitions start empty`,
  ]
}
