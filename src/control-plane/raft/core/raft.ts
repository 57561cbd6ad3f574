/**
 * The Raft algorithm for one member of the quorum: elections, the replication of the log, and changes of the voters. "Thesis"
 * means Ongaro's dissertation, "Consensus: Bridging Theory and Practice".
 *
 * Raft's faults show only in rare orders of messages, timeouts and crashes. A test can produce such an order only if it
 * controls all of them. So this class has no clock, no I/O and no promise. Its host, `RaftNode`, feeds it with `step` (a
 * message), `tick` (time) and `propose`. The host then calls `ready`, writes and sends what the result says, and calls
 * `advance`. More input may come between those two calls. Its effects are in the next `Ready`.
 *
 * For example, the leader of three voters gets a proposal. `ready` returns the new entry to write, and an append for each
 * follower. One follower confirms the entry at once. That is still only one copy, because the leader's own copy counts only
 * when `advance` says that it is on disk. Then two of three have the entry, and the next `Ready` hands it out as committed. A
 * node's own vote counts by the same rule. A quorum of one needs no code of its own: it is its own majority.
 *
 *     follower --election timeout--> preCandidate --a majority would vote--> candidate --a majority has voted--> leader
 *
 * A node becomes a follower again when it sees a higher term, or a leader of its own term.
 *
 * In plain Raft, a node that times out raises its term at once. A node that was cut off for a minute would return with a high
 * term, and unseat a healthy leader. Three rules prevent that:
 *
 * - Pre-vote (thesis §9.6): a node raises its term only after a majority has said that it would vote for the node.
 * - Stickiness: a node that has heard from its leader within an election timeout ignores other candidates. With pre-vote alone,
 *   a node that has lost only its link to the leader could unseat the leader again and again.
 * - Check quorum: a leader that has not heard from a majority within an election timeout steps down. Otherwise the first two
 *   rules could keep a useless leader in office.
 *
 * A vote is answered only once it is on disk, which may take longer than any timeout. So a candidate whose time is up goes on
 * counting the votes of its term during its next pre-vote. If a majority had not even answered, it also waits longer next time.
 *
 * The last 'config' entry of the log names the voters (thesis §4), each by node id and directory id. So a voter that returns
 * with an empty disk is another node, whose vote does not count. Such nodes are observers: they get the log if they ask for it,
 * and never campaign. They still answer vote requests, because an entry that they have not seen yet may have made them voters.
 * A leader that removes itself goes on until that entry is committed.
 */

import { assert, type Uuid, unreachable } from '../../../foundation/base/index.ts'
import type { Random } from '../../../foundation/platform/index.ts'
import { contradicts, divergedError } from './divergence.ts'
import { ElectionTimer } from './election-timer.ts'
import type { ElectionEvent, LostLeader, RoleCause, VoteRefusal } from './events.ts'
import { type Draft, Followers } from './followers.ts'
import type { RaftLog } from './log.ts'
import { encodeMembership, hasVoter, votersChanged } from './membership.ts'
import type { MembershipOutcome, MembershipRefusal, ProposeOutcome, TransferRefusal } from './outcomes.ts'
import type { Progress, ProgressView } from './progress.ts'
import { majority, reachedByMajority, tally } from './quorum.ts'
import { SnapshotReceiver } from './snapshot-receiver.ts'
import type {
  AppendMessage,
  AppendResponseMessage,
  Entry,
  HardState,
  LogIndex,
  Membership,
  Message,
  NodeId,
  PartialSnapshot,
  Proposal,
  RaftConfig,
  Ready,
  Role,
  Snapshot,
  SnapshotChunkMessage,
  SnapshotChunkResponseMessage,
  SoftState,
  Term,
  VoteMessage,
} from './types.ts'

export interface RaftCoreOptions {
  readonly id: NodeId
  /** Id of this node's disk. The node is a voter only if the membership has both ids. */
  readonly directoryId: Uuid
  readonly config: RaftConfig
  /** As read from the disk; the core owns it from here on. */
  readonly log: RaftLog
  readonly hardState: HardState
  /** The leader's snapshot, as far as it had come before a restart. */
  readonly partialSnapshot?: PartialSnapshot | undefined
  readonly random: Pick<Random, 'int'>
}

/** Work handed to the host by the last `Ready`, pending until `advance`. */
interface InProgress {
  readonly hardState: HardState
  readonly lastEntry: Entry | undefined
  readonly snapshotIndex: LogIndex | undefined
  readonly handedOutIndex: LogIndex
}

const noTerm = 0 as Term
const noIndex = 0 as LogIndex

/** Quick campaigns after a known leader crash, before the full election timeout applies again. */
const quickCampaigns = 5
/** Range of the random delay before a quick campaign, wide enough that two nodes rarely collide. */
const quickCampaignTicks = 3
/** The votes need a round trip and two synced writes. */
const quickVoteTicks = 4
/** A candidate's timeout doubles at most this often. */
const maxTimeoutDoublings = 2
/** Limit on `awaitSlowVotes` and `recentVoteTicks`, in election timeouts. */
const maxVoteTimeouts = 5
/** For this many election timeouts, the duration of an election counts as an estimate of the next one's. */
const recentTimeouts = 60

/** One member of the quorum. The header of this file has its states and its rules. */
export class RaftCore {
  readonly id: NodeId
  readonly directoryId: Uuid
  readonly #config: RaftConfig
  readonly #log: RaftLog
  readonly #random: Pick<Random, 'int'>

  #term: Term
  #votedFor: NodeId | null
  #votedDirectoryId: Uuid | null
  #role: Role = 'follower'
  #leaderId: NodeId | null = null
  #lostLeader: LostLeader | undefined
  /** The leader that was last reported as crashed, until a leader is heard. Only `lostLeader` depends on it. */
  #crashedId: NodeId | undefined
  /** Nodes to ask for the log, besides the known voters. */
  #contacts: readonly NodeId[] = []

