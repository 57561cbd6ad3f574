import type { Effects } from '../effects.ts'
import type { ConsumerMember } from './consumer-member.ts'

/**
 * Makes sure that the member's timer fires by its earlier deadline. A timer that fires too early is set again then, so that
 * most heartbeats cost no timer.
 */
export function watch(groupId: string, member: ConsumerMember, effects: Effects): void {
  const endMs = Math.min(member.sessionEndMs, member.rebalanceEndMs ?? Number.POSITIVE_INFINITY)
  if (member.timerEndMs !== undefined && member.timerEndMs <= endMs) return
  member.timerEndMs = endMs
  setMemberTimer(groupId, member.memberId, Math.max(0, endMs - effects.now.monotonicMs), effects)
}

export function setMemberTimer(groupId: string, memberId: string, delayMs: number, effects: Effects): void {
  effects.setTimer(`consumer\0${groupId}\0${memberId}`, delayMs, { kind: 'consumer-member', groupId, memberId })
}

/** Records an acknowledgement. It is not stored, so a timer change tells the runtime's observers of it. */
export function acknowledge(member: ConsumerMember, isAcknowledged: boolean): void {
  if (member.isAcknowledged !== isAcknowledged) member.timerEndMs = undefined
  member.isAcknowledged = isAcknowledged
}
