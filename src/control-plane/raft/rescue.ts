import { crc32 } from 'node:zlib'
import type { LogIndex, Snapshot, Term } from './core/types.ts'
import type { RaftStorage } from './storage/raft-storage.ts'

/*
 * A rescue continues one copy of the log without a majority, so other copies may contradict it. It moves the term to the
 * next multiple of `termsPerRescue`. Every Raft message and every stored log then shows which side of a rescue it is
 * on, without a new format. Elections never use up that many terms, and 127 rescues fit Kafka's 32-bit epochs.
 */
const termsPerRescue = 2 ** 24
/** Larger than any number of entries that another copy can be ahead. Indexes serve as broker epochs, and must not repeat. */
const skippedEntries = 1_000_000_000
const chunkBytes = 1 << 20

/** The term and index at which a rescue continues this log. */
export function rescuePosition({ hardState, log }: RaftStorage): Pick<Snapshot, 'index' | 'term'> {
  return {
    term: ((rescuesBefore(hardState.term) + 1) * termsPerRescue) as Term,
    index: (log.lastIndex + skippedEntries) as LogIndex,
  }
}

/** The term at which the last rescue before `term` continued the log, or 0. */
export function lastRescueTerm(term: number): Term {
  return (rescuesBefore(term) * termsPerRescue) as Term
}

/** True if a rescue lies between two terms. Term 0 is an empty log, which may follow either side. */
export function isAcrossRescue(term: number, otherTerm: number): boolean {
  return term > 0 && otherTerm > 0 && rescuesBefore(term) !== rescuesBefore(otherTerm)
}

/** Replaces a stopped node's log with `snapshot`, and sets its term. A crash leaves the old state or the new one. */
export async function replaceLog(storage: RaftStorage, snapshot: Snapshot, term: Term): Promise<void> {
  const { data, ...position } = snapshot
  const header = { ...position, totalBytes: data.length, dataCrc: crc32(data) }
  const snapshotChunks = Array.from({ length: Math.max(1, Math.ceil(data.length / chunkBytes)) }, (_, chunk) => {
    const offset = chunk * chunkBytes
    return { header, offset, data: data.subarray(offset, offset + chunkBytes) }
  })
  await storage.persist({ entriesToPersist: [], hardState: undefined, snapshot: undefined, snapshotChunks })
  const hardState = { term, votedFor: null, votedDirectoryId: null, commitIndex: snapshot.index }
  await storage.persist({ entriesToPersist: [], hardState, snapshot, snapshotChunks: [] })
}

function rescuesBefore(term: number): number {
  return Math.floor(term / termsPerRescue)
}
