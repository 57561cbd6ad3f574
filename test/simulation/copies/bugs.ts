import { placeName } from '../../../src/client/offsets.ts'
import { SliceSink } from '../../../src/operations/backup/slice-sink.ts'
import type { Chunk } from '../../../src/operations/mirror/batch-sink.ts'
import { TargetLog } from '../../../src/operations/mirror/target-log.ts'
import { replacing } from '../cluster/replacing.ts'

interface CopyBug {
  /** The result removes the bug. */
  readonly install: () => () => void
  readonly property: RegExp
}

/** The chunks as a leader would take them that ignores `expectedEndOffset`. */
async function unconditional(log: TargetLog, chunks: readonly Chunk[]): Promise<Chunk[]> {
  const positions = await log.locate(chunks).catch(() => undefined)
  return chunks.map((chunk) => {
    const position = positions?.get(placeName(chunk))
    return position === undefined || position instanceof Error ? chunk : { ...chunk, fromOffset: position.endOffset }
  })
}

export const copyBugs: Readonly<Record<string, CopyBug>> = {
  'an append does not name the end that it continues': {
    install: () =>
      replacing(TargetLog, 'append', {
        call: async (append, [chunks], log) => append(await unconditional(log, chunks)),
      }),
    property: /^no partition stops/,
  },
  'a failed append passes for a gap': {
    install: () =>
      replacing(TargetLog, 'append', {
        call: async (append, [chunks], log) =>
          (await append(await unconditional(log, chunks))).map(() => ({ ok: true })),
      }),
    property: /^a copy is (a prefix|complete)/,
  },
  'a snapshot does not wait for its slices': {
    install: () => replacing(SliceSink, 'flush', { call: () => Promise.resolve() }),
    property: /^a copy is complete/,
  },
}
