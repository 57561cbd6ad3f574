/**
 * Runs one member of the quorum: it connects the pure `RaftCore` to a storage, a transport and a clock.
 *
 * Raft allows a node to confirm a vote or an entry only after that is on disk. To keep that order, everything goes through one
 * loop, `#run`: take the queued messages and the tick, ask the core for a `Ready`, write it, send its messages, and deliver the
 * committed entries. Only a leader sends before it writes, so that its followers' disks work at the same time as its own.
 *
 * Say that 50 proposals and 3 messages arrive during a write of 5 ms. None of them starts a write of its own. The next turn of
 * the loop takes them all, with one sync. Messages go before the tick, so a heartbeat that waited during a slow write still
 * prevents an election timeout. If too many messages wait, the newest are dropped, which Raft treats like a loss in the
 * network. `SlowWrite` covers a write that takes so long that other nodes would miss this one.
 *
 * A failed write, a failed assertion or a listener that throws stops the node for good. Going on would be more available, but
 * the node might then confirm what its disk lacks. The exception is a full disk on a sole voter, which waits for room because
 * no other node could take over.
 */
import { assert, messageOf, type Uuid } from '../../foundation/base/index.ts'
import { type Clock, nextTurn, type Timers } from '../../foundation/platform/index.ts'
import { RaftLog } from './core/log.ts'
import { hasVoter } from './core/membership.ts'
import type { ProgressView } from './core/progress.ts'
import { RaftCore } from './core/raft.ts'
import {
  defaultRaftConfig,
  type Entry,
  type LogIndex,
  type Membership,
  type Message,
  type NodeId,
  type RaftConfig,
  type Ready,
  type Snapshot,
  type Term,
  type Voter,
} from './core/types.ts'
import { ElectionLog } from './election-log.ts'
import { RaftMetrics } from './metrics.ts'
import type {
  Leadership,
  MemberState,
  ProposeNowResult,
  ProposeRefusal,
  ProposeResult,
  QuorumDescription,
  RaftLogger,
  RaftNodeOptions,
  RaftState,
  TransferResult,
} from './node-types.ts'
import { SlowWrite, type WriteStall } from './slow-write.ts'
import { RaftStorageError } from './storage/errors.ts'
import type { RaftStorage } from './storage/raft-storage.ts'
import { Ticker } from './ticker.ts'
import type { RaftTransport } from './transport.ts'
import { type MembershipResult, VoterChange } from './voter-change.ts'

/** Entries delivered in one go before the event loop gets a turn. */
const entriesPerTurn = 2000
/** Limits on messages queued during a write. The excess is dropped, which Raft tolerates. */
const maxInboxMessages = 10_000
const maxInboxBytes = 64 << 20
/** Default time limit of a voter change, in election timeouts. */
const changeTimeouts = 30
/** Time limit for a new leader to appear after a transfer, in election timeouts. */
const handoverTimeouts = 3
/** The least time between two warnings of one slow voter. */
const slowWarningMs = 60_000

/** Set the listeners before `start`. They are called synchronously, in order, and never while another one runs. */
export class RaftNode {
  readonly #core: RaftCore
  readonly #config: RaftConfig
  readonly #storage: RaftStorage
  readonly #transport: RaftTransport | undefined
  readonly #ticker: Ticker
  readonly #slowWrite: SlowWrite
  readonly #timers: Timers
  readonly #clock: Clock
  /** The monotonic time of the last warning, by slow voter. */
  readonly #warnedMs = new Map<NodeId, number>()
  readonly #logger: RaftLogger
  readonly #electionLog: ElectionLog
  readonly #metrics: RaftMetrics | undefined
  readonly #tickMs: number
  readonly #keptEntries: number | undefined

  readonly #committedListeners: ((entries: readonly Entry[]) => void)[] = []
  readonly #leadershipListeners: ((leadership: Leadership) => void)[] = []
  readonly #snapshotListeners: ((snapshot: Snapshot) => void)[] = []
  readonly #errorListeners: ((error: unknown) => void)[] = []
  readonly #leaderListeners: ((leaderId: NodeId | null) => void)[] = []
  readonly #fullDiskListeners: (() => void)[] = []
  readonly #stallListeners: (() => void)[] = []

