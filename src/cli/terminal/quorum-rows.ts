/** The members of the metadata quorum, as `rookery cluster` and `rookery quorum status` list them. */
import type { QuorumDescription, QuorumMember } from '../../client/engine/index.ts'
import type { Column } from './table.ts'

interface MemberRow extends QuorumMember {
  readonly role: 'leader' | 'voter' | 'observer'
  /** Null if the leader does not know the member's log, as when the member has been down since the election. */
  readonly lag: number | null
}

export function memberRows({ leaderId, highWatermark, voters, observers }: QuorumDescription): MemberRow[] {
  const leaderEnd = voters.find(({ id }) => id === leaderId)?.logEndOffset ?? highWatermark
  const rowOf = (member: QuorumMember, role: MemberRow['role']) => {
    return { ...member, role, lag: member.logEndOffset < 0 ? null : Math.max(0, leaderEnd - member.logEndOffset) }
  }
  return [
    ...voters.map((member) => rowOf(member, member.id === leaderId ? 'leader' : 'voter')),
    ...observers.map((member) => rowOf(member, 'observer')),
  ]
}

export const progressColumns: readonly Column<MemberRow>[] = [
  { title: 'END OFFSET', value: ({ logEndOffset }) => (logEndOffset < 0 ? 'unknown' : logEndOffset), isRight: true },
  { title: 'LAG', value: ({ lag }) => lag ?? 'unknown', isRight: true },
]
