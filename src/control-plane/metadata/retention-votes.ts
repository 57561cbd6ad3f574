/**
 * The rules for the brokers' notes about their static retention settings (see `retention-notes.ts`).
 *
 * A broker votes with the value of its settings file, and the majority's value counts. A broker that arrives with an empty disk
 * is an exception: its file may be a forgotten default. If that file would remove more records than the cluster does, the broker
 * votes with the cluster's value. That lasts until an operator changes this setting in its file, or shortens it on a broker that counts.
 */
export type Notes = ReadonlyMap<string, string>

/** The topic keys, with their built-in defaults. */
export const builtInRetention: Notes = new Map([
  ['retention.ms', '604800000'],
  ['retention.bytes', '-1'],
  ['cleanup.policy', 'delete'],
])

const policyKey = 'cleanup.policy'
const policies = ['compact', 'delete']
const limitOf = (text: string) => (Number(text) < 0 ? Number.MAX_VALUE : Number(text))

/** The majority's value. Of two brokers, the longer limit counts. A policy needs most brokers. */
function agreedValue(key: string, votes: readonly string[]): string {
  if (key !== policyKey) return votes.toSorted((a, b) => limitOf(a) - limitOf(b))[votes.length >> 1]!
  return policies.filter((policy) => votes.filter((text) => text.includes(policy)).length * 2 > votes.length).join()
}

/** A broker without a note votes for the built-in default, but only where that keeps more records than the `votes` alone. */
export function agreedAmong(brokerCount: number, key: string, votes: readonly string[]): string {
  const implied = new Array<string>(brokerCount - votes.length).fill(builtInRetention.get(key)!)
  return saferValue(key, agreedValue(key, votes), agreedValue(key, [...votes, ...implied]))
}

/** True if `value` removes records that `other` keeps. */
export function removesMore(key: string, value: string, other: string): boolean {
  if (key !== policyKey) return limitOf(value) < limitOf(other)
  return policies.some((policy) => value.includes(policy) && !other.includes(policy))
}

/** The value that removes only the records that both remove. */
export function saferValue(key: string, own: string, agreed: string): string {
  if (!removesMore(key, own, agreed)) return own
  return key === policyKey ? policies.filter((each) => own.includes(each) && agreed.includes(each)).join() : agreed
}

export function votesOf(notes: Notes, key: string, brokerIds: readonly number[]): string[] {
  return brokerIds.flatMap((id) => notes.get(`${id}.${key}`) ?? [])
}

/** The value of the broker's file, if the broker votes with another. */
export function overruledValue(notes: Notes, key: string, brokerId: number): string | undefined {
  return notes.get(`${brokerId}.${key}.file`)
}

export interface Voter {
  readonly brokerId: number
  /** The values of its settings file, by topic key. */
  readonly file: Notes
  readonly directoryIds: readonly string[]
  /** True if it has brought an empty disk to a cluster that has topics. */
  readonly isArriving: boolean
}

/** Stands for the directories of a broker that has arrived, and waits for the others' votes. */
const noDisk = 'none'

/** The changes that make the notes current for `voter`. Null removes a note. `brokerIds` are the registered brokers. */
export function noteChanges(notes: Notes, voter: Voter, brokerIds: readonly number[]): Map<string, string | null> {
  const { brokerId, file, directoryIds } = voter
  const wanted = new Map<string, string | null>()
  const vote = (id: number, key: string, value: string, inFile: string) =>
    wanted.set(`${id}.${key}`, value).set(`${id}.${key}.file`, value === inFile ? null : inFile)
  const notedDisk = notes.get(`${brokerId}.disk`)?.split(',')
  const hasArrived = notedDisk === undefined ? voter.isArriving : !directoryIds.some((id) => notedDisk.includes(id))
  // In a cluster with the built-in defaults, the other brokers vote only once there is a note.
  const mustWait = hasArrived && votesOf(notes, policyKey, brokerIds).length === 0
  wanted.set(`${brokerId}.disk`, mustWait ? noDisk : directoryIds.join())
  for (const key of mustWait ? [] : builtInRetention.keys()) {
    const own = file.get(key)!
    if (hasArrived) {
      const agreed = agreedValue(key, votesOf(notes, key, brokerIds))
      vote(brokerId, key, removesMore(key, own, agreed) ? agreed : own, own)
    } else if (own !== (overruledValue(notes, key, brokerId) ?? notes.get(`${brokerId}.${key}`))) {
      vote(brokerId, key, own, own)
      const before = notes.get(`${brokerId}.${key}`)
      const hasCounted = before !== undefined && overruledValue(notes, key, brokerId) === undefined
      if (!hasCounted || !removesMore(key, own, before)) continue
      // The operator has shortened this broker's value, and may have nothing to edit in the file of a broker that is overruled.
      for (const id of brokerIds) {
        const theirs = id === brokerId ? undefined : overruledValue(notes, key, id)
        if (theirs === undefined || !removesMore(key, own, notes.get(`${id}.${key}`) ?? theirs)) continue
        vote(id, key, removesMore(key, theirs, own) ? own : theirs, theirs)
      }
    }
  }
  return new Map([...wanted].filter(([name, text]) => (notes.get(name) ?? null) !== text))
}
