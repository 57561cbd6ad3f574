import { boolean, enumOf, list, long, string } from './keys.ts'

const mirrorStates = ['following', 'promoting', 'closing', 'promoted'] as const
export type MirrorState = (typeof mirrorStates)[number]

/** The keys of a topic that is a copy. Kafka lacks them, so a topic lists them only if it sets them. */
export const mirrorTopicKeys = {
  mirrorSource: string('mirror.source', {
    default: '',
    role: 'state',
    doc: 'Set by `rookery mirror`, `restore` and `strays refill`: it names the original topic. Clients cannot write until the promotion',
  }),
  mirrorState: enumOf('mirror.state', {
    oneOf: mirrorStates,
    default: 'following',
    role: 'state',
    doc: 'The state of a topic with mirror.source. While it is promoting or closing, producers and new group members get a retriable error',
  }),
  mirrorCaughtUpMs: long('mirror.caught.up.ms', {
    default: 0,
    min: 0,
    role: 'state',
    doc: 'A time at which the copy of a compacted topic was complete. A mirror that returns much later may have missed tombstones',
  }),
  mirrorPromotedOffsets: list('mirror.promoted.offsets', {
    default: [],
    elements: /^\d{1,16}$/,
    repeats: true,
    role: 'state',
    doc: 'The end offset of each partition at the promotion',
  }),
  mirrorCopied: list('mirror.copied', {
    default: [],
    elements: /^[\w-]{1,32}$/,
    repeats: true,
    role: 'state',
    doc: 'Fingerprints of the settings, groups, ACLs and quotas that a mirror has made here. It removes only these',
  }),
  mirrorFinishedOffsets: list('mirror.finished.offsets', {
    default: [],
    elements: /^\d{1,16}$/,
    repeats: true,
    role: 'state',
    doc: "The source's end offsets at `rookery mirror finish`. The topic then lists its state only to a request that names the keys",
  }),
  mirrorPausedSchedule: boolean('mirror.paused.schedule', {
    default: false,
    role: 'state',
    doc: 'A move or a restore has set schedule.paused, so it outlasts a request that replaces all settings',
  }),
}

/** The `mirrorSource` of the appends that a closing topic takes. Running mirrors don't use it, and so are fenced. */
export function closingWriterOf(source: string): string {
  return `closing ${source}`
}

/** The topic whose set-aside logs fill a new one, and the newest leader epoch in them. */
interface RefillSource {
  readonly topicId: string
  readonly leaderEpoch: number
}

/** The value of `mirror.source` for a refill. A mirror and a restore have `<cluster id>/<topic id>` there. */
export function refillSourceText({ topicId, leaderEpoch }: RefillSource): string {
  return `strays/${topicId}/${leaderEpoch}`
}

/** Undefined unless the topic was refilled. `own` holds its own settings. */
export function refillSourceOf(own: ReadonlyMap<string, string | null>): RefillSource | undefined {
  const match = /^strays\/([\w-]{22})\/(\d{1,10})$/.exec(own.get(mirrorTopicKeys.mirrorSource.name) ?? '')
  return match === null ? undefined : { topicId: match[1]!, leaderEpoch: Number(match[2]) }
}

/** True for a copy that clients cannot write to yet. `own` holds a topic's own settings. */
export function isUnpromotedCopy(own: ReadonlyMap<string, string>): boolean {
  return Boolean(own.get(mirrorTopicKeys.mirrorSource.name)) && own.get(mirrorTopicKeys.mirrorState.name) !== 'promoted'
}

/** `own` holds a topic's own settings. */
export function isPromotingTopic(own: ReadonlyMap<string, string>): boolean {
  const state = own.get(mirrorTopicKeys.mirrorState.name)
  return (state === 'promoting' || state === 'closing') && own.has(mirrorTopicKeys.mirrorSource.name)
}

/** True if a promotion has taken a copy in `state` beyond `lastState`. */
export function isPastMirrorState(state: string | undefined, lastState: string): boolean {
  const order = ['following', 'promoting', 'closing', 'promoted']
  return order.indexOf(state ?? '') > order.indexOf(lastState)
}

/** True after `rookery mirror finish`. `own` holds a topic's own settings. */
export function isFinishedCopy(own: ReadonlyMap<string, string>): boolean {
  return Boolean(own.get(mirrorTopicKeys.mirrorFinishedOffsets.name))
}

/** The first letter of an entry of `mirror.copied`. */
export const copiedLetters = { topicSettings: 't', groups: 'o', groupSettings: 'g', acls: 'a', quotas: 'q' } as const

/**
 * An entry of `mirror.copied`: the source has deleted the original topic. It has the letter of a topic's settings, so a mirror of
 * any release leaves it on its topic, and drops it if the original turns up again.
 */
export const sourceDeletedEntry = 'topic-deleted'
