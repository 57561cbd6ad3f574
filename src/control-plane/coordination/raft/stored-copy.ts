import { partitionName } from '../../../foundation/base/index.ts'
import { survivorsOf } from '../../controller/index.ts'
import { imageOfSnapshot, type MetadataImage, type MetadataRecord } from '../../metadata/index.ts'
import { type LogIndex, type RaftStorage, replaceLog, rescuePosition, type Term, type Voter } from '../../raft/index.ts'
import { MetadataLoader } from '../metadata-loader.ts'
import { loadEntries, loadSnapshot } from './entry-loading.ts'
import { encodeSnapshot } from './metadata-snapshot.ts'

/** The contents of a copy of the metadata, and the cost of continuing from it. */
export interface CopyReport {
  readonly clusterId: string
  readonly voters: readonly number[]
  readonly lostNodes: readonly number[]
  /** Of two copies, the one with the higher epoch is newer. With equal epochs, the one with the higher offset. */
  readonly lastEntry: { readonly epoch: number; readonly offset: number }
  /** Entries that this node has not seen committed. A rescue keeps them, since they may have been acknowledged. */
  readonly unconfirmedEntries: number
  readonly topics: readonly string[]
  readonly partitionsInSync: number
  /** No surviving replica was in sync. */
  readonly partitionsBehind: readonly string[]
  /** No replica survives. */
  readonly partitionsLost: readonly string[]
}

/** The metadata log of a stopped node. Use it for one change at most. Only a change needs the storage to be open. */
export class StoredCopy {
  readonly voters: readonly Voter[]
  readonly term: Term
  /** Includes the entries that are not known to be committed. */
  readonly image: MetadataImage
  readonly #storage: RaftStorage
  readonly #end: Pick<CopyReport, 'lastEntry' | 'unconfirmedEntries'>

  constructor(storage: RaftStorage) {
    const { log } = storage
    const { snapshot, lastIndex } = log
    const loader = new MetadataLoader(undefined, () => undefined)
    const entryAt = (_: unknown, at: number) => log.entry((snapshot.index + 1 + at) as LogIndex)
    loadSnapshot(loader, snapshot)
    loadEntries(loader, Array.from({ length: lastIndex - snapshot.index }, entryAt))
    this.#storage = storage
    this.image = loader.image
    this.voters = storage.membership.voters
    this.term = storage.hardState.term
    this.#end = {
      lastEntry: { epoch: log.term(lastIndex) as Term, offset: lastIndex },
      unconfirmedEntries: lastIndex - Math.max(storage.hardState.commitIndex, snapshot.index),
    }
  }

  report(lost: ReadonlySet<number>): CopyReport {
    const topics = [...this.image.topics.all()].sort((a, b) => a.name.localeCompare(b.name))
    const names = { 'in-sync': [] as string[], behind: [] as string[], lost: [] as string[] }
    for (const { name, partitions } of topics) {
      for (const each of partitions) names[survivorsOf(each, lost).state].push(partitionName(name, each.partition))
    }
    return {
      clusterId: this.image.clusterId,
      voters: this.voters.map(({ id }) => id),
      lostNodes: [...lost],
      ...this.#end,
      topics: topics.map(({ name }) => name),
      partitionsInSync: names['in-sync'].length,
      partitionsBehind: names.behind,
      partitionsLost: names.lost,
    }
  }

  /** Makes `voter` the only one, and returns the new term. `records` are the metadata that it starts with. */
  async rescue(voter: Voter, records: Iterable<MetadataRecord>): Promise<Term> {
    const { index, term } = rescuePosition(this.#storage)
    const image = imageOfSnapshot(records, index, term)
    const data = await encodeSnapshot(image, async () => undefined)
    await replaceLog(this.#storage, { index, term, membership: { voters: [voter] }, data }, term)
    return term
  }

  /** Drops metadata and voters. The node then follows only the quorum that was rescued in `term`, and gets its snapshot. */
  async rejoin(term: Term): Promise<void> {
    const index = (this.#storage.log.lastIndex + 1) as LogIndex
    await replaceLog(this.#storage, { index, term: this.term, membership: { voters: [] }, data: Buffer.alloc(0) }, term)
  }
}
