import { assert, dataBytes, emptyMapBytes, stringBytes } from '../../../../foundation/base/index.ts'
import {
  ConsumerProtocolSubscription,
  decodeMessage,
  MalformedRequestError,
  Reader,
} from '../../../../foundation/protocol/index.ts'
import { type KeptText, keepText, type Ticket, textOf } from '../../runtime/index.ts'
import type { Group, HeldOffsets } from '../group.ts'
import { GroupOffsets } from '../offsets.ts'
import { PendingOffsets } from '../pending-offsets.ts'
import { possibleTopicsOf } from '../possible-topics.ts'
import type { GroupMetadata, GroupMetadataRecord } from '../records.ts'
import type {
  GroupProtocol,
  GroupState,
  JoinedMember,
  JoinGroupResponse,
  MemberIdentity,
  MemberRefusal,
  OffsetCommitRequest,
} from '../types.ts'
import { Member, noBytes } from './member.ts'

type LiveState = Exclude<GroupState, 'Assigning' | 'Reconciling' | 'Dead'>

/** The states from which each state can be reached. */
const previousStates: Readonly<Record<LiveState, readonly LiveState[]>> = {
  Empty: ['PreparingRebalance', 'Empty'],
  PreparingRebalance: ['Empty', 'CompletingRebalance', 'Stable'],
  CompletingRebalance: ['PreparingRebalance'],
  // A group is Stable again after a static member came back under a new id.
  Stable: ['CompletingRebalance', 'Stable'],
}

/** The members of a group, and indexes of them. */
class Roster {
  readonly members = new Map<string, Member>()
  readonly pendingMembers = new Set<string>()
  readonly unsynced = new Set<string>()
  /** Member ids by group instance id. */
  readonly staticMembers = new Map<string, string>()
  /** How many members speak a protocol, by its name. */
  readonly speakers = new Map<string, number>()
  /** Without the assignments. */
  memberBytes = 0
  /** The assignments of the last stored generation. */
  assignmentBytes = 0
  /** The part of `memberBytes` and the part of `assignmentBytes` that are the contents of buffers. */
  metadataLength = 0
  assignmentLength = 0
}

/** Shared by all groups without members. Nothing is ever added to it. */
const noRoster = new Roster()
/** A session's timer, with its key and event. The key repeats both ids. */
const sessionBytes = 620

/**
 * The state of one group: its members, its generation and its offsets. Its methods keep these consistent with each other;
 * `ClassicGroups` has the rules.
 *
 *     Empty                no members; a group that only commits offsets stays here
 *     PreparingRebalance   members join; ends when all have, or at the rebalance timeout
 *     CompletingRebalance  the members have a generation and wait for its leader's assignment
 *     Stable               every member has, or can ask for, its assignment
 *     Dead                 not in memory: the state reported for an unknown group
 */
export class ClassicGroup implements Group {
  readonly keptId: KeptText
  readonly type = 'classic'
  readonly offsets: GroupOffsets
  readonly pendingOffsets: PendingOffsets
  countedBytes = 0
  countedIdleBytes = 0
  countedOutsideBytes = 0
  /** Most groups of an old cluster are empty, and these collections would be most of their memory. */
  #roster = noRoster
  #joinedCount = 0
  #state: LiveState = 'Empty'
  /** The state before it began to rebalance. */
  #previousState: LiveState = 'Empty'
  /** 0 or more, one more for each rebalance that ends; never goes back while the group is in memory. */
  #generation = 0
  /** Null for a group that only commits offsets. */
  #protocolType: string | null = null
  #protocolName: string | null = null
  #leaderId: string | null = null
  /** Milliseconds since 1970 of the last change of state; -1 when an old record doesn't tell. */
  #stateSinceMs = -1
  /** The log holds a generation of this group, so deleting it needs a tombstone. */
  #isStored = false
  /** Someone joined since the last time the initial rebalance was put off. */
  hasNewcomer: boolean = false
  /** It was a consumer group, and no leader has assigned since. Its record names no leader. */
  lacksLeaderAssignment: boolean = false

  constructor(groupId: string, held?: HeldOffsets) {
    this.keptId = keepText(groupId)
    this.offsets = held?.offsets ?? new GroupOffsets()
    this.pendingOffsets = held?.pendingOffsets ?? new PendingOffsets()
  }

