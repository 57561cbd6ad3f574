import { Prng } from '../platform/prng.ts'

/** Each name with the share of the seeds that have it. */
const features = {
  transactions: 0.2,
  compaction: 0.1,
  retention: 0.15,
  'delete-records': 0.2,
  tiering: 0.35,
  queues: 0.05,
  schedules: 0.06,
  groups: 0.12,
  'consumer-groups': 0.03,
  service: 0.08,
  mirror: 0.15,
  moves: 0.15,
  'topic-churn': 0.05,
  upgrade: 0.05,
  threads: 0.15,
  'separate-roles': 0.06,
  zookeeper: 0.06,
  'small-heap': 0.1,
  'capped-disks': 0.15,
  'switching-logs': 0.15,
  crowd: 0.08,
  rescue: 0.15,
  'tiny-limits': 0.4,
  'default-minimum': 0.5,
} as const

const faults = {
  kill: 0.3,
  'kill-two': 0.1,
  'slow-death': 0.2,
  stop: 0.15,
  pause: 0.1,
  'power-loss': 0.15,
  'power-loss-of-all': 0.1,
  'cut-one-way': 0.1,
  'cut-both-ways': 0.1,
  isolate: 0.1,
  'cut-client': 0.05,
  delay: 0.1,
  'slow-disk': 0.05,
  'write-error': 0.05,
  'sync-error': 0.05,
  'disk-full': 0.03,
  'clock-jump': 0.05,
  revote: 0.05,
  wipe: 0.15,
  'revote-wipe': 0.03,
  election: 0.15,
  'wrong-clock': 0.15,
  'wrong-name': 0.1,
  'bad-lookups': 0.08,
  'no-descriptors': 0.08,
  'replication-bit': 0.1,
  'quorum-bit': 0.1,
  'file-bit': 0.2,
  'metadata-bit': 0.05,
  'short-file': 0.08,
  'lost-file': 0.05,
  rollback: 0.12,
  'store-faulty': 0.3,
  'store-away': 0.25,
  'store-wrong': 0.25,
  'store-forgetful': 0.15,
  'tiering-switch': 0.4,
  'lasting-node': 0.08,
  'lasting-link': 0.08,
  'lasting-belief': 0.08,
  'slip-one-node': 0.1,
  'slip-move': 0.08,
  'slip-voters': 0.06,
  'slip-all-nodes': 0.1,
  'slip-metadata': 0.12,
  'directory-full': 0.45,
  'directory-no-descriptors': 0.25,
  'directory-offline': 0.15,
} as const

/**
 * A node shows stale knowledge only if a fault and the right client meet. So these names come together: their shares
 * apply to `staleShare` of the seeds, and the other seeds have none of them.
 */
const staleShare = 0.3
const staleFeatures = {
  'slow-calls': 0.6,
  snapshots: 0.5,
  roaming: 0.5,
  'hasty-producers': 0.3,
  admins: 0.5,
  'recreated-topics': 0.35,
  'sparse-records': 0.35,
  newcomers: 0.45,
  'old-records': 0.35,
  'latest-groups': 0.35,
} as const
/** Each gets a round of its own, after the other rounds. */
const longFaults = { 'long-cut': 0.45, 'long-pause': 0.25, 'late-metadata': 0.4 } as const

/**
 * The last rounds of `lateShare` of the seeds. The label of their draw was chosen so that the seeds which the planted bugs
 * start from have none of them.
 */
const lateShare = 0.3
const lateLabel = 'hardships 48'
const lateFaults = {
  'removed-checkpoints': 0.35,
  'removed-folder': 0.55,
  'removed-segment': 0.6,
  'slow-voters': 0.35,
  'removed-replicas': 0.15,
  'minimum-in-file': 0.5,
  'growing-topic': 0.5,
} as const

export const lateNames = Object.keys(lateFaults)
export const staleNames = Object.keys({ ...staleFeatures, ...longFaults })

export type Feature = keyof typeof features | keyof typeof staleFeatures
type Fault = keyof typeof faults | keyof typeof longFaults | keyof typeof lateFaults
export type Name = Feature | Fault