  /** Messages and transport reports queued for the loop. */
  #inbox: (() => void)[] = []
  #inboxBytes = 0
  #isTickDue: boolean = false
  #mayWaitForRoom: boolean = false
  #isRunning: boolean = false
  /** The present run of the loop, or the last one. */
  #loop: Promise<void> | undefined
  #lifecycle: 'new' | 'running' | 'stopped' | 'faulted' = 'new'
  #stopped: Promise<void> | undefined
  #appliedIndex: LogIndex
  /** The term in which listeners believe that this node leads. */
  #announcedTerm: Term | null = null
  readonly #waiting = new Map<LogIndex, { readonly term: Term; readonly result: PromiseWithResolvers<ProposeResult> }>()
  #voterChange: VoterChange | undefined
  #handover:
    | { readonly to: NodeId; readonly deadlineTick: number; readonly result: PromiseWithResolvers<TransferResult> }
    | undefined

  /** Throws `RaftStorageError` when there is no transport, and this node isn't the only voter. */
  constructor(options: RaftNodeOptions) {
    const { id, storage, transport, platform, tickMs = 50 } = options
    this.#storage = storage
    this.#transport = transport
    this.#ticker = new Ticker(platform, tickMs, () => this.#noteTick())
    this.#timers = platform.timers
    this.#clock = platform.clock
    this.#logger = options.logger
    this.#electionLog = new ElectionLog(options.logger, platform.clock)
    this.#tickMs = tickMs
    const { log, hardState, partialSnapshot } = storage
    this.#config = { ...defaultRaftConfig, ...options.config }
    this.#core = new RaftCore({
      id,
      directoryId: options.directoryId,
      config: this.#config,
      log: new RaftLog(log, hardState.commitIndex),
      hardState,
      partialSnapshot,
      random: platform.random,
    })
    this.#metrics = options.metrics && new RaftMetrics(options.metrics, this.#core, platform.clock)
    this.#slowWrite = new SlowWrite({
      core: this.#core,
      tickMs,
      electionTicks: this.#config.electionTicks,
      send: (message) => transport?.send(message),
      onChange: () => this.#guard(() => this.#tell(this.#stallListeners, undefined)),
      onSlow: () => this.#warnOfSlowVoter(id),
      onResign: () => this.#logger.warn({ cause: 'stalled-disk' }, 'controller resigns'),
    })
    this.#core.setContacts(options.contacts ?? [])
    this.#appliedIndex = log.snapshot.index
    this.#keptEntries = options.keptEntries
    storage.onFailure((error) => this.#fail(error))
    storage.setFullDiskPolicy({
      mayWait: () => this.#lifecycle === 'running' && this.#mayWaitForRoom && this.#isOnlyVoter,
      onFull: (error) => {
        this.#logger.error({ reason: messageOf(error) }, 'disk of the metadata log is full, waiting for free space')
        this.#tell(this.#fullDiskListeners, undefined)
      },
      onRoom: () => this.#logger.info({}, 'disk of the metadata log has free space again'),
    })
    if (transport === undefined && !this.#isOnlyVoter) throw notAlone(id, options.directoryId, this.#core.membership)
  }

  get #isOnlyVoter(): boolean {
    return this.#core.membership.voters.length === 1 && this.#core.hasVote
  }

  get state(): RaftState {
    const { role, term, leaderId, commitIndex, lastIndex, membership, hasVote } = this.#core
    const isUp = this.#lifecycle === 'running'
    return {
      role: isUp ? role : 'follower',
      term,
      leaderId: isUp ? leaderId : null,
      commitIndex,
      appliedIndex: this.#appliedIndex,
      lastIndex,
      membership,
      hasVote,
    }
  }

  /** The followers whose logs contradict this leader's. Empty on other nodes. */
  get divergedIds(): NodeId[] {
    return [...this.#core.followers].flatMap(([id, { isDiverged }]) => (isDiverged ? id : []))
  }

  /** The leader's view of every member. Undefined on other nodes. */
  describe(): QuorumDescription | undefined {
    const { role, term, commitIndex, lastIndex, membership, followers, id } = this.#core
    if (this.#lifecycle !== 'running' || role !== 'leader') return undefined
    const stateOf = (id: NodeId, progress: ProgressView | undefined, voter?: Voter): MemberState => {
      const { endpoint, directoryId } = voter ?? { directoryId: progress!.directoryId, endpoint: undefined }
      const state = {
        id,
        directoryId,
        matchIndex: progress?.matchIndex ?? (0 as LogIndex),
        lastContactMs: this.#msSince(progress?.lastContactTick),
        lastCaughtUpMs: this.#msSince(progress?.lastCaughtUpTick),
      }
      const known = endpoint === undefined ? state : { ...state, endpoint }
      return id === this.#core.id ? { ...known, lastContactMs: 0, lastCaughtUpMs: 0 } : known
    }
    const voters = membership.voters.map((voter) => {
      const progress = followers.get(voter.id)
      return stateOf(voter.id, progress?.directoryId === voter.directoryId ? progress : undefined, voter)
    })
    const observers = [...followers]
      .filter(([follower, { directoryId }]) => !hasVoter(membership, follower, directoryId))
      .map(([follower, progress]) => stateOf(follower, progress))
    return { leaderId: id, term, commitIndex, lastIndex, voters, observers }
  }

  #msSince(tick: number | undefined): number | null {
    return tick === undefined || tick === 0 ? null : (this.#core.ticks - tick) * this.#tickMs
  }

  /**
   * Committed entries, in order, each once between `start` and `stop`; after a restart again from the snapshot on.
   * Entries of type 'noop' are among them. Their data must not be changed.
   */
  onCommitted(listener: (entries: readonly Entry[]) => void): void {
    this.#committedListeners.push(listener)
  }

  /**
   * `isLeader: true` comes after every entry of earlier terms was delivered: what the listener knows is then complete
   * and it may decide. `isLeader: false` follows each, before another `true`.
   */
  onLeadership(listener: (leadership: Leadership) => void): void {
    this.#leadershipListeners.push(listener)
  }

  /** Called when the known leader changes. Null means that none is known. */
  onLeaderChange(listener: (leaderId: NodeId | null) => void): void {
    this.#leaderListeners.push(listener)
  }

  /** A snapshot replaces all delivered state. Called at start, unless it is empty, and when the leader sends one. */
  onSnapshot(listener: (snapshot: Snapshot) => void): void {
    this.#snapshotListeners.push(listener)
  }

  /** From now on, a sole voter waits for room on a full disk. Before this call, a full disk is fatal. */
  waitForRoom(): void {
    this.#mayWaitForRoom = true
  }

  /**
   * Called when the node starts waiting for disk space. Proposals wait too. Only a sole voter waits; any
   * other node faults. A stalled leader would block the cluster, and a stalled follower would serve stale metadata.
   */
  onFullDisk(listener: () => void): void {
    this.#fullDiskListeners.push(listener)
  }

  /** From now on, a write that lacks disk space or a file descriptor is fatal. */
  stopWaiting(): void {
    this.#storage.stopWaiting()
  }

  get waitsForRoom(): boolean {
    return this.#storage.waitsForRoom
  }

  /** While a write is slow, `state` stands still and this says more. */
  get writeStall(): WriteStall {
    return this.#slowWrite.stall
  }

  /** Called when `writeStall` changes. */
  onWriteStall(listener: () => void): void {
    this.#stallListeners.push(listener)
  }

  /** Called once, last, on a fatal error. The process must exit to keep Raft's guarantees. */
  onError(listener: (error: unknown) => void): void {
    this.#errorListeners.push(listener)
  }

  /** Resolves once the known committed entries are delivered. A sole voter leads by then. Throws on an error. */
  async start(): Promise<void> {
    assert(this.#lifecycle === 'new', 'a Raft node is started once')
    this.#lifecycle = 'running'
    const { snapshot } = this.#storage.log
    let thrown: unknown
    this.onError((error) => {
      thrown = error
    })
    this.#guard(() => {
      if (snapshot.index > 0) this.#tell(this.#snapshotListeners, snapshot)
      this.#transport?.start({
        onMessage: (message) => this.#enqueueMessage(message),
        onUnreachable: (node) => this.#enqueue(() => this.#core.reportUnreachable(node)),
        onReachable: (node) => this.#enqueue(() => this.#core.reportReachable(node)),
        onSnapshotFailed: (node) => this.#enqueue(() => this.#core.reportSnapshotFailed(node)),
        onCrashed: (node) => this.forgetLeader(node),
      })
      this.#transport?.setMembership(this.#core.membership)
      this.#ticker.start()
      if (this.#isOnlyVoter) this.#core.campaign() // nobody to wait for
    })
    this.#wake()
    await this.#loop
    if (thrown !== undefined) throw thrown
  }

  /**
   * Resolves when nothing runs any more and the storage is closed. Proposals that wait end in 'stopped', snapshots that
   * wait for room fail. Safe to call again.
   */
  stop(): Promise<void> {
    this.#stopped ??= this.#stop()
    return this.#stopped
  }

  async #stop(): Promise<void> {
    if (this.#lifecycle !== 'faulted') this.#end('stopped')
    this.#storage.stopWaiting()
    await this.#loop
    await this.#storage.close()
  }

  /** Resolves when `data` is committed, refused, or its outcome is unknown. The caller must not change `data`. */
  async propose(data: Uint8Array): Promise<ProposeResult> {
    const proposed = this.proposeNow(data)
    return proposed.ok ? await proposed.committed : proposed
  }

  /** Appends synchronously, for callers that need the index before they make their next decision. */
  proposeNow(data: Uint8Array): ProposeNowResult {
    if (this.#lifecycle !== 'running') return { ok: false, reason: 'stopped' }
    const outcome = this.#core.propose([{ type: 'data', data }])
    if (!outcome.ok) return outcome
    const { lastIndex: index, term } = outcome
    const result = Promise.withResolvers<ProposeResult>()
    this.#waiting.set(index, { term, result })
    this.#wake()
    return { ok: true, index, term, committed: result.promise }
  }

  /**
   * `data` is the state after the entry at `index`, which was delivered; the log is compacted up to it, except for
   * `keptEntries`. Resolves when it is durable. `data` must not change afterwards.
   */
  async takeSnapshot(index: LogIndex, data: Uint8Array): Promise<void> {
    assert(index <= this.#appliedIndex, 'a snapshot is of what was delivered')
    try {
      const isFollowed = !this.#isOnlyVoter || this.#core.followers.size > 1
      const forFollowers = Math.min(Math.max(index - this.#storage.log.snapshot.index, 1000), 10_000)
      await this.#storage.saveSnapshot(index, data, this.#keptEntries ?? (isFollowed ? forFollowers : 0))
    } catch (error) {
      this.#fail(error)
      throw error
    }
    this.#logger.info({ index, bytes: data.length }, 'raft snapshot taken')
  }

  /**
   * Reports that `leader` is gone. If it is the current leader, this node drops stickiness and campaigns soon. See
   * `RaftReceiver.onCrashed`, which does the same.
   */
  forgetLeader(leader: NodeId, cause?: 'leader-crashed' | 'leader-silent'): void {
    this.#enqueue(() => {
      this.#core.reportUnreachable(leader)
      this.#core.forgetLeader(leader, cause)
    })
  }

  /** Starts an election now. No effect on a leader or an observer. */
  campaign(): void {
    this.#enqueue(() => this.#core.campaign())
  }

  /** Skips the first election timeout. Call it before `start`. */
  campaignSoon(): void {
    this.#core.campaignSoon()
  }

  /** Nodes that an observer without a leader asks for the log, besides the known voters. */
  setContacts(contacts: readonly NodeId[]): void {
    this.#core.setContacts(contacts)
  }

  /**
   * Hands leadership to the voter `to`, or to the one that is best prepared. Until that is done, or given up after an
   * election timeout, proposals are refused as 'busy'. Resolves when `to` is known to lead, or it is known that it
   * didn't work.
   */
  async transferLeadership(to?: NodeId): Promise<TransferResult> {
    if (this.#lifecycle !== 'running') return { ok: false, reason: 'stopped' }
    if (this.#core.role !== 'leader') return { ok: false, reason: 'not-leader' }
    const target = to ?? this.#core.bestSuccessor
    if (target === undefined) return { ok: false, reason: 'no-successor' }
    const refusal = this.#core.transferLeadership(target)
    if (refusal !== undefined) return { ok: false, reason: refusal }
    const deadlineTick = this.#core.ticks + handoverTimeouts * this.#config.electionTicks
    if (this.#handover?.to !== target) {
      this.#handover?.result.resolve({ ok: false, reason: 'timeout' }) // it was given up in this turn
      this.#handover = { to: target, deadlineTick, result: Promise.withResolvers<TransferResult>() }
    }
    this.#wake()
    return await this.#handover.result.promise
  }

  /**
   * Adds a voter, which must already run as an observer with that directory id. Waits for it to catch up, and resolves
   * once the change is committed. One change runs at a time. `timeoutMs` has the resolution of a tick, and cancels the
   * change only if it is not yet appended.
   */
  addVoter(voter: Voter, options: { readonly timeoutMs?: number } = {}): Promise<MembershipResult> {
    return this.#changeVoters(
      options,
      (membership) => {
        if (membership.voters.some(({ id }) => id === voter.id)) return 'duplicate-voter'
        return { voters: [...membership.voters, voter] }
      },
      voter,
    )
  }

  /**
   * Removes a voter, which may continue as an observer. A leader that removes itself steps down when that is committed,
   * and names a successor.
   */
  removeVoter(
    { id, directoryId }: Pick<Voter, 'id' | 'directoryId'>,
    options: { readonly timeoutMs?: number } = {},
  ): Promise<MembershipResult> {
    return this.#changeVoters(options, (membership) => {
      if (!hasVoter(membership, id, directoryId)) return 'voter-not-found'
      return { voters: membership.voters.filter((voter) => voter.id !== id) }
    })
  }

  /** Changes the endpoint of a voter. */
  updateVoter(voter: Voter, options: { readonly timeoutMs?: number } = {}): Promise<MembershipResult> {
    return this.#changeVoters(options, (membership) => {
      if (!hasVoter(membership, voter.id, voter.directoryId)) return 'voter-not-found'
      return { voters: membership.voters.map((known) => (known.id === voter.id ? voter : known)) }
    })
  }

  async #changeVoters(
    { timeoutMs = changeTimeouts * this.#config.electionTicks * this.#tickMs }: { readonly timeoutMs?: number },
    next: (membership: Membership) => Membership | 'duplicate-voter' | 'voter-not-found',
    joining?: Voter,
  ): Promise<MembershipResult> {
    if (this.#lifecycle !== 'running') return { ok: false, reason: 'stopped' }
    if (this.#core.role !== 'leader') return { ok: false, reason: 'not-leader' }
    if (this.#voterChange !== undefined) return { ok: false, reason: 'busy' }
    if (this.#transport === undefined) return { ok: false, reason: 'no-transport' }
    const deadlineTick = this.#core.ticks + Math.ceil(timeoutMs / this.#tickMs)
    const change = new VoterChange(this.#core, this.#config.electionTicks, deadlineTick, next, joining)
    this.#voterChange = change
    this.#wake()
    return await change.result
  }

  // ---- the loop ----

  #enqueue(work: () => void): void {
    if (this.#lifecycle !== 'running') return
    this.#inbox.push(work)
    this.#wake()
  }

  #enqueueMessage(message: Message): void {
    if (this.#lifecycle === 'running' && !this.#slowWrite.onMessage(message)) return
    const bytes = payloadOf(message)
    if (this.#inbox.length >= maxInboxMessages || this.#inboxBytes + bytes > maxInboxBytes) return
    this.#inboxBytes += bytes
    if (message.type === 'leaderHint') this.#transport?.learn(message.leader)
    this.#enqueue(() => this.#core.step(message))
  }

  #wake(): void {
    if (this.#lifecycle !== 'running' || this.#isRunning) return
    this.#isRunning = true
    this.#loop = this.#run()
  }

  async #run(): Promise<void> {
    await undefined // batches the input of this turn
    let delivered = 0
    try {
      while (this.#lifecycle === 'running') {
        this.#takeInput()
        this.#driveVoterChange()
        for (const event of this.#core.takeEvents()) this.#electionLog.write(event)
        const ready = this.#core.ready()
        if (ready === undefined) {
          this.#driveHandover()
          return
        }
        this.#metrics?.onReady(ready)
        if (ready.sendsFirst) this.#send(ready)
        if (ready.mustSync || ready.snapshotChunks.length > 0) {
          this.#slowWrite.begin(ready)
          await this.#storage.persist(ready)
        } else if (ready.hardState !== undefined) this.#storage.noteCommit(ready.hardState)
        // Don't report a write that finished after stop().
        if (this.#lifecycle === 'running') this.#finish(ready)
        await this.#maybeAssembleSnapshot(ready)
        delivered = ready.mustSync ? 0 : delivered + ready.committedEntries.length
        if (delivered >= entriesPerTurn) {
          await nextTurn(this.#timers)
          delivered = 0
        }
      }
    } catch (error) {
      this.#fail(error)
    } finally {
      this.#isRunning = false // synchronously: a wake-up before the promise settles would be lost
    }
  }

  /** Handles messages before the tick, so that heartbeats queued during a stall prevent a false timeout. */
  #takeInput(): void {
    const inbox = this.#inbox
    this.#inbox = []
    this.#inboxBytes = 0
    for (const work of inbox) work()
    this.#slowWrite.end()
    if (this.#isTickDue) {
      this.#isTickDue = false
      this.#core.tick()
      for (const id of this.#core.slowVoterIds) this.#warnOfSlowVoter(id)
    }
  }

  /** Both the leader and the voter itself warn. A sole voter delays no election, and has its own message for a full disk. */
  #warnOfSlowVoter(voterId: NodeId): void {
    const nowMs = this.#clock.monotonic()
    if (this.#isOnlyVoter || (voterId === this.#core.id && !this.#core.hasVote)) return
    if (nowMs - (this.#warnedMs.get(voterId) ?? Number.NEGATIVE_INFINITY) < slowWarningMs) return
    this.#warnedMs.set(voterId, nowMs)
    const fields = { voterId, waitedMs: this.#config.electionTicks * this.#tickMs }
    this.#logger.warn(fields, 'disk of a voter is slow, which delays elections and changes of the metadata')
  }

  /** Assembles the leader's snapshot if this `Ready` held its last chunk. */
  async #maybeAssembleSnapshot({ snapshotChunks }: Ready): Promise<void> {
    const last = snapshotChunks.at(-1)
    if (last === undefined || last.offset + last.data.length < last.header.totalBytes) return
    const { index } = last.header
    const snapshot = await this.#storage.assembleSnapshot(index)
    if (this.#lifecycle === 'running') this.#core.snapshotAssembled(index, snapshot)
  }

  /** Sends and delivers a `Ready` once it is durable. */
  #finish(ready: Ready): void {
    if (ready.membership !== undefined) this.#transport?.setMembership(ready.membership)
    if (!ready.sendsFirst) this.#send(ready)
    if (ready.softState !== undefined) this.#tell(this.#leaderListeners, ready.softState.leaderId)
    const { role, term } = this.#core
    if (this.#announcedTerm !== null && (role !== 'leader' || term !== this.#announcedTerm))
      this.#endLeadership(this.#core.lostLeader!.cause)
    if (role !== 'leader') this.#settleAll('leadership-lost')
    if (ready.snapshot !== undefined) {
      this.#appliedIndex = ready.snapshot.index
      this.#tell(this.#snapshotListeners, ready.snapshot)
    }
    if (ready.committedEntries.length > 0) this.#deliver(ready.committedEntries)
    this.#core.advance()
    this.#metrics?.onAdvance()
  }

  #send({ messages }: Ready): void {
    for (const message of messages) this.#transport?.send(message)
  }

  #driveVoterChange(): void {
    const change = this.#voterChange
    if (change === undefined) return
    const appended = change.drive()
    if (appended !== undefined) {
      const result = Promise.withResolvers<ProposeResult>()
      this.#waiting.set(appended.index, { term: appended.term, result })
      void result.promise.then((committed) => change.finish(committed))
    }
    if (change.isDone) this.#voterChange = undefined
  }

  #driveHandover(): void {
    const handover = this.#handover
    if (handover === undefined) return
    const { role, leaderId, ticks, transferTarget } = this.#core
    let outcome: TransferResult | undefined
    if (role === 'leader') {
      if (transferTarget === null) outcome = { ok: false, reason: 'timeout' }
    } else if (leaderId !== null) {
      outcome = leaderId === handover.to ? { ok: true } : { ok: false, reason: 'other-leader' }
    } else if (ticks >= handover.deadlineTick) {
      outcome = { ok: false, reason: 'timeout' }
    }
    if (outcome === undefined) return
    this.#handover = undefined
    handover.result.resolve(outcome)
  }

  #deliver(entries: readonly Entry[]): void {
    this.#appliedIndex = entries.at(-1)!.index
    this.#tell(this.#committedListeners, entries)
    const { role, term } = this.#core
    for (const entry of entries) {
      const waiting = this.#waiting.get(entry.index)
      if (waiting === undefined) continue
      this.#waiting.delete(entry.index)
      const isOwn = waiting.term === entry.term
      waiting.result.resolve(
        isOwn ? { ok: true, index: entry.index, term: entry.term } : { ok: false, reason: 'leadership-lost' },
      )
    }
    if (role === 'leader' && this.#announcedTerm === null && entries.at(-1)!.term === term) {
      this.#announcedTerm = term
      const { id: previousId, cause = 'no-leader' } = this.#core.lostLeader ?? {}
      this.#tell(this.#leadershipListeners, { isLeader: true, term, cause, previousId })
    }
  }

  #endLeadership(cause: Leadership['cause']): void {
    const term = this.#announcedTerm
    this.#announcedTerm = null
    if (term !== null) this.#tell(this.#leadershipListeners, { isLeader: false, term, cause })
  }

  #settleAll(reason: ProposeRefusal['reason']): void {
    for (const { result } of this.#waiting.values()) result.resolve({ ok: false, reason })
    this.#waiting.clear()
  }

  #tell<T>(listeners: readonly ((value: T) => void)[], value: T): void {
    for (const listener of listeners) listener(value)
  }

  #noteTick(): void {
    this.#isTickDue = true
    this.#slowWrite.onTick()
    this.#wake()
  }

  // ---- the end ----

  #guard(work: () => void): void {
    try {
      work()
    } catch (error) {
      this.#fail(error)
    }
  }

  #fail(error: unknown): void {
    if (this.#lifecycle !== 'running') return
    this.#logger.error({ error }, 'raft node stopped by an error')
    this.#end('faulted')
    this.#tell(this.#errorListeners, error)
  }

  #end(lifecycle: 'stopped' | 'faulted'): void {
    this.#lifecycle = lifecycle
    this.#ticker.stop()
    this.#sayFarewell()
    this.#transport?.stop()
    this.#inbox = []
    this.#isTickDue = false
    this.#settleAll('stopped')
    this.#voterChange?.finish({ ok: false, reason: 'stopped' })
    this.#voterChange = undefined
    this.#handover?.result.resolve({ ok: false, reason: 'stopped' })
    this.#handover = undefined
    try {
      this.#endLeadership(lifecycle === 'stopped' ? 'stopped' : 'failed')
    } catch (error) {
      this.#logger.error({ reason: messageOf(error) }, 'raft leadership listener failed during shutdown')
    }
  }

  /** Tells a successor to campaign at once, so that the quorum need not wait for a timeout. */
  #sayFarewell(): void {
    try {
      const farewell = this.#core.farewell()
      if (farewell !== undefined) this.#transport?.send(farewell)
    } catch (error) {
      // A core that faulted may be in any state; the others then wait for their timeout.
      this.#logger.error({ reason: messageOf(error) }, 'raft leader could not name a successor')
    }
  }
}

function notAlone(id: NodeId, directoryId: Uuid, { voters }: Membership): RaftStorageError {
  const known = voters.map((voter) => `${voter.id} (directory ${voter.directoryId})`).join(', ') || 'none'
  return new RaftStorageError(
    `The Raft log has the voters ${known}, but this is node ${id} (directory ${directoryId}) and no other controllers are configured. ` +
      'If the meta.properties file of this directory was replaced, restore it: its directory.id identifies the voter',
  )
}

/** Bytes of entries or of a snapshot in `message`. */
function payloadOf(message: Message): number {
  if (message.type === 'snapshotChunk') return message.data.length
  if (message.type !== 'append') return 0
  let bytes = 0
  for (const { data } of message.entries) bytes += data.length
  return bytes
}
