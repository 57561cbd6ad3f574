import { FollowedReplica } from '../../../../src/broker/replication/follower/followed-replica.ts'
import { ReplicaManager } from '../../../../src/broker/replication/index.ts'
import { InSyncReplicas } from '../../../../src/broker/replication/leader/in-sync-replicas.ts'
import { Partition } from '../../../../src/broker/replication/partition.ts'
import { PartitionRules } from '../../../../src/control-plane/controller/elections/partition-change.ts'
import { Followers } from '../../../../src/control-plane/raft/core/followers.ts'
import { type LogIndex, RaftCore } from '../../../../src/control-plane/raft/index.ts'
import type { BrokerId } from '../../../../src/foundation/base/index.ts'
import { openLogManager } from '../../../../src/storage/log/index.ts'
import { bugs as nodeBugs } from '../node/bugs.ts'
import { withLogs } from '../node/overriding.ts'
import type { PlantedBug } from '../series.ts'
import {
  aimed,
  deleteAtIsolatedLeader,
  killLeaderThatIsAhead,
  killLeaderWhileFollowerLags,
  losePowerDuringSyncs,
  moveAwayFromDeadBroker,
  pauseFollowers,
  readFromRestartedLeader,
  removeVoterAndPauseAnother,
  returnWithSlowDisk,
  wipeVoterAndPauseAnother,
  withChangingVoters,
} from './aimed-faults.ts'
import { pushBugs } from './push-bugs.ts'
import { replacing } from './replacing.ts'
import type { ClusterRunOptions } from './run.ts'

/** What a wrong node would do. */
export interface ClusterBug extends PlantedBug {
  /** Faults and clients that show the bug with most seeds, whatever the order of events. */
  readonly options?: Partial<ClusterRunOptions>
}

