/**
 * Works out the columns of `election-table.ts` for one partition, and names the brokers that the outcome concerns.
 *
 * Usually the metadata knows a replica with every acknowledged record: a member of the ISR, or of the eligible leader replicas
 * (ELR). If one can lead, it does, and no log is looked at. The hard case comes when all of them have lost records or are
 * damaged. Then only the logs themselves can tell who has the most, so each broker reports its log.
 *
 * Say that broker 1 has a sound log that ends at offset 900, and that broker 2 cannot open its log. Electing broker 1 as "the
 * longest readable log" would be simple. But broker 2 may have 1,000 records, and as a follower it would have to give up the
 * last 100. So an unreadable log counts as possibly longer than any other, and the result is 'doubtful'. The table then makes
 * the partition wait for an operator, unless unclean elections are allowed. A damaged log counts in the same way if its
 * records, also those behind the damage, may reach further than the best sound log.
 *
 * No comparison is made before every running broker has reported. A broker that is down makes the reports 'partial'.
 */
import { assert, type BrokerId, type LeaderEpoch } from '../../../foundation/base/index.ts'
import {
  isTrusted,
  type Membership,
  type PartitionImage,
  type ReportedLog,
  replicaStateOf,
} from '../../metadata/index.ts'
import { type ElectionFacts, type Outcome, outcomeOf } from './election-table.ts'
import { type Candidate, longestLog, mayHoldMore, soundPartOf } from './longest-log.ts'

/** A partition's replicas, as the change that is being decided leaves them. */
export interface Copies {
  /** Before the change. It tells who leads, and who was in sync last. */
  readonly partition: PartitionImage
  readonly replicas: readonly BrokerId[]
  readonly members: Membership
  readonly unclean: boolean
  /** False if the partition has one replica. */
  readonly comparesLogs: boolean
  /** A replica that has just reported committed records that the leader lacks. */
  readonly ahead: BrokerId | undefined
  /** A replica that has just turned out to be damaged, or to have lost records. */
  readonly lost: BrokerId | undefined
  mayLead(brokerId: BrokerId): boolean
  isRegistered(brokerId: BrokerId): boolean
  logOf(brokerId: BrokerId): ReportedLog | undefined
}

export type WaitReason = Exclude<Outcome[1], 'member' | 'longest'>

export type Judgement =
  | { readonly leader: BrokerId; readonly as: 'ahead' | 'in-sync' | 'eligible' | 'longest' }
  /** `brokerIds` are awaited, or have the logs that an operator must look at. */
  | { readonly leader: undefined; readonly reason: WaitReason; readonly brokerIds: readonly BrokerId[] }

export function judgeCopies(copies: Copies): Judgement {
  const { member, memberId } = bestMemberOf(copies)
  // The table ignores the logs if a member can lead. A failover of thousands of partitions should not compare them.
  const logs = memberId === undefined ? compareLogs(copies) : uncompared
  const [action, detail] = outcomeOf({ member, unclean: copies.unclean, reports: logs.reports, longest: logs.longest })
  if (action !== 'elect') {
    const trusted = copies.replicas.filter((id) => isTrusted(copies.members, id))
    return { leader: undefined, reason: detail, brokerIds: detail === 'member-away' ? trusted : logs.brokerIds }
  }
  if (detail === 'longest') {
    assert(logs.longestId !== undefined && copies.mayLead(logs.longestId), 'the longest log can lead')
    return { leader: logs.longestId, as: 'longest' }
  }
  assert(memberId !== undefined && isTrusted(copies.members, memberId), 'a member that leads is trusted')
  assert(member !== 'away' && member !== 'none', 'a member that leads is running')
  return { leader: memberId, as: member }
}

