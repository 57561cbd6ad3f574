import { ReplicaTiering } from '../../../../src/broker/replication/tiering/replica-tiering.ts'
import { Catalog } from '../../../../src/storage/tiered/catalog.ts'

import { UploadedPartition } from '../../../../src/storage/tiered/uploaded-partition.ts'
import { Uploader } from '../../../../src/storage/tiered/uploader.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import type { PlantedBug } from '../../simulator/series.ts'
import type { TieredStep } from './run.ts'
import { invariants } from './watch.ts'

interface TieredBug extends PlantedBug {
  readonly steps: readonly TieredStep[]
}

export const tieredBugs: Readonly<Record<string, TieredBug>> = {
  'a leader uploads to the end of its log': {
    steps: ['crash'],
    property: invariants.committed,
    install: () => replacing(Uploader, 'stableOffset', () => Number.MAX_SAFE_INTEGER),
  },

  'a slice counts beyond the end of its epoch': {
    steps: ['lateUpload'],
    property: invariants.history,
    install: () =>
      replacing(Catalog, 'endOfEpoch', (endOf, [epoch]) => (endOf(epoch) < 0 ? -1 : Number.POSITIVE_INFINITY)),
  },

  'a replica takes its committed records for uploaded': {
    steps: ['outage'],
    property: invariants.covered,
    install: () => replacing(UploadedPartition, 'removableEndOffset', () => Number.MAX_SAFE_INTEGER),
  },

  'a leader deletes slices without waiting for its followers': {
    steps: ['deleteRecords', 'deleteRecords'],
    property: invariants.needed,
    install: () => replacing(ReplicaTiering, 'lowWatermark', ({ log }) => log.logStartOffset),
  },

  'a read goes on behind an offset that has failed': {
    steps: ['outage', 'outage'],
    property: invariants.outage,
    install: () => {
      const failed = new Set<number>()
      return replacing(UploadedPartition, 'read', (read, [options]) => {
        try {
          return read({ ...options, fetchOffset: options.fetchOffset + (failed.has(options.fetchOffset) ? 5 : 0) })
        } catch (error) {
          failed.add(options.fetchOffset)
          throw error
        }
      })
    },
  },
}
