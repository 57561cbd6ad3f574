import { BatchSources, FullFollowers, Partition, ReplicaManager } from '../../../../src/broker/replication/index.ts'
import { PartitionRules } from '../../../../src/control-plane/controller/elections/partition-change.ts'
import { ActiveController } from '../../../../src/control-plane/controller/index.ts'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { ReplicaMarks } from '../../../../src/storage/log/directory/replica-marks.ts'
import { SyncNotes } from '../../../../src/storage/log/integrity/sync-notes.ts'
import { LocalLog } from '../../../../src/storage/log/local-log.ts'
import { replacing, together } from '../../simulator/cluster/replacing.ts'
import { SimulatedFiles } from '../../simulator/platform/files.ts'
import type { PlantedBug } from '../../simulator/series.ts'
import type { BadDiskScenario } from './run.ts'

interface BadDiskBug extends PlantedBug {
  readonly scenario: BadDiskScenario
}

/** Changes the registrations that the controller gets. */
export function registering(fields: object): () => void {
  return replacing(ActiveController, 'ask', (ask, [kind, request]) =>
    ask(kind, kind === 'registerBroker' ? { ...request, ...fields } : request),
  )
}

export const badDiskBugs: Readonly<Record<string, BadDiskBug>> = {
  'an intact replica is not eligible after a crash': {
    scenario: 'twoReturn',
    property: /take writes within 10 s/,
    install: () => registering({ intactLogDirs: [] }),
  },

  'the last leader leads, and not the longest log': {
    scenario: 'allInDoubt',
    property: /^(acknowledged records are kept|a leader has all committed records)/,
    install: () => replacing(PartitionRules, 'ranksLogs', () => false),
  },

  'an eligible follower truncates committed records': {
    scenario: 'rollback',
    property: /dropped silently/,
    install: () => replacing(Partition, 'applyImage', (applyImage, [image]) => applyImage({ ...image, elr: [] })),
  },

  'a follower does not save the committed records that it truncates': {
    scenario: 'rollback',
    property: /dropped silently/,
    install: () =>
      replacing(LocalLog, 'remove', (remove, [removal], log) => {
        if (removal.cause !== 'divergence') return remove(removal)
        log.setHighWatermark(Math.min(log.highWatermark, removal.offset))
        return remove({ ...removal, keepsCopy: false })
      }),
  },

  'a copy from an earlier clean stop counts as intact': {
    scenario: 'restoredCopy',
    property: /^(acknowledged records are kept|a leader has all committed records)/,
    install: () => registering({ previousBrokerEpoch: null, earlierRuns: undefined }),
  },

  'a full follower does not ask for the log start of its leader': {
    scenario: 'fullFollower',
    property: /returns to the ISR/,
    install: () => replacing(FullFollowers, 'followLogStarts', () => {}),
  },

  'a damaged replica is cut while it is in the ISR': {
    scenario: 'damageWhileRunning',
    property: 'no replica is cut in the ISR',
    install: () =>
      together(
        replacing(BatchSources, 'of', () => []),
        // The leader would refuse the epoch below, and no replica is cut before its leader has answered.
        replacing(KafkaClient, 'request', async (request, [api, ...rest]) =>
          api === apis.OffsetForLeaderEpoch
            ? { topics: [{ partitions: [{ errorCode: ErrorCode.NONE }] }] }
            : await request(api, ...rest),
        ),
        replacing(ReplicaManager, 'hosted', (hosted, [topic, partition]) => {
          const replica = hosted(topic, partition)
          // Its report would take it out of the ISR before the cut.
          if (replica?.partition?.hasFailed) return { ...replica, image: { ...replica.image, isr: [] } }
          if (replica?.failure === undefined) return replica
          const { image } = replica
          return { ...replica, image: { ...image, isr: [], leaderEpoch: image.leaderEpoch + 1 } }
        }),
      ),
  },
}

export const oneDiskBugs: Readonly<Record<string, PlantedBug>> = {
  'marks are not stored before a log stops syncing': {
    property: /an intact replica has all its records/,
    install: () => replacing(ReplicaMarks, 'beginUnsynced', () => {}),
  },
  'doubt is stored only at a clean stop': {
    property: /doubt outlives a crash|an intact replica has all its records|a repaired replica is in doubt/,
    install: () => replacing(ReplicaMarks, 'save', async (save, [always]) => (always ? await save(true) : undefined)),
  },
  'recovery trusts the page cache': {
    property: /a power loss (is no damage|takes no synced record)|damaged/,
    install: () =>
      replacing(SimulatedFiles, 'readFromDisk', async (_, [path, target, position], files) => {
        const file = await files.open(path, 'read')
        return await file.read(target, position).finally(() => file.close())
      }),
  },
  'the scrubber passes over closed segments': {
    property: /is damaged at byte|an intact replica has all its records/,
    install: () =>
      replacing(LocalLog, 'verify', async (verify, [baseOffset, readerOf], log) =>
        readerOf !== undefined && baseOffset !== log.segments.at(-1)?.baseOffset
          ? undefined
          : await verify(baseOffset, readerOf),
      ),
  },
  'syncs are not noted': {
    property: /damage is not cut/,
    install: () => replacing(SyncNotes, 'note', () => {}),
  },
  'notes outlive a truncation': {
    property: /a power loss is no damage|damaged/,
    install: () =>
      replacing(SyncNotes, 'replaceBy', (_, [save], notes) => {
        notes.close()
        return save()
      }),
  },
}
