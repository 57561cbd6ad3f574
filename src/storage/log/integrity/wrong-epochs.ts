/** Neither a batch's leader epoch nor `leader-epoch-checkpoint` has a checksum, so each is checked against the other. */

import { join } from 'node:path'
import type { LeaderEpoch, Offset } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import { BatchView, batchHeaderBytes } from '../../../foundation/protocol/index.ts'
import type { EpochCache } from '../epoch-cache.ts'
import { scanBatches } from '../segments/batch-scan.ts'
import { segmentFileName } from '../segments/partition-files.ts'
import type { ReadBuffers } from '../segments/read-buffers.ts'
import { hasWrongEpoch } from './segment-check.ts'

export interface WrongEpoch {
  readonly file: string
  readonly position: number
  /** The stored epoch of the batch's offset. */
  readonly leaderEpoch: LeaderEpoch
}

/** The synced batch that contradicts the stored epochs, if only one does. With several, the stored epochs are wrong. */
export async function findOnlyWrongEpoch(
  { files, buffers }: { readonly files: Files; readonly buffers: ReadBuffers },
  log: { readonly directory: string; readonly bases: readonly Offset[]; readonly recoveryPoint: Offset },
  epochs: EpochCache,
): Promise<WrongEpoch | undefined> {
  const found: WrongEpoch[] = []
  for (const baseOffset of log.bases) {
    const name = segmentFileName(baseOffset, 'log')
    const file = await files.open(join(log.directory, name), 'read')
    const visit = (view: BatchView, position: number) => {
      if (view.lastOffset < log.recoveryPoint && hasWrongEpoch(view, epochs))
        found.push({ file: name, position, leaderEpoch: epochs.epochAt(view.baseOffset) })
      return found.length < 2
    }
    await scanBatches({ file, buffers, from: 0, to: file.sizeSync(), verifyCrc: false, visit }).finally(() =>
      file.close(),
    )
    if (found.length > 1) return undefined
  }
  return found[0]
}

/** Gives the batch its stored epoch, durably. */
export async function correctEpoch(files: Files, directory: string, wrong: WrongEpoch): Promise<void> {
  const file = await files.open(join(directory, wrong.file), 'write')
  try {
    const header = Buffer.alloc(batchHeaderBytes)
    await file.read(header, wrong.position)
    new BatchView(header).stampLeaderEpoch(wrong.leaderEpoch)
    await file.write([header], wrong.position)
    await file.sync()
  } finally {
    await file.close()
  }
}