/** A name of the second list is dropped from a seed that has one of the first. */
const conflicts: readonly (readonly [RegExp, RegExp])[] = [
  // ZooKeeper mode has no quorum of its own, no eligible leader replicas, and slower fences.
  [
    /^zookeeper$/,
    /^(separate-roles|tiering|mirror|upgrade|rescue|revote.*|slip-voters|wipe|quorum-bit|.*file.*|metadata-bit|rollback|lasting.*|late-metadata|snapshots)$/,
  ],
  // A lasting fault needs a third replica of everything.
  [/^lasting/, /^(moves|revote.*|slip-voters|clock-jump)$/],
  // A damaged controller may need a new disk at any time, so the other two must keep their votes.
  [/^(.*file.*|metadata-bit|rollback)$/, /^(revote|slip-voters)/],
  // A client that keeps creating topics would be refused as a flood. So would the probes, which commit to new groups.
  [/^(topic-churn|lasting.*)$/, /^small-heap$/],
  // A rescue gives up two disks, so the third must be sound.
  [/^(.*file.*|metadata-bit)$/, /^rescue$/],
  // A seed has one last act.
  [/^slip-(all-nodes|metadata)$/, /^rescue$/],
  // One wrong clock needs two right ones.
  [/^wrong-clock$/, /^clock-jump$/],
  // A record without a timestamp, or with an expired one, expires by the clock that wrote its file.
  [/^(wrong-clock|clock-jump|lasting-belief)$/, /^(sparse-records|hasty-producers|old-records)$/],
  // Clocks that jump for good shorten a retention of seconds to nothing.
  [/^clock-jump$/, /^recreated-topics$/],
  // The limit of 5 s is for one fault at a time.
  [/^lasting/, /^slow-calls$/],
  // These keep creating groups, topics and producers, and would be refused as a flood.
  [/^small-heap$/, /^(newcomers|recreated-topics|hasty-producers|latest-groups)$/],
  // Its brokers give a job up after three short locks, whether a worker has seen it or not.
  [/^queues$/, /^newcomers$/],
  // Slips, rescues and damage expect one log directory. The tenants would be refused as a flood, and have topics with one replica.
  [/^(slip-.*|rescue|.*file.*|metadata-bit|rollback|small-heap|lasting.*)$/, /^directory-/],
  // ZooKeeper's controller takes no reports of replicas. Removals expect one log directory.
  [/^zookeeper$/, /^(removed-.*|slow-voters)$/],
  [/^directory-/, /^removed-/],
  // It needs eligible leader replicas, a new topic, and restarts of one node after the other.
  [/^(zookeeper|small-heap|directory-.*|lasting.*)$/, /^minimum-in-file$/],
  // It needs a new topic and a new group, and only this release to coordinate that.
  [/^(upgrade|small-heap|directory-.*|lasting.*)$/, /^growing-topic$/],
  // A last act expects several copies of every topic. A new topic would be refused as a flood.
  [/^(slip-(all-nodes|metadata)|rescue|small-heap)$/, /^removed-replicas$/],
]

export interface Choice {
  /** Names that every seed has. */
  readonly with?: readonly string[]
  /** Names that no seed has. */
  readonly without?: readonly string[]
  /** If given, a seed draws no other names. */
  readonly only?: readonly string[]
}

export const names = {
  features: Object.keys({ ...features, ...staleFeatures }) as Feature[],
  faults: Object.keys({ ...faults, ...longFaults, ...lateFaults }) as Fault[],
}

const shares: Record<Name, number> = { ...features, ...faults, ...staleFeatures, ...longFaults, ...lateFaults }

/** Each name has its own random numbers, so leaving one out changes no other. */
function isDrawn(seed: number, name: Name, attempt: number): boolean {
  if (staleNames.includes(name) && !new Prng(seed, 'stale').chance(staleShare)) return false
  if (name in lateFaults && !new Prng(seed, lateLabel).chance(lateShare)) return false
  return new Prng(seed, `${name}/${name in faults ? attempt : 0}`).chance(shares[name])
}

export function drawNames(seed: number, { with: forced = [], without = [], only }: Choice) {
  const isForced = (name: Name) => forced.includes(name) || only?.includes(name) === true
  const isAllowed = (name: Name) => !without.includes(name) && (isForced(name) || only === undefined)
  for (let attempt = 0; ; attempt++) {
    const isWanted = (name: Name) => isForced(name) || isDrawn(seed, name, attempt)
    const needsTiering = (name: string) => /^(store-|tiering-switch)/.test(name)
    let drawn = (Object.keys(shares) as Name[]).filter((name) => isAllowed(name) && isWanted(name))
    if (drawn.some((name) => isForced(name) && needsTiering(name)) && !drawn.includes('tiering')) drawn.push('tiering')
    for (const [first, second] of conflicts) {
      const loser = drawn.some((name) => isForced(name) && second.test(name)) ? first : second
      if (drawn.some((name) => first.test(name))) drawn = drawn.filter((name) => !loser.test(name))
    }
    drawn = drawn.filter((name) => drawn.includes('tiering') || !needsTiering(name))
    const result = {
      features: names.features.filter((name) => drawn.includes(name)),
      faults: names.faults.filter((name) => drawn.includes(name)),
    }
    if (result.faults.some((name) => name in faults) || attempt === 10) return result
  }
}

/** The fault of each round. */
export function drawRounds(seed: number, drawn: readonly Fault[]): Fault[] {
  const random = new Prng(seed, 'rounds')
  const short = drawn.filter((name) => name in faults)
  const rounds = Array.from({ length: short.length && random.pick([1, 2, 2, 3]) }, () => random.pick(short))
  return [...rounds, ...drawn.filter((name) => name in longFaults || name in lateFaults)]
}

/** The seeds from `first` on that have the features of `needs` by themselves, and its faults in that order. */
export function* seedsWith(needs: readonly Name[], first: number): Generator<number, never> {
  for (let seed = first; ; seed++) {
    if (!needs.every((name) => isDrawn(seed, name, 0))) continue
    const drawn = drawNames(seed, {})
    const missing = needs.filter((name) => !drawn.features.includes(name as Feature))
    for (const fault of drawRounds(seed, drawn.faults)) if (fault === missing[0]) missing.shift()
    if (missing.length === 0) yield seed
  }
}