  get groupId(): string {
    return textOf(this.keptId)
  }

  get members(): ReadonlyMap<string, Member> {
    return this.#roster.members
  }

  /** Ids given out with 'member-id-required' that have not come back yet. */
  get pendingMembers(): ReadonlySet<string> {
    return this.#roster.pendingMembers
  }

  /** Members of this generation that have not asked for their assignment. */
  get unsynced(): ReadonlySet<string> {
    return this.#roster.unsynced
  }

  get sizeBytes(): number {
    const { memberBytes, assignmentBytes } = this.#roster
    const rosterBytes = this.#roster === noRoster ? 0 : 5 * emptyMapBytes + memberBytes + assignmentBytes
    return (
      200 + stringBytes(this.#protocolType ?? '') + rosterBytes + this.offsets.sizeBytes + this.pendingOffsets.sizeBytes
    )
  }

  /** The members' part of `sizeBytes` outside the heap. Kafka Streams and wide subscriptions send 100 KB for a member. */
  get memberBufferBytes(): number {
    return this.#roster.metadataLength + this.#roster.assignmentLength
  }

  get state(): LiveState {
    return this.#state
  }

  get generation(): number {
    return this.#generation
  }

  get protocolType(): string | null {
    return this.#protocolType
  }

  get protocolName(): string | null {
    return this.#protocolName
  }

  get leaderId(): string | null {
    return this.#leaderId
  }

  get isEmpty(): boolean {
    return this.#state === 'Empty'
  }

  get isStable(): boolean {
    return this.#state === 'Stable'
  }

  get expectsMembers(): boolean {
    return this.pendingMembers.size > 0
  }

  get emptySinceMs(): number | undefined {
    return this.isEmpty && this.#protocolType !== null && this.#stateSinceMs >= 0 ? this.#stateSinceMs : undefined
  }

  /** In the first rebalance after it was Empty, which waits for more members on purpose. */
  get isFirstRebalance(): boolean {
    return this.#state === 'PreparingRebalance' && this.#previousState === 'Empty'
  }

  get isVacant(): boolean {
    return (
      this.#state === 'Empty' &&
      !this.#isStored &&
      this.offsets.size === 0 &&
      this.pendingOffsets.isEmpty &&
      this.pendingMembers.size === 0
    )
  }

  /** Members whose JoinGroup waits. */
  get joinedCount(): number {
    return this.#joinedCount
  }

  get hasEveryoneJoined(): boolean {
    return this.#joinedCount === this.members.size && this.pendingMembers.size === 0
  }

  /** The longest that any member takes to rejoin. */
  get rebalanceTimeoutMs(): number {
    let longest = 0
    for (const member of this.members.values()) longest = Math.max(longest, member.rebalanceTimeoutMs)
    return longest
  }

  isLeader(memberId: string): boolean {
    return this.#leaderId === memberId
  }

  staticMemberId(groupInstanceId: string): string | undefined {
    return this.#roster.staticMembers.get(groupInstanceId)
  }

  /** A static member must name the member id of its latest run. */
  findMember({ memberId, groupInstanceId }: MemberIdentity): Member | 'unknown-member-id' | 'fenced-instance-id' {
    if (groupInstanceId !== null) {
      const current = this.staticMemberId(groupInstanceId)
      if (current === undefined) return 'unknown-member-id'
      if (current !== memberId) return 'fenced-instance-id'
    }
    return this.members.get(memberId) ?? 'unknown-member-id'
  }

  /** A client that is not a member may commit only to an empty group, or in a transaction: older producers name no member. */
  refusalOfCommit(request: OffsetCommitRequest, isTransactional: boolean): MemberRefusal | null {
    const { generationId, memberId, groupInstanceId } = request
    if (generationId < 0 && this.isEmpty) return null
    if (generationId < 0 && memberId === '' && groupInstanceId === null)
      return isTransactional ? null : 'unknown-member-id'
    const member = this.findMember(request)
    if (!(member instanceof Member)) return member
    if (generationId !== this.#generation) return 'illegal-generation'
    // The member knows the generation from its join, but has no assignment yet.
    return this.#state === 'CompletingRebalance' && !isTransactional ? 'rebalance-in-progress' : null
  }

  /** Whether a member that speaks `protocols` fits in: each group has one type, and one protocol that all speak. */
  accepts(protocolType: string, protocols: readonly GroupProtocol[]): boolean {
    if (this.members.size === 0) return protocolType !== '' && protocols.length > 0
    return protocolType === this.#protocolType && protocols.some(({ name }) => this.#isSpokenByAll(name))
  }

  /** The first member of an empty group sets its protocol type. */
  add(member: Member, protocolType: string): void {
    if (this.members.size === 0) this.#protocolType = protocolType
    this.#leaderId ??= member.memberId
    this.#ownRoster().members.set(member.memberId, member)
    this.removePending(member.memberId)
    this.#count(member, 1)
    if (member.groupInstanceId !== null) this.#roster.staticMembers.set(member.groupInstanceId, member.memberId)
  }

  addPending(memberId: string): void {
    const roster = this.#ownRoster()
    roster.pendingMembers.add(memberId)
    roster.memberBytes += this.#sessionBytesOf(memberId)
  }

  /** Returns false if the id is not pending. */
  removePending(memberId: string): boolean {
    if (!this.#roster.pendingMembers.delete(memberId)) return false
    this.#roster.memberBytes -= this.#sessionBytesOf(memberId)
    this.#maybeDropRoster()
    return true
  }

  /** Returns false if the member had asked for its assignment before. */
  markSynced(memberId: string): boolean {
    return this.#roster.unsynced.delete(memberId)
  }

  /** Parks the member's JoinGroup. Returns its earlier parked one, if any. */
  holdJoin(member: Member, ticket: Ticket<JoinGroupResponse>): Ticket<JoinGroupResponse> | undefined {
    const older = this.takeJoin(member)
    member.joinTicket = ticket
    this.#joinedCount++
    return older
  }

  /** Removes the member's parked JoinGroup. The caller must answer it. */
  takeJoin(member: Member): Ticket<JoinGroupResponse> | undefined {
    const ticket = member.joinTicket
    if (ticket !== undefined) this.#joinedCount--
    member.joinTicket = undefined
    return ticket
  }

  setProtocols(member: Member, protocols: readonly GroupProtocol[]): void {
    this.#count(member, -1)
    member.protocols = protocols
    this.#count(member, 1)
  }

  /** The member's waiting requests must already be answered. */
  remove(member: Member): void {
    assert(member.joinTicket === undefined && member.syncTicket === undefined, 'a member that waits is not removed')
    const { memberId, groupInstanceId } = member
    this.#roster.members.delete(memberId)
    this.#roster.unsynced.delete(memberId)
    this.#count(member, -1)
    if (groupInstanceId !== null && this.#roster.staticMembers.get(groupInstanceId) === memberId) {
      this.#roster.staticMembers.delete(groupInstanceId)
    }
    if (this.isLeader(memberId)) this.#leaderId = this.members.keys().next().value ?? null
    this.#maybeDropRoster()
  }

  /** Puts a static member's new run in the place of the old one: leadership, assignment and its place in the order stay. */
  replace(old: Member, member: Member): void {
    const wasLeader = this.isLeader(old.memberId)
    const order = [...this.members.values()]
    const later = order.slice(order.indexOf(old) + 1)
    const protocolType = this.#protocolType ?? ''
    this.remove(old)
    this.add(member, protocolType)
    member.assignment = old.assignment
    if (wasLeader) this.#leaderId = member.memberId
    for (const each of later) this.#moveToEnd(each)
  }

  #moveToEnd(member: Member): void {
    this.#roster.members.delete(member.memberId)
    this.#roster.members.set(member.memberId, member)
  }

  /** The leader stays when it has joined; otherwise the first member that has takes over. False: no member has joined. */
  electJoinedLeader(): boolean {
    if (this.#leaderId !== null && this.members.get(this.#leaderId)?.joinTicket !== undefined) return true
    for (const member of this.members.values()) {
      if (member.joinTicket === undefined) continue
      this.#leaderId = member.memberId
      return true
    }
    return false
  }

  /**
   * Chooses the next generation's protocol. Each member votes for its favourite among those that all support. The leader's
   * preference breaks a tie.
   */
  chooseProtocol(): string {
    const votes = new Map<string, number>()
    for (const member of this.members.values()) {
      const vote = member.protocols.find(({ name }) => this.#isSpokenByAll(name))
      assert(vote !== undefined, 'the members of a group have a protocol in common')
      votes.set(vote.name, (votes.get(vote.name) ?? 0) + 1)
    }
    const leader = this.#leaderId === null ? undefined : this.members.get(this.#leaderId)
    assert(leader !== undefined, 'a group with members has a leader')
    let chosen: string | undefined
    for (const { name } of leader.protocols) {
      const count = votes.get(name)
      if (count !== undefined && (chosen === undefined || count > votes.get(chosen)!)) chosen = name
    }
    assert(chosen !== undefined, 'the leader speaks what all members speak')
    return chosen
  }

  becomePreparingRebalance(nowMs: number): void {
    this.#previousState = this.#state
    this.lacksLeaderAssignment = false
    this.#become('PreparingRebalance', nowMs)
    this.#roster.unsynced.clear()
  }

  /** Starts a new generation once all members have joined. */
  becomeCompletingRebalance(nowMs: number): void {
    this.#become('CompletingRebalance', nowMs)
    this.#generation++
    this.#protocolName = this.chooseProtocol()
    this.#roster.unsynced.clear()
    for (const member of this.members.values())
      if (member.joinTicket !== undefined) this.#roster.unsynced.add(member.memberId)
  }

  /** Starts an empty generation after the last member has left. */
  becomeEmpty(nowMs: number): void {
    assert(this.members.size === 0, 'an empty group has no members')
    this.#become('Empty', nowMs)
    this.#generation++
    this.#protocolName = null
    this.#leaderId = null
    this.#roster.unsynced.clear()
  }

  /** The generation as it will be once the leader's `assignments` (by member id) are stored. */
  recordWith(assignments: ReadonlyMap<string, Buffer>, nowMs: number): GroupMetadataRecord {
    const protocolName = this.#protocolName
    return this.#record({
      generation: this.#generation,
      protocol: protocolName,
      leader: this.#leaderId,
      currentStateTimestamp: nowMs,
      members: [...this.members.values()].map((member) => ({
        memberId: member.memberId,
        groupInstanceId: member.groupInstanceId,
        clientId: member.clientId,
        clientHost: member.clientHost,
        rebalanceTimeout: member.rebalanceTimeoutMs,
        sessionTimeout: member.sessionTimeoutMs,
        subscription: member.metadataFor(protocolName),
        assignment: assignments.get(member.memberId) ?? noBytes,
      })),
    })
  }

  /** The record of the empty generation that `becomeEmpty` starts. */
  recordWithoutMembers(nowMs: number): GroupMetadataRecord {
    const generation = this.#generation + 1
    return this.#record({ generation, protocol: null, leader: null, currentStateTimestamp: nowMs, members: [] })
  }

  tombstones(): GroupMetadataRecord[] {
    return [{ kind: 'group', groupId: this.groupId, value: null }]
  }

  #record(value: Omit<GroupMetadata, 'protocolType'>): GroupMetadataRecord {
    return { kind: 'group', groupId: this.groupId, value: { protocolType: this.#protocolType ?? '', ...value } }
  }

  /** Replays a generation. If this coordinator wrote it, only the assignments and the state change. */
  replay(value: GroupMetadata): void {
    const { generation, protocolType, protocol, leader, members } = value
    this.#generation = generation
    const memberIds = new Set(members.map(({ memberId }) => memberId))
    for (const member of this.members.values()) if (!memberIds.has(member.memberId)) this.remove(member)
    for (const record of members) {
      const stored = Member.fromRecord(record, protocol)
      const member = this.members.get(record.memberId) ?? stored
      if (member === stored) this.add(member, protocolType)
      else this.#moveToEnd(member) // all in the order of the record
      member.sessionTimeoutMs = stored.sessionTimeoutMs
      member.rebalanceTimeoutMs = stored.rebalanceTimeoutMs
      // A live member keeps its full protocol list. A member from an older record has another protocol, which is replaced.
      if (!member.says(stored.protocols[0]!)) this.setProtocols(member, stored.protocols)
      member.assignment = record.assignment
    }
    this.#protocolType = protocolType === '' ? null : protocolType
    this.#protocolName = protocol
    if (leader !== null && this.members.has(leader)) this.#leaderId = leader
    if (members.length === 0) this.#leaderId = null
    this.#state = members.length > 0 ? 'Stable' : 'Empty'
    this.#stateSinceMs = value.currentStateTimestamp
    this.#isStored = true
    this.lacksLeaderAssignment = leader === null && members.length > 0
    if (members.length === 0) this.#roster.unsynced.clear()
    else this.#countAssignments(members)
  }

  /** Replays a group's tombstone. Only its offsets remain, if any. */
  replayRemoval(): void {
    for (const member of this.members.values()) this.remove(member)
    this.#state = 'Empty'
    this.#protocolType = null
    this.#protocolName = null
    this.#leaderId = null
    this.#isStored = false
  }

  /** All members with their metadata for the chosen protocol, for the leader's response. */
  describeJoined(): readonly JoinedMember[] {
    return [...this.members.values()].map((member) => ({
      memberId: member.memberId,
      groupInstanceId: member.groupInstanceId,
      metadata: member.metadataFor(this.#protocolName),
    }))
  }

  /**
   * Topics that the members of a group of consumers read; undefined when the group is of another kind, has chosen no
   * protocol yet, or has a member whose subscription isn't understood.
   */
  subscribedTopics(): ReadonlySet<string> | undefined {
    if (this.#protocolType !== 'consumer' || this.#protocolName === null) return undefined
    const topics = new Set<string>()
    for (const member of this.members.values()) {
      const subscribed = topicsOf(member.metadataFor(this.#protocolName))
      if (subscribed === undefined) return undefined
      for (const topic of possibleTopicsOf(subscribed)) topics.add(topic)
    }
    return topics
  }

  /** False if that is unknown. Whole subscriptions cannot be compared, because a restart changes their user data. */
  differInTopics(left: Member, right: Member): boolean {
    if (this.#protocolType !== 'consumer') return false
    const [ofLeft, ofRight] = [left, right].map((member) => topicsOf(member.metadataFor(this.#protocolName)))
    if (ofLeft === undefined || ofRight === undefined) return false
    const [leftSet, rightSet] = [new Set(possibleTopicsOf(ofLeft)), new Set(possibleTopicsOf(ofRight))]
    return leftSet.size !== rightSet.size || [...leftSet].some((topic) => !rightSet.has(topic))
  }

  #become(state: LiveState, nowMs: number): void {
    assert(previousStates[state].includes(this.#state), `a group that is ${this.#state} cannot become ${state}`)
    this.#state = state
    this.#stateSinceMs = nowMs
  }

  #isSpokenByAll(protocolName: string): boolean {
    return this.#roster.speakers.get(protocolName) === this.members.size
  }

  #ownRoster(): Roster {
    if (this.#roster === noRoster) this.#roster = new Roster()
    return this.#roster
  }

  #maybeDropRoster(): void {
    if (this.members.size === 0 && this.pendingMembers.size === 0) this.#roster = noRoster
  }

  #sessionBytesOf(memberId: string): number {
    return sessionBytes + 2 * stringBytes(memberId) + stringBytes(this.groupId)
  }

  #countAssignments(members: GroupMetadata['members']): void {
    this.#roster.assignmentBytes = members.reduce((sum, { assignment }) => sum + dataBytes(assignment), 0)
    this.#roster.assignmentLength = members.reduce((sum, { assignment }) => sum + assignment.length, 0)
  }

  #count(member: Member, change: 1 | -1): void {
    this.#roster.memberBytes += change * (member.sizeBytes + this.#sessionBytesOf(member.memberId))
    for (const { name, metadata } of member.protocols) {
      this.#roster.metadataLength += change * metadata.length
      const count = (this.#roster.speakers.get(name) ?? 0) + change
      if (count === 0) this.#roster.speakers.delete(name)
      else this.#roster.speakers.set(name, count)
    }
  }
}

/** The version in front is not checked: later ones only add fields at the end. */
function topicsOf(subscription: Buffer): readonly string[] | undefined {
  try {
    const reader = new Reader(subscription)
    if (reader.int16() < 0) return undefined
    return decodeMessage(ConsumerProtocolSubscription, 0, reader).topics
  } catch (error) {
    if (error instanceof MalformedRequestError) return undefined
    throw error
  }
}
