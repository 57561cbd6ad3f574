import { ActiveController } from '../../../src/controller/index.ts'
import { PartitionRules } from '../../../src/controller/partition-change.ts'
import { LocalLog } from '../../../src/log/local-log.ts'
import { FullFollowers, Partition, ReplicaManager } from '../../../src/replication/index.ts'
import { replacing } from '../cluster/replacing.ts'
import type { BadDiskScenario } from './run.ts'

interface BadDiskBug {
  readonly scenario: BadDiskScenario
  /** The search begins here: one of the next seeds is known to show the bug. */
  readonly firstSeed: number
  /** The property that it violates. */
  readonly property: RegExp
  /** Makes every node of the process wrong. The result makes them right again. */
  install(): () => void
}

/** Changes the registrations that the controller gets. */
function registering(fields: object): () => void {
  return replacing(ActiveController, 'ask', {
    call: (ask, [kind, request]) => ask(kind, kind === 'registerBroker' ? { ...request, ...fields } : request),
  })
}

export const badDiskBugs: Readonly<Record<string, BadDiskBug>> = {
  'an intact replica is not eligible after a crash': {
    scenario: 'twoReturn',
    firstSeed: 1,
    property: /take writes within 10 s/,
    install: () => registering({ intactLogDirs: [] }),
  },

  'the last leader leads, and not the longest log': {
    scenario: 'allInDoubt',
    firstSeed: 1,
    property: /records/,
    install: () => replacing(PartitionRules, 'ranksLogs', { call: () => false }),
  },

  'an eligible follower truncates committed records': {
    scenario: 'rollback',
    firstSeed: 1,
    property: /dropped silently/,
    install: () =>
      replacing(Partition, 'applyImage', { call: (applyImage, [image]) => applyImage({ ...image, elr: [] }) }),
  },

  'a follower does not save the committed records that it truncates': {
    scenario: 'rollback',
    firstSeed: 1,
    property: /dropped silently/,
    install: () =>
      replacing(LocalLog, 'remove', {
        call: (remove, [removal], log) => {
          if (removal.cause === 'divergence') log.setHighWatermark(Math.min(log.highWatermark, removal.offset))
          return remove(removal)
        },
      }),
  },

  'a copy from an earlier clean stop counts as intact': {
    scenario: 'restoredCopy',
    firstSeed: 1,
    property: /records/,
    install: () => registering({ previousBrokerEpoch: null }),
  },

  'a full follower does not ask for the log start of its leader': {
    scenario: 'fullFollower',
    firstSeed: 1,
    property: /returns to the ISR/,
    install: () => replacing(FullFollowers, 'followLogStarts', { call: () => {} }),
  },

  'a damaged replica is cut while it is in the ISR': {
    scenario: 'damageWhileRunning',
    firstSeed: 1,
    property: /records/,
    install: () =>
      replacing(ReplicaManager, 'hosted', {
        call: (hosted, [topic, partition]) => {
          const replica = hosted(topic, partition)
          if (replica?.failure === undefined) return replica
          const { image } = replica
          return { ...replica, image: { ...image, isr: [], leaderEpoch: image.leaderEpoch + 1 } }
        },
      }),
  },
}