export const clusterBugs: Readonly<Record<string, ClusterBug>> = {
  ...pushBugs,

  'the high watermark counts the committed ISR only': {
    property: 'the leader counts the whole ISR',
    install: () => replacing(InSyncReplicas, 'maximal', (isr) => isr.committed),
  },

  'min.insync.replicas counts replicas that are only asked for': {
    property: 'candidates have all that is committed',
    options: aimed(pauseFollowers, { separateRoles: true }),
    install: () => replacing(InSyncReplicas, 'committed', (isr) => isr.maximal),
  },

  'a follower joins the ISR without what is committed': {
    property: 'candidates have all that is committed',
    options: aimed(returnWithSlowDisk, { separateRoles: true }),
    install: () => replacing(InSyncReplicas, 'expand', (expand, [replica, , mayJoin]) => expand(replica, 0, mayJoin)),
  },

  'a follower acknowledges more than it has': {
    property: 'candidates have all that is committed',
    install: () =>
      replacing(InSyncReplicas, 'onProgress', (onProgress, [fetch, leaderEndOffset, nowMs]) =>
        onProgress({ ...fetch, fetchOffset: Math.min(fetch.fetchOffset + 3, leaderEndOffset) }, leaderEndOffset, nowMs),
      ),
  },

  'an answer does not wait for the high watermark': {
    property: /^(acknowledged records stay|idempotent producers go on)/,
    options: aimed(killLeaderThatIsAhead),
    install: () =>
      replacing(Partition, 'waitFor', (waitFor, args) => (args[0] === 'committed' ? 'reached' : waitFor(...args))),
  },

  'a new leader gives its end before it knows it': {
    property: 'an end never goes back',
    options: { faults: ['power-loss-of-all', 'kill-two', 'kill'] },
    install: () => replacing(Partition, 'isEndKnown', () => true),
  },

  'a follower does not say in which epoch its log ends': {
    property: /^(replicas are equal|everything goes on: .*(ISR|not all is committed))/,
    options: {
      ...aimed(killLeaderThatIsAhead),
      openLogs: withLogs((logs) => ({
        getOrCreate: async (spec) => {
          const log = await logs.getOrCreate(spec)
          return new Proxy(log, {
            get: (_, property) => {
              const value: unknown = Reflect.get(log, property, log)
              if (property === 'latestEpoch') return -1
              return typeof value === 'function' ? value.bind(log) : value
            },
          })
        },
      })),
    },
  },

  'a leader takes what a leader of another epoch was asked for': {
    property: 'watermarks rise',
    options: aimed(readFromRestartedLeader, { separateRoles: true }),
    install: () => replacing(Partition, 'checkReplica', (checkReplica) => checkReplica(-1)),
  },

  'replicas that lack records are elected': {
    property: 'candidates have all that is committed',
    options: aimed(killLeaderWhileFollowerLags, { separateRoles: true }),
    install: () =>
      replacing(PartitionRules, 'change', (change, [topic, partition, target]) => {
        const { isr } = target
        if (isr === undefined || isr.includes(partition.leader)) return change(topic, partition, target)
        const stays = (replica: BrokerId) => isr.includes(replica) || !partition.isr.includes(replica)
        return change(topic, partition, { ...target, isr: partition.replicas.filter(stays) })
      }),
  },

  'votes and copies count by node id, whatever the disk': {
    property: 'a majority has what is committed',
    options: aimed(wipeVoterAndPauseAnother, withChangingVoters),
    install: countingAnyDisk,
  },

  'a voter that was removed still counts': {
    property: 'a majority has what is committed',
    options: aimed(removeVoterAndPauseAnother, withChangingVoters),
    install: countingFollowers,
  },

  'a topic that takes the name of another keeps its log': {
    property: 'a new topic is empty',
    options: {
      scenario: { hasChurn: true },
      openLogs: withLogs((logs) => ({
        getOrCreate: async (spec) => logs.get(spec.topic, spec.partition) ?? (await logs.getOrCreate(spec)),
        delete: () => Promise.resolve(),
      })),
    },
  },

  'a reassignment does not wait until the new replicas are in sync': {
    property: 'candidates have all that is committed',
    options: { scenario: { hasMoves: true } },
    install: () =>
      replacing(PartitionRules, 'change', (change, [topic, partition, target]) => {
        const { replicas, removingReplicas = [] } = target
        if (replicas === undefined) return change(topic, partition, target)
        const staying = replicas.filter((replica) => !removingReplicas.includes(replica))
        const done = { replicas: staying, isr: staying, addingReplicas: [], removingReplicas: [] }
        return change(topic, partition, { ...target, ...done })
      }),
  },

  'a broker keeps what moved to others while it was away': {
    property: /^everything goes on: .* is still at n/,
    options: aimed(moveAwayFromDeadBroker),
    install: () => replacing(ReplicaManager, 'releaseUnassigned', () => Promise.resolve()),
  },

  'a follower does not delete what its leader deleted': {
    property: /^everything goes on: .* begins at/,
    options: aimed(deleteAtIsolatedLeader),
    install: () => replacing(FollowedReplica, 'followLogStart', () => Promise.resolve()),
  },

  'deleted records are not waited for at the followers': {
    property: 'deleted records stay away',
    options: aimed(deleteAtIsolatedLeader),
    install: () =>
      replacing(InSyncReplicas, 'lowWatermark', (_lowWatermark, [localLogStartOffset]) => localLogStartOffset),
  },

  'an answer comes before the sync': {
    property: 'candidates have all that is committed',
    options: aimed(losePowerDuringSyncs, {
      wrapPlatform: nodeBugs['an answer comes before the sync']!.wrapPlatform!,
      // The bug is in the syncs of segments, which small appends wait for only while the journal is out of use.
      openLogs: (options) => openLogManager({ ...options, settings: { journal: { minFreeBytes: Infinity } } }),
    }),
  },
}

/** Messages come from the disks that vote. */
function countingAnyDisk(): () => void {
  return replacing(RaftCore, 'step', (step, [message], core) => {
    const voter = core.membership.voters.find(({ id }) => id === message.from)
    return step(voter === undefined ? message : { ...message, fromDirectoryId: voter.directoryId })
  })
}

/** Copies of whoever follows count, with a vote or without. */
function countingFollowers(): () => void {
  const { get } = Object.getOwnPropertyDescriptor(Followers.prototype, 'matchIndexes')!
  return replacing(Followers, 'matchIndexes', (followers) => {
    const { length } = get!.call(followers) as LogIndex[]
    const all = [...followers.all.values()].map(({ matchIndex }) => matchIndex)
    return all.sort((a, b) => b - a).slice(0, length)
  })
}
