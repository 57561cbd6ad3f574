import { decodeRecords, type MetadataRecord } from '../../metadata/index.ts'
import type { Entry } from '../../raft/index.ts'
import type { MetadataLoader } from '../metadata-loader.ts'
import { decodeSnapshot } from './metadata-snapshot.ts'

/** Decodes committed Raft entries, and gives them to the loader as one step. */
export function loadEntries(loader: MetadataLoader, entries: readonly Entry[]): void {
  const last = entries.at(-1)
  if (last !== undefined) loader.onRecords(recordsOf(entries), last.index, last.term)
}

/** Decodes a Raft snapshot, which replaces the loader's image. */
export function loadSnapshot(
  loader: MetadataLoader,
  { index, term, data }: { readonly index: number; readonly term: number; readonly data: Uint8Array },
): void {
  loader.onSnapshot(decodeSnapshot(data), index, term)
}

function* recordsOf(entries: readonly Entry[]): Iterable<MetadataRecord> {
  for (const entry of entries) if (entry.type === 'data') yield* decodeRecords(entry.data)
}
