/** Faults of earlier releases, in which an operator's mistake cost records. Each takes all the fixes out that prevent it. */

import { UnassignedLogs } from '../../../../../src/broker/replication/unassigned-logs.ts'
import { PartitionRules } from '../../../../../src/control-plane/controller/elections/partition-change.ts'
import { MetadataDirectory } from '../../../../../src/control-plane/coordination/raft/metadata-directory.ts'
import { Ensemble } from '../../../../../src/control-plane/coordination/zookeeper/ensemble.ts'
import type { BrokerImage } from '../../../../../src/control-plane/metadata/index.ts'
import { PersistentCluster } from '../../../../../src/control-plane/metadata/persistent-image.ts'
import { nodeMessages } from '../../../../../src/control-plane/rpc/message-codecs.ts'
import { BestReplica } from '../../../../../src/operations/refill/best-replica.ts'
import type { FoundLog } from '../../../../../src/operations/refill/index.ts'
import { replacing, together } from '../../cluster/replacing.ts'
import type { SwarmBug } from '../bugs.ts'
import { staysInFiles } from './ledger.ts'
import { servedOrListed } from './stock.ts'

const deletingByAbsence = () => replacing(UnassignedLogs, 'evidenceFor', () => 'seen')

export const slipBugs: Readonly<Record<string, SwarmBug>> = {
  'nodes with partitions form a new cluster in an empty metadata directory': {
    property: staysInFiles,
    needs: ['slip-all-nodes'],
    seed: 84,
    install: () => {
      let clusterId: string | undefined
      const takingForEmpty = replacing(MetadataDirectory, 'inspect', async (inspect) => {
        const found = await inspect().catch(() => undefined)
        if (found !== undefined) clusterId = found.clusterId
        return found?.hasLog ? found : { hasLog: false, clusterId, path: undefined, formingId: found?.formingId }
      })
      return together(takingForEmpty, deletingByAbsence())
    },
  },

  'a cancelled move deletes the only live replica': {
    property: staysInFiles,
    needs: ['slip-move'],
    seed: 44,
    install: () =>
      together(
        replacing(PartitionRules, 'hasLiveCopy', () => true),
        replacing(UnassignedLogs, 'remove', (remove, args) => {
          using _anyLeaderIsUp = replacing(PersistentCluster, 'broker', () => ({ fenced: false }) as BrokerImage)
          return remove(...args)
        }),
      ),
  },

  'the controller derives min.insync.replicas although a broker has 1 in its file': {
    property: /^candidates have all that is committed/,
    needs: ['default-minimum', 'minimum-in-file'],
    seed: 1,
    install: () => replacing(PartitionRules, 'derivesMinInSync', () => true),
  },

  'brokers believe an emptied ZooKeeper that has their cluster id': {
    property: staysInFiles,
    needs: ['zookeeper', 'slip-metadata'],
    seed: 173,
    install: () =>
      together(
        replacing(Ensemble, 'checkHolds', (checkHolds, [session, broker]) =>
          checkHolds(session, { ...broker, storedTopics: async () => new Map() }),
        ),
        deletingByAbsence(),
      ),
  },

  'empty controllers form a cluster while the brokers of another call them': {
    property: 'only a command replaces a cluster',
    needs: ['separate-roles', 'slip-metadata'],
    seed: 1280,
    install: () => {
      const { peerMessage } = nodeMessages
      const { decode } = peerMessage
      peerMessage.decode = (bytes) => {
        const message = decode(bytes)
        Object.assign(message.hello ?? {}, { clusterId: '' })
        return message
      }
      return () => Object.assign(peerMessage, { decode })
    },
  },

  'brokers delete the topics that restored metadata does not know': {
    property: staysInFiles,
    needs: ['slip-metadata'],
    seed: 1035,
    install: deletingByAbsence,
  },

  "a discard gives each log the verdict of its partition's best log": {
    property: servedOrListed,
    needs: ['rescue'],
    seed: 1,
    install: () => {
      const { of } = BestReplica
      const bestOf = new WeakMap<FoundLog, BestReplica>()
      BestReplica.of = async (logs) => {
        const best = bestOf.get(logs[0]!) ?? (await of(logs))
        for (const log of logs) bestOf.set(log, best)
        return best
      }
      return () => Object.assign(BestReplica, { of })
    },
  },
}
