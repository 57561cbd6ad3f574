/** A consumer group as the events of `index.ts` see it, whoever coordinates it. */

export interface Groups extends AsyncDisposable {
  /** A new group on a topic of its own. */
  create(partitionCount: number): Promise<Group>
}

export interface Group extends AsyncDisposable {
  readonly partitionCount: number
  /** Members that have not left or expired. */
  readonly members: readonly Member[]
  /** Returns without waiting for an assignment. */
  join(): Promise<Member>
  /** Transactions of the ensemble, or records in `__consumer_offsets`. Only differences mean something. */
  writeCount(): Promise<number>
  /** Of partition 0. */
  committedOffset(): Promise<number>
}

export interface Member {
  /** The partitions that it believes it may read. */
  readonly partitions: readonly number[]
  /** Times that it gave up a partition. */
  readonly revokedCount: number
  /** It learns nothing until `resume`, as in a long garbage collection. */
  pause(): Promise<void>
  resume(): void
  leave(): Promise<void>
  /** Ends its session without its knowledge, as the session timeout would. */
  expire(): Promise<void>
  /** Tries to commit an offset of partition 0. A refusal is no error. */
  commit(offset: number): Promise<void>
}