  /** Ticks since start: the core's only notion of time. */
  #ticks = 0
  readonly #electionTimer = new ElectionTimer()
  #heartbeatElapsed = 0
  #observersHeartbeatTick = 0
  /** The leader reported as crashed, and its term. Cleared when any leader is heard. */
  #forgotten: { readonly leader: NodeId; readonly term: Term } | undefined
  #quickCampaignsLeft = 0
  #hintsBelievedFromTick = 0
  /** Responses to the present campaign, the own one included. */
  readonly #votes = new Map<NodeId, boolean>()
  /** Pre-candidate only: the responses to its campaign in the present term, which has timed out. */
  #lateVotes: Map<NodeId, boolean> | undefined
  /** Campaigns since the last leader that timed out before a majority had answered. A split vote doesn't count. */
  #campaignsWithoutResponse = 0
  /** When the last campaign asked for votes, and when it was won. */
  readonly #campaign = { beganTick: 0, wonTick: 0 }
  readonly #followers: Followers
  /** Leader only: the leadership transfer in progress. */
  #transfer: { readonly to: NodeId; readonly deadlineTick: number; isAsked: boolean } | undefined
  readonly #snapshotReceiver: SnapshotReceiver
  /** Leader only: payload in (commitIndex, lastIndex]. */
  #uncommittedBytes = 0
  /** Leader only: followers are to be told of new entries or a new commit index when the next `Ready` is made. */
  #broadcastPending: boolean = false

  #messages: Message[] = []
  readonly #events: ElectionEvent[] = []
  #inProgress: InProgress | undefined
  #toldHardState: HardState
  #toldSoftState: SoftState = { role: 'follower', leaderId: null }
  #toldMembership: Membership

