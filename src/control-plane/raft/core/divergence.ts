import { crc32 } from 'node:zlib'
import { suggested } from '../../../foundation/base/index.ts'
import { RaftStorageError } from '../storage/errors.ts'
import type { RaftLog } from './log.ts'
import type { AppendMessage, LogIndex, Term } from './types.ts'

/*
 * Raft assumes that disks never go back in time. When a majority is restored from copies, it writes other entries where
 * the remaining node has committed some. That node's log has *diverged*, and no truncation can repair it.
 *
 * A follower that sees this refuses the append, and says why. The majority decides who stops: a leader that has
 * committed an entry of its term tells the follower to, and a leader that a majority contradicts stops itself.
 */

/** The CRC of the entry's data, which is never 0. It is 0 if the log lacks the entry. */
export function crcAt(log: RaftLog, index: LogIndex): number {
  if (index < log.firstIndex || index > log.lastIndex) return 0
  return crc32(log.entries(index, index, 0)[0]!.data) || 1
}

/** True if the append can't come from the same history as `log`. Costs one CRC, unless the log has its entries already. */
export function contradicts({ prevIndex, prevTerm, prevCrc = 0, entries }: AppendMessage, log: RaftLog): boolean {
  const differs = (index: LogIndex, term: Term, crc: () => number): boolean => {
    const ownTerm = log.term(index)
    if (ownTerm === 'missing') return false
    // Terms never fall along a log.
    if (ownTerm === 'compacted') return term > log.snapshot.term
    if (ownTerm !== term) return index <= log.commitIndex
    const crcs = [crc(), crcAt(log, index)]
    return !crcs.includes(0) && crcs[0] !== crcs[1]
  }
  return (
    differs(prevIndex, prevTerm, () => prevCrc) ||
    entries.some(({ index, term, data }) => differs(index, term, () => crc32(data) || 1))
  )
}

export function divergedError(id: number): RaftStorageError {
  return new RaftStorageError(
    `The metadata log of node ${id} has diverged from the majority's, as after a restore from snapshots of different times, or after ` +
      'the voters lost their disks. If this node has the metadata that you want, stop all nodes and run rookery quorum rescue on it. ' +
      "To follow the majority, move only its directory __cluster_metadata-0 away, and start it: it keeps every partition that it can't account for. " +
      `If it was a voter, then run ${suggested`rookery quorum add-voter ${id} --replace`}`,
  )
}
