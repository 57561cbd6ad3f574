/**
 * The one judge of a partition's copies: which replica leads, or what the partition waits for. Every election by the
 * controller asks this table, except that a preferred election tries the first replica of the ISR before it.
 *
 * The columns:
 *
 *   member    The best replica that the metadata trusts to have every acknowledged record (see `ReplicaState`).
 *             A replica that fell behind while the others took writes is not a member, however sound its log is.
 *               ahead      it can lead, and has reported committed records that the present leader lacks
 *               in-sync    it can lead, and is in the ISR
 *               eligible   it can lead, and is in the ELR: it left the ISR, but nothing has been acknowledged since
 *               away       there is one, but its broker is down or its directory is offline
 *               none       every member has lost records, or is damaged or unreadable. The ISR still names one of them, only
 *                          because it cannot be empty
 *   unclean   True if acknowledged records may be given up: `unclean.leader.election.enable` is on, or an operator has run
 *             `rookery leaders elect --unclean`.
 *   reports   The brokers of a partition without a leader describe their logs: sound (no fault is known, but it may be old),
 *             damaged (readable up to a fault) or unreadable (it cannot be opened).
 *               all        every replica is described
 *               due        a running broker has not reported yet
 *               partial    all running brokers have, but another replica is down or offline
 *               unused     logs are not compared, and the last leader counts as the longest. The partition has one replica,
 *                          or an unclean election has only one running replica to take
 *   longest   The longest sound log on a running broker.
 *               complete   no other replica can have acknowledged records that it lacks
 *               doubtful   another may have. An unreadable log always may, because its length is unknown. A damaged log may
 *                          if it is longer, counting the records behind its damage, or if the damage hides its end
 *               none       there is no such log
 *
 * `longest-log.ts` compares the logs. For a partition that waits, `rookery doctor` and the console show the row's reason,
 * what each replica has reported, and what ends the wait (`client/engine/admin/waiting-partitions.ts`).
 */
import { assert } from '../../../foundation/base/index.ts'

export interface ElectionFacts {
  readonly member: 'ahead' | 'in-sync' | 'eligible' | 'away' | 'none'
  readonly unclean: boolean
  readonly reports: 'all' | 'due' | 'partial' | 'unused'
  readonly longest: 'complete' | 'doubtful' | 'none'
}

export type Outcome =
  | readonly ['elect', 'member' | 'longest']
  | readonly ['wait for a broker', 'member-away' | 'report-due' | 'replica-away']
  | readonly ['wait for an operator', 'records-at-risk' | 'no-sound-log']

/** Matches any value. */
const _ = undefined
type Cell<Column extends keyof ElectionFacts> = readonly ElectionFacts[Column][] | undefined
type Row = readonly [Cell<'member'>, boolean | undefined, Cell<'reports'>, Cell<'longest'>, ...Outcome]

// biome-ignore format: the rows are aligned as a table
const rows: readonly Row[] = [
  // member          unclean reports                longest                   outcome

  // A trusted member has every acknowledged record. The present leader stays, unless another member is ahead of it.
  [['ahead'],        _,      _,                     _,                        'elect', 'member'],
  [['in-sync'],      _,      _,                     _,                        'elect', 'member'],
  [['eligible'],     _,      _,                     _,                        'elect', 'member'],
  [['away'],         false,  _,                     _,                        'wait for a broker', 'member-away'],

  // No replica is trusted. Any of them may be the one that has kept all records, so each must be seen.
  [['none'],         false,  ['due'],               _,                        'wait for a broker', 'report-due'],
  [['none'],         false,  ['partial'],           _,                        'wait for a broker', 'replica-away'],
  [['none'],         false,  ['unused'],            ['doubtful', 'none'],     'wait for a broker', 'replica-away'],
  [['none'],         false,  ['all', 'unused'],     ['complete'],             'elect', 'longest'],
  // Nobody leads. The operator either makes a damaged log readable (`rookery log repair`, on its stopped node), or gives up
  // its records with an unclean election, which takes the rows below. The damaged logs are then set aside, not deleted.
  [['none'],         false,  ['all'],               ['doubtful'],             'wait for an operator', 'records-at-risk'],
  [['none'],         false,  ['all'],               ['none'],                 'wait for an operator', 'no-sound-log'],

  // An unclean election waits only for running brokers. A damaged log never leads, since followers could not copy it.
  [['away', 'none'], true,   ['due'],               _,                        'wait for a broker', 'report-due'],
  [['away', 'none'], true,   ['all'],               ['complete', 'doubtful'], 'elect', 'longest'],
  [['away', 'none'], true,   ['partial', 'unused'], ['complete', 'doubtful'], 'elect', 'longest'],
  [['away', 'none'], true,   ['partial', 'unused'], ['none'],                 'wait for a broker', 'replica-away'],
  [['away', 'none'], true,   ['all'],               ['none'],                 'wait for an operator', 'no-sound-log'],
]

export function outcomeOf(facts: ElectionFacts): Outcome {
  const row = rows.find((each) => matches(each, facts))
  assert(row !== undefined, 'the table has a row for all facts')
  const [, , , , ...outcome] = row
  return outcome
}

/** A test shows that it is always 1. */
export function matchCount(facts: ElectionFacts): number {
  return rows.filter((row) => matches(row, facts)).length
}

function matches([member, unclean, reports, longest]: Row, facts: ElectionFacts): boolean {
  return (
    (member?.includes(facts.member) ?? true) &&
    (unclean ?? facts.unclean) === facts.unclean &&
    (reports?.includes(facts.reports) ?? true) &&
    (longest?.includes(facts.longest) ?? true)
  )
}