function bestMemberOf(copies: Copies): { readonly member: ElectionFacts['member']; readonly memberId?: BrokerId } {
  const { partition, replicas, members, ahead, mayLead } = copies
  if (ahead !== undefined && isTrusted(members, ahead) && mayLead(ahead)) return { member: 'ahead', memberId: ahead }
  const isInSync = (id: BrokerId) => replicaStateOf(members, id) === 'in-sync' && mayLead(id)
  const inSync = isInSync(partition.leader) ? partition.leader : replicas.find(isInSync)
  if (inSync !== undefined) return { member: 'in-sync', memberId: inSync }
  const eligible = members.elr.find(mayLead)
  if (eligible !== undefined) return { member: 'eligible', memberId: eligible }
  return { member: replicas.some((id) => isTrusted(members, id)) ? 'away' : 'none' }
}

interface Comparison extends Pick<ElectionFacts, 'reports' | 'longest'> {
  readonly longestId: BrokerId | undefined
  /** The replicas that stand in the way of a clean election. */
  readonly brokerIds: readonly BrokerId[]
}

const uncompared: Comparison = { reports: 'unused', longest: 'none', longestId: undefined, brokerIds: [] }

function compareLogs(copies: Copies): Comparison {
  const { partition, replicas, members, mayLead, logOf } = copies
  const running = replicas.filter(mayLead)
  const due = running.filter((id) => logOf(id) === undefined)
  const hasNoChoice = copies.unclean && running.length === 1 && due.length === 1 && due[0] !== copies.lost
  if (!copies.comparesLogs || hasNoChoice) {
    const lastLeader = members.isr.find(mayLead)
    const longest = lastLeader !== undefined ? 'complete' : running.length > 0 ? 'doubtful' : 'none'
    return { reports: 'unused', longest, longestId: lastLeader ?? running[0], brokerIds: members.isr }
  }
  if (due.length > 0) return { ...uncompared, reports: 'due', brokerIds: due }

  const logs = new Map(replicas.flatMap((id) => seenLog(partition, id, logOf(id))))
  const candidates = [...logs].flatMap(([brokerId, log]): Candidate[] => {
    if (log.state === 'damaged') return [{ brokerId, log: soundPartOf(partition, log), mayLead: false }]
    return 'epochs' in log ? [{ brokerId, log, mayLead: log.state === 'sound' && mayLead(brokerId) }] : []
  })
  const ofAll = longestLog(partition, candidates)
  const electable = candidates.filter((each) => each.mayLead)
  const best = ofAll?.mayLead && !copies.unclean ? ofAll : longestLog(partition, electable)
  const faulty = [...logs].filter(
    ([id, log]) => log.state !== 'sound' && (!best || id === ofAll?.brokerId || mayHoldMore(partition, id, log, best)),
  )
  const longest = best === undefined ? 'none' : faulty.length > 0 ? 'doubtful' : 'complete'
  // A broker may have stopped since it reported the longest log.
  const away = replicas.filter((id) =>
    logs.has(id) ? id === ofAll?.brokerId && logs.get(id)?.state === 'sound' && !mayLead(id) : copies.isRegistered(id),
  )
  if (away.length > 0) return { reports: 'partial', longest, longestId: best?.brokerId, brokerIds: away }
  return { reports: 'all', longest, longestId: best?.brokerId, brokerIds: faulty.map(([id]) => id) }
}

/** A replica's entry in the comparison; none if its report tells nothing about its records. */
function seenLog(partition: PartitionImage, id: BrokerId, log: ReportedLog | undefined): [BrokerId, ReportedLog][] {
  if (log === undefined || log.state === 'offline' || log.state === 'newer-than-metadata') return []
  if (log.state !== 'sound') return [[id, log]]
  // No checksum covers a batch's epoch, and no leader has had this one yet.
  const wrong = log.epochs.find(({ epoch }) => epoch > partition.leaderEpoch)
  if (wrong === undefined) return [[id, log]]
  const epochs = { soundEpoch: -1 as LeaderEpoch, lastEpoch: -1 as LeaderEpoch }
  const { endOffset, highWatermark } = log
  return [[id, { state: 'damaged', soundEndOffset: wrong.startOffset, endOffset, highWatermark, ...epochs }]]
}
