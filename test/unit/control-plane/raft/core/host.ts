import { crc32 } from 'node:zlib'
import { expect } from 'vitest'
import {
  defaultRaftConfig,
  type Entry,
  type HardState,
  type LogIndex,
  type Membership,
  MemoryLog,
  type Message,
  type NodeId,
  type RaftConfig,
  RaftCore,
  RaftLog,
  type Ready,
  type Snapshot,
  type Term,
} from '../../../../../src/control-plane/raft/index.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import type { Random } from '../../../../../src/foundation/platform/index.ts'

export const config: RaftConfig = { ...defaultRaftConfig, electionTicks: 10, campaignTicks: 10, heartbeatTicks: 1 }

export const id = (value: number) => value as NodeId
export const term = (value: number) => value as Term
export const at = (value: number) => value as LogIndex

export function membershipOf(count: number): Membership {
  return { voters: Array.from({ length: count }, (_, i) => ({ id: id(i + 1), directoryId: zeroUuid })) }
}

export function entry(index: number, ofTerm: number, bytes = 1): Entry {
  return { index: at(index), term: term(ofTerm), type: 'data', data: Buffer.alloc(bytes, 120) }
}

/** All of `snapshot` in one message from node 2, the leader of term 5. */
export function chunkOf({ data, ...of }: Snapshot): Message {
  const header = { ...of, totalBytes: data.length, dataCrc: crc32(data) }
  const envelope = { from: id(2), fromDirectoryId: zeroUuid, to: id(1), term: term(5) } as const
  return { type: 'snapshotChunk', ...envelope, header, offset: 0, data, crc: crc32(data) }
}

export function snapshotAt(index: number, ofTerm: number): Snapshot {
  return { index: at(index), term: term(ofTerm), membership: membershipOf(3), data: Buffer.from('abcdef') }
}

/** A message to node 1. The fields that are left out describe an empty log. */
export function messageOf(from: number, type: Message['type'], fields: object): Message {
  const log = { lastIndex: 0, lastTerm: 0, prevIndex: 0, prevTerm: 0, commitIndex: 0, commitTerm: 0, entries: [] }
  const rest = { to: 1, term: 1, fromDirectoryId: zeroUuid, isTransfer: false, rejection: null }
  return { type, from, ...log, ...rest, ...fields } as unknown as Message
}

export function receiversOf(messages: readonly Message[], type: Message['type']): number[] {
  return messages.filter((message) => message.type === type).map(({ to }) => to)
}

/** Node 1 with its disk, which `settle` writes to at once. */
export class Host {
  readonly durable: MemoryLog
  readonly log: RaftLog
  readonly core: RaftCore
  readonly applied: Entry[] = []
  readonly chunks: Uint8Array[] = []
  hardState: HardState

  constructor(
    options: {
      own?: number
      random?: Pick<Random, 'int'>
      voters?: number
      entries?: Entry[]
      term?: number
      config?: Partial<RaftConfig>
      commit?: number
    } = {},
  ) {
    const { voters = 3, entries = [] } = options
    const bootstrap: Snapshot = {
      index: at(0),
      term: term(0),
      membership: membershipOf(voters),
      data: new Uint8Array(0),
    }
    this.durable = new MemoryLog(bootstrap, [...entries])
    this.hardState = {
      term: term(options.term ?? entries.at(-1)?.term ?? 0),
      votedFor: null,
      votedDirectoryId: null,
      commitIndex: at(options.commit ?? 0),
    }
    this.log = new RaftLog(this.durable, this.hardState.commitIndex)
    this.core = new RaftCore({
      id: id(options.own ?? 1),
      directoryId: zeroUuid,
      config: { ...config, ...options.config },
      log: this.log,
      hardState: this.hardState,
      random: options.random ?? { int: () => 0 },
    })
  }

  /** Does what every Ready says until there is none; all messages that left. */
  settle(): Message[] {
    const sent: Message[] = []
    for (let ready = this.core.ready(); ready !== undefined; ready = this.core.ready()) sent.push(...this.finish(ready))
    return sent
  }

  finish(ready: Ready): readonly Message[] {
    if (ready.snapshot !== undefined) this.durable.install(ready.snapshot)
    this.durable.append(ready.entriesToPersist)
    if (ready.hardState !== undefined) this.hardState = ready.hardState
    this.applied.push(...ready.committedEntries)
    for (const chunk of ready.snapshotChunks) this.chunks.push(chunk.data)
    this.core.advance()
    const last = ready.snapshotChunks.at(-1)
    if (last !== undefined && last.offset + last.data.length === last.header.totalBytes) {
      const { index, term, membership } = last.header
      this.core.snapshotAssembled(index, { index, term, membership, data: Buffer.concat(this.chunks.splice(0)) })
    }
    return ready.messages
  }

  /** Steps a message. Its term is this node's, unless `fields` has one. */
  step(from: number, type: Message['type'], fields: object = {}): void {
    this.core.step(messageOf(from, type, { to: this.core.id, term: this.core.term, ...fields }))
  }

  /** Steps a message, and returns the messages that it causes. */
  receive(from: number, type: Message['type'], fields: object = {}): Message[] {
    this.step(from, type, fields)
    return this.settle()
  }

  /** The nodes in `responding` answer a heartbeat before each tick. Returns the messages sent. */
  tick(count: number, responding: readonly number[] = []): Message[] {
    return Array.from({ length: count }, () => {
      for (const from of responding) this.step(from, 'heartbeatResponse')
      this.core.tick()
      return this.settle()
    }).flat()
  }

  /** Makes it leader of the next term with the votes of all. */
  lead(): this {
    const others = this.core.membership.voters.filter((voter) => voter.id !== this.core.id)
    const grant = { term: this.core.term + 1, granted: true }
    this.core.campaign()
    this.settle()
    for (const type of ['preVoteResponse', 'voteResponse'] as const) {
      for (const voter of others) this.receive(voter.id, type, grant)
    }
    expect(this.core.role).toBe('leader')
    return this
  }

  /** `from` says that it has all up to `index`. */
  acknowledge(from: number, index: number): void {
    this.step(from, 'appendResponse', { index })
  }

  reject(from: number, index: number, hintIndex: number, hintTerm: number): void {
    this.step(from, 'appendResponse', { index, rejection: { hintIndex, hintTerm } })
  }

  propose(...texts: string[]): void {
    const outcome = this.core.propose(texts.map((text) => ({ type: 'data', data: Buffer.from(text) })))
    expect(outcome.ok).toBe(true)
  }
}
