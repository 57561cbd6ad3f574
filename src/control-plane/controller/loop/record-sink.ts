import type { MetadataRecord } from '../../metadata/index.ts'

/**
 * Destination of decided records. Raft mode appends them to the quorum's log, ZooKeeper mode writes znodes. Synchronous
 * on purpose: the loop knows the index of each entry before it decides the next one.
 */
export interface RecordSink {
  /** Index that the next entry gets. Only asked, and only true, while this node is the active controller. */
  nextIndex(): number
  /** Hands over one entry, to be stored at `nextIndex()`, after all that were handed over before. */
  append(records: readonly MetadataRecord[]): AppendOutcome
}

/**
 * 'full': too many entries are pending; retry once some are stored. 'not-controller': this node lost leadership. In
 * both cases the entry is not stored.
 */
export type AppendOutcome = 'appended' | 'full' | 'not-controller'