  constructor({ id, directoryId, config, log, hardState, partialSnapshot, random }: RaftCoreOptions) {
    assert(config.electionTicks > config.heartbeatTicks, 'several heartbeats fit in an election timeout')
    this.id = id
    this.directoryId = directoryId
    this.#config = config
    this.#log = log
    this.#random = random
    this.#term = hardState.term
    this.#votedFor = hardState.votedFor
    this.#votedDirectoryId = hardState.votedDirectoryId
    this.#toldHardState = hardState
    this.#toldMembership = log.membership
    this.#snapshotReceiver = new SnapshotReceiver(partialSnapshot)
    this.#followers = new Followers({
      id,
      directoryId,
      config,
      log,
      ticks: () => this.#ticks,
      send: (to, draft) => this.#send(to, draft),
    })
    this.#resetElectionTimer()
  }

  get role(): Role {
    return this.#role
  }

  get term(): Term {
    return this.#term
  }

  get leaderId(): NodeId | null {
    return this.#leaderId
  }

  /** Undefined until this node has given up a leader. The report of a crash may come after that, or not be acted on. */
  get lostLeader(): LostLeader | undefined {
    const lost = this.#lostLeader
    const isVague = lost?.cause === 'leader-silent' || lost?.cause === 'higher-term'
    return isVague && lost.id === this.#crashedId ? { id: lost.id, cause: 'leader-crashed' } : lost
  }

  get votedFor(): NodeId | null {
    return this.#votedFor
  }

  /** The latest membership in the log, committed or not. */
  get membership(): Membership {
    return this.#log.membership
  }

  get hasVote(): boolean {
    return hasVoter(this.#log.membership, this.id, this.directoryId)
  }

  /**
   * A voter whose removal is uncommitted may still campaign: it may be the only one whose log is long enough (thesis
   * §4.2.2). Its own vote isn't counted.
   *
   * The core does not rely on a stored commit index, so after a restart that index may lie before the entry that added
   * this node. The committed membership and the latest one then both lack the node, while other voters still need its vote.
   */
  get #mayCampaign(): boolean {
    return this.hasVote || this.#log.membershipsSinceCommit.some((each) => hasVoter(each, this.id, this.directoryId))
  }

  /** Null unless a leadership transfer is in progress. */
  get transferTarget(): NodeId | null {
    return this.#transfer?.to ?? null
  }

  get commitIndex(): LogIndex {
    return this.#log.commitIndex
  }

  get appliedIndex(): LogIndex {
    return this.#log.appliedIndex
  }

  get lastIndex(): LogIndex {
    return this.#log.lastIndex
  }

  get uncommittedBytes(): number {
    return this.#uncommittedBytes
  }

  /** Ticks since start. */
  get ticks(): number {
    return this.#ticks
  }

  /** Undefined if this node is not the leader, or `node` is not following it. */
  progressOf(node: NodeId): ProgressView | undefined {
    return this.#followers.get(node)
  }

  /** Progress of all members, the leader included. Empty in other roles. */
  get followers(): ReadonlyMap<NodeId, ProgressView> {
    return this.#followers.all
  }

  /** Leader only: the voters that have done nothing but wait for their disks for an election timeout. */
  get slowVoterIds(): NodeId[] {
    return [...this.#followers.all].flatMap(([id, progress]) => (this.#followers.isWriting(progress) ? id : []))
  }

  /**
   * The ticks for which this leader has waited for the other voters' votes; 0 if that is long ago, and in other roles. Its own
   * write doesn't count, because no tick reaches the core meanwhile.
   */
  get recentVoteTicks(): number {
    const { beganTick, wonTick } = this.#campaign
    const isRecent = this.#ticks - wonTick < recentTimeouts * this.#config.electionTicks
    return this.#role === 'leader' && isRecent
      ? Math.min(wonTick - beganTick, maxVoteTimeouts * this.#config.electionTicks)
      : 0
  }

  /** Heartbeats for the other voters that carry no commit index. A leader may send them in any state. */
  bareHeartbeats(): Message[] {
    const envelope = { from: this.id, fromDirectoryId: this.directoryId, term: this.#term }
    const empty = { type: 'heartbeat', commitIndex: noIndex, commitTerm: noTerm } as const
    return this.membership.voters.flatMap(({ id }) => (id === this.id ? [] : { ...envelope, ...empty, to: id }))
  }

  // ---- time and elections ----

  /** One unit of time passed. */
  tick(): void {
    this.#ticks++
    if (this.#role === 'leader') this.#tickLeader()
    else if (!this.#mayCampaign) this.#tickObserver()
    else if (this.#electionTimer.tick()) this.campaign()
  }

  #tickLeader(): void {
    if (!this.#followers.hasQuorumContact) {
      this.#becomeFollower(this.#term, null, 'no-quorum')
      return
    }
    if (this.#transfer !== undefined && this.#ticks >= this.#transfer.deadlineTick) this.#transfer = undefined
    this.#followers.sendOverdueChunks()
    if (++this.#heartbeatElapsed < this.#config.heartbeatTicks) return
    this.#heartbeatElapsed = 0
    this.#followers.sendHeartbeats()
    if (this.#ticks - this.#observersHeartbeatTick < this.#config.electionTicks >> 1) return
    this.#observersHeartbeatTick = this.#ticks
    this.#followers.sendObserversHeartbeats()
  }

  /** An observer never campaigns. Without a leader, it asks its contacts for the log. */
  #tickObserver(): void {
    if (this.#role !== 'follower') this.#becomeFollower(this.#term, null, 'not-a-voter')
    if (this.#electionTimer.tick()) {
      this.#setRole('follower', null, 'leader-silent')
      this.#resetElectionTimer()
    }
    if (this.#leaderId !== null || this.#ticks % (2 * this.#config.heartbeatTicks) !== 0) return
    this.#askForLog(new Set([...this.#contacts, ...this.membership.voters.map(({ id }) => id)]))
  }

  #askForLog(nodes: Iterable<NodeId>): void {
    for (const id of nodes) if (id !== this.id) this.#send(id, { type: 'follow', lastIndex: this.#log.lastIndex })
  }

  /** Nodes that a node without a leader asks for the log, besides the voters that it knows of. */
  setContacts(contacts: readonly NodeId[]): void {
    this.#contacts = contacts
  }

  #isVoterId(id: NodeId): boolean {
    return this.membership.voters.some((voter) => voter.id === id)
  }

  /**
   * Starts an election now, as if the timeout had passed. A quorum of one is its own majority: it asks nobody and leads
   * as soon as its vote is durable. No effect on a leader, or on a node that is in no membership from the committed one
   * on.
   */
  campaign(): void {
    if (this.#role === 'leader' || !this.#mayCampaign) return
    // The last pre-vote had no result. All voters in this node's log may have been replaced while the node was down.
    if (this.#role === 'preCandidate') this.#askForLog(this.#contacts.filter((id) => !this.#isVoterId(id)))
    if (this.#role === 'candidate') {
      if (this.#votes.size < majority(this.membership.voters.length)) this.#campaignsWithoutResponse++
      this.#lateVotes = new Map(this.#votes)
    }
    this.#setRole('preCandidate', null, this.#leaderId === null ? 'no-leader' : 'leader-silent')
    if (this.#quickCampaignsLeft > 0) this.#quickCampaignsLeft--
    this.#resetElectionTimer()
    this.#votes.clear()
    this.#sendToOthers(this.#preVote())
    this.#countVote(this.id, this.directoryId, true)
  }

  /**
   * Handles a hint that `leader` is gone: drops stickiness and campaigns within a few ticks. No effect if it isn't this
   * node's leader, or a recent hint was wrong. A live leader is unseated only if a majority gets the hint.
   */
  forgetLeader(leader: NodeId, cause: 'leader-crashed' | 'leader-silent' = 'leader-crashed'): void {
    if (cause === 'leader-crashed' && leader === (this.#leaderId ?? this.#lostLeader?.id)) this.#crashedId = leader
    if (this.#role === 'leader' || this.#leaderId !== leader || this.#ticks < this.#hintsBelievedFromTick) return
    this.#setRole('follower', null, cause)
    this.#forgotten = { leader, term: this.#term }
    this.campaignSoon()
  }

  /**
   * Campaigns within a few ticks unless a leader is heard first. The pre-vote keeps this from unseating a live leader.
   */
  campaignSoon(): void {
    if (this.#leaderId !== null) return
    this.#quickCampaignsLeft = quickCampaigns
    this.#resetElectionTimer()
  }

  /**
   * This node's vote took `ticks` to store, so the votes of others may take as long. It gives the election that much time, and
   * meanwhile neither campaigns nor grants a pre-vote. No effect if the election is over.
   */
  awaitSlowVotes(ticks: number): void {
    if (this.#leaderId !== null) return
    this.#quickCampaignsLeft = 0
    this.#resetElectionTimer()
    this.#electionTimer.awaitVotes(Math.min(ticks, maxVoteTimeouts * this.#config.electionTicks))
  }

  /** The only place where the role or the leader changes. */
  #setRole(role: Role, leaderId: NodeId | null, cause: RoleCause): void {
    if (role === this.#role && leaderId === this.#leaderId) return
    if (this.#leaderId !== null) this.#lostLeader = { id: this.#leaderId, cause }
    this.#role = role
    this.#leaderId = leaderId
    this.#events.push({ type: 'role', term: this.#term, role, leaderId, cause })
  }

  #becomeFollower(term: Term, leaderId: NodeId | null, cause: RoleCause): void {
    assert(term >= this.#term, 'a term never goes back')
    if (term > this.#term) {
      this.#votedFor = null // one vote in a term: Raft §5.2
      this.#votedDirectoryId = null
    }
    this.#term = term
    this.#setRole('follower', leaderId, cause)
    this.#followers.clear()
    this.#votes.clear()
    this.#lateVotes = undefined
    this.#transfer = undefined
    this.#uncommittedBytes = 0
    this.#broadcastPending = false
    this.#resetElectionTimer()
  }

  #becomeCandidate(isTransfer: boolean): void {
    this.#term = (this.#term + 1) as Term
    this.#votedFor = this.id
    this.#votedDirectoryId = this.directoryId
    this.#setRole('candidate', null, isTransfer ? 'leadership-transfer' : 'pre-vote-won')
    this.#campaign.beganTick = this.#ticks
    this.#votes.clear()
    this.#lateVotes = undefined
    this.#resetElectionTimer()
    this.#sendToOthers(this.#vote(isTransfer))
    // The own vote is counted in `advance`: a crash before the write could otherwise vote twice in this term.
  }

  #preVote(): Draft {
    const { lastIndex, lastTerm } = this.#log
    return { type: 'preVote', term: (this.#term + 1) as Term, lastIndex, lastTerm, isTransfer: false }
  }

  #vote(isTransfer: boolean): Draft {
    const { lastIndex, lastTerm } = this.#log
    return { type: 'vote', lastIndex, lastTerm, isTransfer }
  }

  #becomeLeader(): void {
    assert(this.#role === 'candidate' || this.#lateVotes !== undefined, 'only a candidate is elected')
    this.#setRole('leader', this.id, 'election-won')
    this.#campaign.wonTick = this.#ticks
    this.#votes.clear()
    this.#lateVotes = undefined
    this.#campaignsWithoutResponse = 0
    this.#forgotten = undefined
    this.#quickCampaignsLeft = 0
    this.#heartbeatElapsed = 0
    this.#observersHeartbeatTick = this.#ticks
    const nextIndex = (this.#log.lastIndex + 1) as LogIndex
    for (const voter of this.membership.voters) {
      this.#followers.add(voter.id, voter.directoryId, nextIndex)
    }
    this.#followers.ofVoter(this)?.maybeUpdate(this.#log.stableIndex)
    this.#uncommittedBytes = 0
    for (let index = this.#log.commitIndex + 1; index < nextIndex; index++) {
      this.#uncommittedBytes += this.#log.entries(index as LogIndex, index as LogIndex, 0)[0]!.data.length
    }
    // Entries of earlier terms are committed only with one of this term after them.
    this.#appendOwn([{ type: 'noop', data: new Uint8Array(0) }])
  }

  #resetElectionTimer(): void {
    this.#electionTimer.restart()
    const random = this.#random
    if (this.#quickCampaignsLeft === 0) {
      const { electionTicks, campaignTicks } = this.#config
      const ticks = this.#role === 'follower' ? electionTicks : campaignTicks
      this.#electionTimer.timeoutTicks = ticks + random.int(ticks)
    } else if (this.#role === 'candidate') {
      this.#electionTimer.timeoutTicks = quickVoteTicks + random.int(quickVoteTicks)
    } else {
      this.#electionTimer.timeoutTicks = 1 + random.int(quickCampaignTicks)
    }
    if (this.#role === 'candidate')
      this.#electionTimer.timeoutTicks <<= Math.min(this.#campaignsWithoutResponse, maxTimeoutDoublings)
  }

  #countVote(voter: NodeId, directoryId: Uuid, granted: boolean): void {
    if (!hasVoter(this.membership, voter, directoryId)) return
    if (!this.#votes.has(voter)) this.#votes.set(voter, granted)
    const result = tally(this.#votes.values(), this.membership.voters.length)
    const loss = this.#role === 'preCandidate' ? 'pre-vote-lost' : 'election-lost'
    if (result === 'lost') this.#becomeFollower(this.#term, null, loss)
    else if (result === 'won' && this.#role === 'preCandidate') this.#becomeCandidate(false)
    else if (result === 'won' && this.#role === 'candidate') this.#becomeLeader()
  }

  /** A pre-vote has changed neither the term nor the log, so the votes of this term are as good as they were. */
  #countLateVote(voter: NodeId, directoryId: Uuid, granted: boolean): void {
    const votes = this.#lateVotes
    if (votes === undefined || !hasVoter(this.membership, voter, directoryId)) return
    if (!votes.has(voter)) votes.set(voter, granted)
    if (tally(votes.values(), this.membership.voters.length) === 'won') this.#becomeLeader()
  }

  // ---- messages ----

  /** A message from a peer (or a copy, however late). */
  step(message: Message): void {
    if (message.to !== this.id) return // a reused address: the message is for another node
    if (message.type === 'follow') {
      if (this.#role === 'leader') this.#handleFollow(message.from, message.fromDirectoryId, message.lastIndex)
      else this.#sendLeaderHint(message.from)
      return
    }
    if (message.type === 'leaderHint') {
      if (this.#leaderId === null) this.#send(message.leader.id, { type: 'follow', lastIndex: this.#log.lastIndex })
      return
    }
    if (message.term > this.#term) {
      if (!this.#enterHigherTerm(message)) return
    } else if (message.term < this.#term) {
      this.#respondToLowerTerm(message)
      return
    }
    switch (message.type) {
      case 'preVote':
      case 'vote':
        this.#handleVoteRequest(message)
        break
      case 'preVoteResponse':
        // A grant names the term of the campaign; one for an earlier campaign must not count.
        if (this.#role === 'preCandidate' && (!message.granted || message.term === this.#term + 1)) {
          this.#countVote(message.from, message.fromDirectoryId, message.granted)
        }
        break
      case 'voteResponse':
        if (this.#role === 'candidate') this.#countVote(message.from, message.fromDirectoryId, message.granted)
        else this.#countLateVote(message.from, message.fromDirectoryId, message.granted)
        break
      case 'append':
        this.#heardFromLeader(message.from)
        this.#handleAppend(message)
        break
      case 'heartbeat':
        if (message.isDiverged) throw divergedError(this.id)
        this.#heardFromLeader(message.from)
        // Commit only if this log has the entry with the same term. The leader's view of this log may be wrong.
        if (message.commitTerm !== noTerm && this.#log.has(message.commitIndex, message.commitTerm)) {
          this.#log.commitTo(message.commitIndex)
          this.#snapshotReceiver.dropUpTo(this.#log.commitIndex)
        }
        this.#send(message.from, { type: 'heartbeatResponse' })
        break
      case 'snapshotChunk':
        this.#heardFromLeader(message.from)
        this.#handleSnapshotChunk(message)
        break
      case 'timeoutNow':
        // A removed voter, or one that lacks the entry, would only disrupt the election.
        if (this.#role !== 'leader' && this.hasVote && this.#log.has(message.lastIndex, message.lastTerm)) {
          this.#becomeCandidate(true)
        }
        break
      case 'appendResponse':
        this.#handleAppendResponse(message)
        break
      case 'heartbeatResponse':
        this.#handleHeartbeatResponse(message)
        break
      case 'snapshotChunkResponse':
        this.#handleSnapshotChunkResponse(message)
        break
      default:
        unreachable(message)
    }
  }

  /** False when the message is to be ignored. */
  #enterHigherTerm(message: Message): boolean {
    switch (message.type) {
      case 'preVote':
      case 'vote':
        if (this.#sticksToLeaderAgainst(message)) return this.#refuse(message, 'has-leader')
        if (message.type === 'preVote')
          return !this.#electionTimer.isAwaitingVotes || this.#refuse(message, 'election-in-progress')
        // The successor lacks the proposals that came during the last write. With them, this node would refuse it its vote.
        if (message.isTransfer && this.#role === 'leader')
          this.#log.dropAbove(this.#inProgress?.lastEntry?.index ?? this.#log.stableIndex)
        this.#becomeFollower(message.term, null, message.isTransfer ? 'leadership-transfer' : 'higher-term')
        return true
      case 'preVoteResponse':
        // A grant carries the proposed term, which no node has entered yet.
        if (!message.granted) this.#becomeFollower(message.term, null, 'higher-term')
        return true
      case 'append':
      case 'heartbeat':
      case 'snapshotChunk':
      case 'timeoutNow':
        this.#becomeFollower(message.term, message.from, 'higher-term')
        return true
      default:
        this.#becomeFollower(message.term, null, 'higher-term')
        return true
    }
  }

  /** Leader stickiness. It does not apply to the leader's own requests or to a leadership transfer. */
  #sticksToLeaderAgainst({ from, fromDirectoryId, isTransfer }: VoteMessage): boolean {
    if (this.#leaderId === null || this.#leaderId === from || isTransfer) return false
    const sticksToLeader = this.#role === 'leader' || !this.#electionTimer.hasRunFor(this.#config.electionTicks)
    // The candidate was removed while away, or is a voter only in its stale log, which may not even name the leader.
    // Direct it to the leader, whose log has the current membership.
    if (sticksToLeader && !hasVoter(this.membership, from, fromDirectoryId)) {
      if (this.#role === 'leader') this.#handleFollow(from, fromDirectoryId, undefined)
      else this.#sendLeaderHint(from)
    }
    return sticksToLeader
  }

  /** Notes the reason, and returns false. It sends nothing, because some requests get no response. */
  #refuse({ type, term, from }: VoteMessage, cause: VoteRefusal): false {
    this.#events.push({ type, term, candidateId: from, cause })
    return false
  }

  #sendLeaderHint(to: NodeId): void {
    const leader = this.membership.voters.find(({ id }) => id === this.#leaderId)
    if (leader !== undefined && leader.id !== to) this.#send(to, { type: 'leaderHint', leader })
  }

  #respondToLowerTerm(message: Message): void {
    if (message.type === 'preVote' || message.type === 'vote') this.#refuse(message, 'stale-term')
    if (message.type === 'append' || message.type === 'heartbeat' || message.type === 'snapshotChunk') {
      // A node with a higher term, whose campaigns are ignored, could otherwise never rejoin. The response makes the
      // leader step down and win a later term. It is harmless if the sender already leads this node's term.
      this.#send(message.from, { type: 'heartbeatResponse' })
    } else if (message.type === 'preVote') {
      // Reply with the current term, or a candidate with a longer log but an old term would retry for ever.
      this.#send(message.from, { type: 'preVoteResponse', granted: false })
    }
  }

  #handleVoteRequest(message: VoteMessage): void {
    const { from, fromDirectoryId } = message
    const isPreVote = message.type === 'preVote'
    const isSameDisk = this.#votedDirectoryId === null || this.#votedDirectoryId === fromDirectoryId
    const mayVote =
      (this.#votedFor === from && isSameDisk) ||
      (this.#votedFor === null && this.#leaderId === null) ||
      (isPreVote && message.term > this.#term)
    const granted = mayVote && this.#log.isUpToDate(message.lastIndex, message.lastTerm)
    if (!mayVote) this.#refuse(message, this.#votedFor === null ? 'has-leader' : 'already-voted')
    else if (!granted) this.#refuse(message, 'log-behind')
    else if (!isPreVote) {
      this.#electionTimer.restart() // not for a pre-vote: it would let one node keep all others from campaigning
      this.#votedFor = from
      this.#votedDirectoryId = fromDirectoryId
      // Give the candidate time to win before this node starts a quick campaign.
      if (this.#quickCampaignsLeft > 0) this.#electionTimer.timeoutTicks += 2 * quickVoteTicks
    }
    const term = granted ? message.term : this.#term
    this.#send(from, { type: isPreVote ? 'preVoteResponse' : 'voteResponse', term, granted })
  }

  #heardFromLeader(leader: NodeId): void {
    assert(this.#role !== 'leader', 'a term has one leader')
    this.#crashedId = undefined
    this.#campaignsWithoutResponse = 0
    if (this.#forgotten !== undefined) {
      const wasAlive = this.#forgotten.leader === leader && this.#forgotten.term === this.#term
      if (wasAlive) this.#hintsBelievedFromTick = this.#ticks + this.#config.falseHintTicks
    }
    if (this.#forgotten !== undefined || this.#quickCampaignsLeft > 0) {
      this.#forgotten = undefined
      this.#quickCampaignsLeft = 0
      this.#resetElectionTimer()
    }
    if (this.#role !== 'follower' || this.#leaderId !== leader) this.#becomeFollower(this.#term, leader, 'leader-heard')
    this.#electionTimer.restart()
  }

  // ---- follower ----

  #handleAppend(message: AppendMessage): void {
    const { from, prevIndex, prevTerm, entries } = message
    if (contradicts(message, this.#log)) {
      const rejection = { hintIndex: noIndex, hintTerm: noTerm }
      this.#send(from, { type: 'appendResponse', index: noIndex, rejection, isDiverged: true })
      return
    }
    if (prevIndex < this.#log.commitIndex) {
      // A stale message. Committed entries always match the leader's.
      this.#send(from, { type: 'appendResponse', index: this.#log.commitIndex, rejection: null })
      return
    }
    if (this.#log.maybeAppend(prevIndex, prevTerm, entries)) {
      // Not beyond what this message verified: the tail after it may still differ from the leader's.
      const verifiedIndex = (prevIndex + entries.length) as LogIndex
      this.#log.commitTo(Math.min(message.commitIndex, verifiedIndex) as LogIndex)
      this.#snapshotReceiver.dropUpTo(this.#log.commitIndex)
      this.#send(from, { type: 'appendResponse', index: verifiedIndex, rejection: null })
      return
    }
    const hint = this.#log.findConflictByTerm(Math.min(prevIndex, this.#log.lastIndex) as LogIndex, prevTerm)
    const rejection = { hintIndex: hint.index, hintTerm: hint.term }
    this.#send(from, { type: 'appendResponse', index: prevIndex, rejection })
  }

  #handleSnapshotChunk(message: SnapshotChunkMessage): void {
    const { from, header } = message
    const isHere = header.index > this.#log.commitIndex && this.#log.has(header.index, header.term)
    if (isHere) this.#log.commitTo(header.index) // the entries themselves are here: keep them
    if (header.index <= this.#log.commitIndex) {
      this.#snapshotReceiver.dropUpTo(this.#log.commitIndex)
      this.#send(from, { type: 'appendResponse', index: this.#log.commitIndex, rejection: null })
      return
    }
    const nextOffset = this.#snapshotReceiver.accept(message)
    if (nextOffset !== undefined) {
      this.#send(from, { type: 'snapshotChunkResponse', index: header.index, nextOffset })
    }
  }

  /**
   * Installs the snapshot that the host assembled at `index`. Undefined means that the chunks did not match the header,
   * and they are requested again. No effect if another snapshot or log entries have superseded it.
   */
  snapshotAssembled(index: LogIndex, snapshot: Snapshot | undefined): void {
    if (!this.#snapshotReceiver.isComplete(index)) return
    this.#snapshotReceiver.drop()
    if (snapshot === undefined || index <= this.#log.commitIndex) return
    if (this.#log.has(index, snapshot.term)) this.#log.commitTo(index)
    else this.#log.restore(snapshot)
    if (this.#role === 'follower' && this.#leaderId !== null) {
      this.#send(this.#leaderId, { type: 'appendResponse', index, rejection: null })
    }
  }

  // ---- leader ----

  /** Appends to the leader's log. The entries' bytes belong to the log from here on. */
  propose(proposals: readonly Proposal[]): ProposeOutcome {
    if (this.#role !== 'leader') return { ok: false, reason: 'not-leader' }
    if (this.#transfer !== undefined) return { ok: false, reason: 'busy' }
    let bytes = 0
    for (const { data } of proposals) bytes += data.length
    if (this.#uncommittedBytes > 0 && this.#uncommittedBytes + bytes > this.#config.maxUncommittedBytes) {
      return { ok: false, reason: 'busy' }
    }
    this.#appendOwn(proposals)
    return { ok: true, lastIndex: this.#log.lastIndex, term: this.#term }
  }

  #appendOwn(proposals: readonly Pick<Entry, 'type' | 'data'>[]): void {
    if (proposals.length === 0) return
    const firstIndex = this.#log.lastIndex + 1
    const entries = proposals.map(({ type, data }, i): Entry => {
      return { index: (firstIndex + i) as LogIndex, term: this.#term, type, data }
    })
    for (const { data } of entries) this.#uncommittedBytes += data.length
    this.#log.append(entries)
    this.#broadcastPending = true
  }

  #maybeCommit(): void {
    const before = this.#log.commitIndex
    if (!this.#log.maybeCommit(reachedByMajority(this.#followers.matchIndexes), this.#term)) return
    for (let index = before + 1; index <= this.#log.commitIndex; index++) {
      this.#uncommittedBytes -= this.#log.entries(index as LogIndex, index as LogIndex, 0)[0]!.data.length
    }
    this.#broadcastPending = true
  }

  get #hasCommittedInTerm(): boolean {
    return this.#log.has(this.#log.commitIndex, this.#term)
  }

  // ---- membership ----

  /**
   * Appends the membership `next`, which may differ by one voter at most. It takes effect on each node when appended,
   * and is rolled back if the entry is replaced. The change is final once the returned `index` is committed.
   */
  changeMembership(next: Membership): MembershipOutcome {
    const refusal = this.#whyNotChangeTo(next)
    if (refusal !== undefined) return { ok: false, reason: refusal }
    this.#appendMembership(next)
    return { ok: true, index: this.#log.lastIndex, term: this.#term }
  }

  #whyNotChangeTo(next: Membership): MembershipRefusal | undefined {
    if (this.#role !== 'leader') return 'not-leader'
    if (next.voters.length === 0) return 'last-voter'
    if (new Set(next.voters.map(({ id }) => id)).size < next.voters.length) return 'duplicate-voter'
    if (votersChanged(this.membership, next) > 1) return 'too-many'
    if (this.#transfer !== undefined) return 'transferring'
    // Single-server changes are safe only from here on: Ongaro's correction of 2015 to thesis §4.1.
    if (!this.#hasCommittedInTerm) return 'not-ready'
    if (this.#log.membershipIndex > this.#log.commitIndex) return 'in-flight'
    for (const voter of next.voters) {
      if (hasVoter(this.membership, voter.id, voter.directoryId)) continue
      if (!this.#followers.isSelf(voter) && !this.#canHelp(this.#followers.ofVoter(voter))) return 'not-caught-up'
    }
    return undefined
  }

  /** True if the follower is caught up enough not to delay the next commit. */
  #canHelp(progress: Progress | undefined): boolean {
    return progress !== undefined && progress.state === 'replicate' && this.#followers.isHeard(progress)
  }

  #appendMembership(membership: Membership): void {
    this.#appendOwn([{ type: 'config', data: encodeMembership(membership) }])
    for (const voter of membership.voters) {
      if (this.#followers.ofVoter(voter) !== undefined) continue
      this.#followers.add(voter.id, voter.directoryId, (this.#log.lastIndex + 1) as LogIndex)
    }
    this.#maybeCommit() // a smaller majority may already have the pending entries
  }

  /** Starts replicating to `id`, so that a future voter catches up. No effect if repeated, or on a follower. */
  admit(id: NodeId, directoryId: Uuid): void {
    if (this.#role === 'leader') this.#admit(id, directoryId)
  }

  /** Finds or creates the progress of `id`. A changed directory id counts as a new follower. */
  #admit(id: NodeId, directoryId: Uuid): Progress | undefined {
    const known = this.#followers.get(id)
    if (known?.directoryId === directoryId) return known
    if (id === this.id) return undefined
    const observerCount = this.#followers.all.size - this.membership.voters.length
    if (known === undefined && observerCount >= this.#config.maxObservers) return undefined
    const progress = this.#followers.add(id, directoryId, (this.#log.lastIndex + 1) as LogIndex)
    // The initial voters are not in any entry. Append them, so that a new follower learns them from the log.
    const isSettled = this.#log.membershipIndex <= this.#log.commitIndex && this.#transfer === undefined
    if (!this.#log.tellsMembership && isSettled) this.#appendMembership(this.membership)
    return progress
  }

  #handleFollow(from: NodeId, fromDirectoryId: Uuid, lastIndex: LogIndex | undefined): void {
    const isNew = this.#followers.get(from)?.directoryId !== fromDirectoryId
    const progress = this.#admit(from, fromDirectoryId)
    if (progress === undefined) return
    progress.lastContactTick = this.#ticks
    if (isNew && lastIndex !== undefined && lastIndex < progress.nextIndex - 1) {
      progress.nextIndex = (lastIndex + 1) as LogIndex
    }
    this.#followers.sendHeartbeat(from, progress) // announces the leader; the response starts replication
  }

  // ---- leadership transfer ----

  /**
   * Transfers leadership to the voter `to` once it has the whole log. Proposals are refused meanwhile. Gives up after
   * an election timeout. Returns undefined if the transfer has started.
   */
  transferLeadership(to: NodeId): TransferRefusal | undefined {
    if (this.#role !== 'leader') return 'not-leader'
    const voter = this.membership.voters.find(({ id }) => id === to)
    if (voter === undefined || to === this.id) return 'not-voter'
    const progress = this.#followers.ofVoter(voter)
    if (progress === undefined || !this.#followers.isHeard(progress) || progress.state === 'snapshot') return 'lagging'
    if (this.#transfer !== undefined) return this.#transfer.to === to ? undefined : 'busy'
    this.#transfer = { to, deadlineTick: this.#ticks + this.#config.electionTicks, isAsked: false }
    this.#maybeAskToTakeOver(progress)
    return undefined
  }

  #maybeAskToTakeOver(progress: Progress): void {
    const transfer = this.#transfer
    if (transfer === undefined || transfer.isAsked || progress.matchIndex < this.#log.lastIndex) return
    transfer.isAsked = true
    const { lastIndex, lastTerm } = this.#log
    this.#send(transfer.to, { type: 'timeoutNow', lastIndex, lastTerm })
  }

  /** The responsive voter with the longest matching log. Undefined if there is none, or this node isn't leader. */
  get bestSuccessor(): NodeId | undefined {
    return this.#role === 'leader' ? this.#followers.bestSuccessor : undefined
  }

  /**
   * The message with which a stopping leader makes its best successor campaign at once. Undefined without a successor.
   * It is safe to send in any state, because it promises nothing.
   */
  farewell(to = this.bestSuccessor): Message | undefined {
    const lastIndex = to === undefined ? noIndex : this.#followers.get(to)!.matchIndex
    const lastTerm = this.#log.term(lastIndex)
    if (to === undefined || typeof lastTerm !== 'number') return undefined
    const { id: from, directoryId: fromDirectoryId } = this
    return { type: 'timeoutNow', from, fromDirectoryId, to, term: this.#term, lastIndex, lastTerm }
  }

  /** Steps down once this leader's removal is committed. First announces the commit and names a successor. */
  #stepAside(): void {
    this.#followers.sendHeartbeatToAll()
    const farewell = this.farewell()
    if (farewell !== undefined) this.#messages.push(farewell)
    this.#becomeFollower(this.#term, null, 'not-a-voter')
  }

  // ---- followers' responses ----

  #handleAppendResponse(message: AppendResponseMessage): void {
    const progress = this.#progressOfSender(message)
    if (progress === undefined) return
    // A follower that has committed more than its leader has is of another history too.
    if (message.isDiverged || (message.rejection === null && message.index > this.#log.lastIndex)) {
      this.#followers.onDiverged(message.from, progress, this.#hasCommittedInTerm)
    } else if (message.rejection !== null) {
      this.#followers.onRejected(message, progress)
    } else if (this.#followers.onAccepted(message, progress)) {
      this.#maybeCommit()
      this.#followers.sendAppends(message.from, progress)
      if (this.#transfer?.to === message.from) this.#maybeAskToTakeOver(progress)
    }
  }

  /** Undefined when this node doesn't lead, or doesn't know the sender. Notes that it was heard. */
  #progressOfSender({ from, fromDirectoryId }: Message): Progress | undefined {
    if (!this.#followers.all.has(from) || from === this.id) return undefined
    const progress = this.#admit(from, fromDirectoryId)
    if (progress !== undefined) progress.lastContactTick = this.#ticks
    return progress
  }

  #handleHeartbeatResponse(message: Message & { type: 'heartbeatResponse' }): void {
    if (message.isWriting === true) {
      const writing = this.#followers.ofVoter({ id: message.from, directoryId: message.fromDirectoryId })
      if (writing !== undefined) writing.lastWritingTick = this.#ticks
      return
    }
    const progress = this.#progressOfSender(message)
    if (progress === undefined) return
    progress.isPaused = false
    this.#followers.onHeartbeatResponse(message.from, progress)
  }

  #handleSnapshotChunkResponse(message: SnapshotChunkResponseMessage): void {
    const progress = this.#progressOfSender(message)
    if (progress !== undefined) this.#followers.onChunkResponse(message, progress)
  }

  /** The transport knows that what was sent to `follower` did not arrive. */
  reportUnreachable(follower: NodeId): void {
    this.#followers.reportUnreachable(follower)
  }

  /**
   * Repeats a candidate's lost vote request when `voter` becomes reachable. After an outage, the election then finishes
   * without waiting for the next campaign.
   */
  reportReachable(voter: NodeId): void {
    if (this.#votes.has(voter) || !this.#isVoterId(voter)) return
    if (this.#role === 'preCandidate') this.#send(voter, this.#preVote())
    else if (this.#role === 'candidate') this.#send(voter, this.#vote(false))
  }

  /** The transport knows that a chunk of a snapshot for `follower` did not arrive. */
  reportSnapshotFailed(follower: NodeId): void {
    this.#followers.reportSnapshotFailed(follower)
  }

  // ---- output ----

  #send(to: NodeId, draft: Draft): void {
    const { id: from, directoryId: fromDirectoryId } = this
    this.#messages.push({ term: this.#term, ...draft, from, fromDirectoryId, to } as Message)
  }

  #sendToOthers(draft: Draft): void {
    for (const { id } of this.membership.voters) {
      if (id !== this.id) this.#send(id, draft)
    }
  }

  /** The changes of role and the refused votes since the last call. They need no write, so they are no part of a `Ready`. */
  takeEvents(): readonly ElectionEvent[] {
    return this.#events.splice(0)
  }

  /** The host's pending work, if any. Call `advance` before calling this again. */
  ready(): Ready | undefined {
    assert(this.#inProgress === undefined, 'advance() follows each ready()')
    if (this.#broadcastPending) {
      // Broadcast here, so that all proposals of one turn share a message.
      this.#broadcastPending = false
      this.#followers.broadcast()
    }
    const log = this.#log
    const hardState: HardState = {
      term: this.#term,
      votedFor: this.#votedFor,
      votedDirectoryId: this.#votedDirectoryId,
      commitIndex: log.commitIndex,
    }
    const told = this.#toldHardState
    const isVoteChanged = hardState.term !== told.term || hardState.votedFor !== told.votedFor
    const isHardStateChanged = isVoteChanged || hardState.commitIndex !== told.commitIndex
    const isSoftStateChanged =
      this.#role !== this.#toldSoftState.role || this.#leaderId !== this.#toldSoftState.leaderId
    const isMembershipChanged = log.membership !== this.#toldMembership
    const snapshot = log.incomingSnapshot
    const entriesToPersist = log.unstableEntries
    if (
      this.#messages.length === 0 &&
      entriesToPersist.length === 0 &&
      !isHardStateChanged &&
      !isSoftStateChanged &&
      !isMembershipChanged &&
      snapshot === undefined &&
      !this.#snapshotReceiver.hasChunks &&
      !log.hasCommittedToTake
    ) {
      return undefined
    }
    const committedEntries = log.takeCommitted(this.#config.maxCommittedBytesPerReady)
    const softState: SoftState = { role: this.#role, leaderId: this.#leaderId }
    this.#inProgress = {
      hardState,
      lastEntry: entriesToPersist.at(-1),
      snapshotIndex: snapshot?.index,
      handedOutIndex: log.handedOutIndex,
    }
    this.#toldHardState = hardState
    this.#toldSoftState = softState
    this.#toldMembership = log.membership
    const messages = this.#messages
    this.#messages = []
    return {
      messages,
      // A leader's term and vote were durable before it was elected.
      sendsFirst: this.#role === 'leader' && !isVoteChanged && snapshot === undefined,
      entriesToPersist: entriesToPersist.slice(),
      hardState: isHardStateChanged ? hardState : undefined,
      snapshot,
      snapshotChunks: this.#snapshotReceiver.takeChunks(),
      committedEntries,
      softState: isSoftStateChanged ? softState : undefined,
      membership: isMembershipChanged ? log.membership : undefined,
      mustSync: isVoteChanged || entriesToPersist.length > 0 || snapshot !== undefined,
    }
  }

  /** Everything the last `Ready` asked for is done, and durable. */
  advance(): void {
    const done = this.#inProgress
    assert(done !== undefined, 'advance() follows ready()')
    this.#inProgress = undefined
    if (done.snapshotIndex !== undefined) this.#log.snapshotStable(done.snapshotIndex)
    if (done.lastEntry !== undefined) this.#log.stableTo(done.lastEntry.index, done.lastEntry.term)
    if (done.handedOutIndex > this.#log.appliedIndex) this.#log.appliedTo(done.handedOutIndex)
    if (this.#role === 'leader') {
      if (this.#followers.ofVoter(this)?.maybeUpdate(this.#log.stableIndex)) this.#maybeCommit()
      // Wait until the removal is applied, so that its caller gets the result.
      if (!this.hasVote && this.#log.appliedIndex >= this.#log.membershipIndex) this.#stepAside()
    } else if (this.#role === 'candidate' && done.hardState.term === this.#term) {
      this.#countVote(this.id, this.directoryId, true)
    }
  }
}
