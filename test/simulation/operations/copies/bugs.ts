import { ClusterView } from '../../../../src/client/engine/cluster-view.ts'
import { partitionName } from '../../../../src/foundation/base/index.ts'
import { Archive } from '../../../../src/operations/backup/archive.ts'
import { RecordCopier } from '../../../../src/operations/backup/record-copier.ts'
import { Scrubber } from '../../../../src/operations/backup/scrubber.ts'
import { SliceSink } from '../../../../src/operations/backup/slice-sink.ts'
import type { Chunk } from '../../../../src/operations/copy/batch-sink.ts'
import { ShareGroupCopier } from '../../../../src/operations/copy/share-groups.ts'
import { TargetLog } from '../../../../src/operations/copy/target-log.ts'
import { replacing, together } from '../../simulator/cluster/replacing.ts'
import { topicPartitions } from './workload.ts'

interface CopyBug {
  /** The result removes the bug. */
  readonly install: () => () => void
  readonly property: RegExp
}

/** The chunks as a leader would take them that ignores `expectedEndOffset`. */
async function unconditional(log: TargetLog, chunks: readonly Chunk[]): Promise<Chunk[]> {
  const positions = await log.locate(chunks).catch(() => undefined)
  return chunks.map((chunk) => {
    const position = positions?.get(partitionName(chunk))
    return position === undefined || position instanceof Error ? chunk : { ...chunk, fromOffset: position.endOffset }
  })
}

export const copyBugs: Readonly<Record<string, CopyBug>> = {
  'an append does not name the end that it continues': {
    install: () =>
      replacing(TargetLog, 'append', async (append, [chunks], log) => append(await unconditional(log, chunks))),
    property: /^no partition stops/,
  },
  'a command believes a cut-off node': {
    install: () =>
      together(
        replacing(ClusterView, 'confirm', async () => undefined),
        replacing(ClusterView, 'crossCheck', () => undefined),
        replacing(ClusterView, 'distrustSourceOf', () => undefined),
      ),
    property: /^a copy is complete/,
  },
  'a failed append passes for a gap': {
    install: () =>
      replacing(TargetLog, 'append', async (append, [chunks], log) =>
        (await append(await unconditional(log, chunks))).map(() => ({ ok: true })),
      ),
    property: /^a copy is (a prefix|complete)/,
  },
  'a snapshot does not wait for its slices': {
    install: () =>
      together(
        replacing(SliceSink, 'flush', async () => new Map()),
        replacing(RecordCopier, 'copy', async (copy, [topics, base, timeMs, options]) => {
          const partitions = topicPartitions.map(() => ({ generation: 0, startOffset: 0, endOffset: 0 }))
          const saved = topics.map(({ name, topicId }) => ({ name, topicId, timeMs, settings: {}, partitions }))
          return { ...(await copy(topics, base, timeMs, options)), saved, failed: new Map() }
        }),
      ),
    property: /^a copy is complete/,
  },
}

/** `firstSeed` is even for a bug that needs a store that loses objects. */
export const backupBugs: Readonly<Record<string, CopyBug & { readonly firstSeed: number }>> = {
  'a topic that a snapshot did not select counts as deleted': {
    install: () =>
      replacing(Archive, 'readSnapshot', async (read, [key]) => {
        const snapshot = await read(key)
        const { timeMs, topics } = snapshot
        const guessed = topics.filter((topic) => topic.timeMs < timeMs).map((topic) => ({ ...topic, timeMs }))
        return { ...snapshot, deletedTopics: [...snapshot.deletedTopics, ...guessed] }
      }),
    firstSeed: 1,
    property: /^what was saved is restored/,
  },
  'share groups are left out without a word': {
    install: () => replacing(ShareGroupCopier, 'copy', async () => ({ copied: [], leftAlone: [] })),
    firstSeed: 1,
    property: /^what was saved is restored/,
  },
  'a damaged slice stops its topic for good': {
    install: () => replacing(SliceSink, 'beginGeneration', () => undefined),
    firstSeed: 2,
    property: /^backups go on/,
  },
  'the metrics do not count damage': {
    install: () => replacing(Scrubber, 'problems', () => []),
    firstSeed: 2,
    property: /^a job that is unwell says so/,
  },
}
