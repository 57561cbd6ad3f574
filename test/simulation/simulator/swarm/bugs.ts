/** Faults that release 0.4 had. Each takes a fix out of today's sources. The swarm must find it without an aimed fault. */
import { crc32 } from 'node:zlib'
import { NodeClock } from '../../../../src/broker/node/clock/node-clock.ts'
import { MissedDeletions } from '../../../../src/broker/replication/follower/missed-deletions.ts'
import { Partition } from '../../../../src/broker/replication/index.ts'
import { Leadership } from '../../../../src/broker/replication/leader/leadership.ts'
import { ReplicaTiering } from '../../../../src/broker/replication/tiering/replica-tiering.ts'
import { nodeMessages } from '../../../../src/control-plane/rpc/message-codecs.ts'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { FrameCheck } from '../../../../src/foundation/protocol/checksums/frame-checksum.ts'
import {
  BatchView,
  ownApis,
  type ReplicateResponse,
  responseChecksum,
} from '../../../../src/foundation/protocol/index.ts'
import { StoreMarker } from '../../../../src/storage/tiered/store-marker.ts'
import { registering } from '../../cluster/bad-disks/bugs.ts'
import { replacing, together } from '../cluster/replacing.ts'
import type { PlantedBug } from '../series.ts'
import type { Name } from './draw.ts'

export interface SwarmBug extends PlantedBug {
  /** A seed that draws less cannot show the bug, so the search skips it. */
  readonly needs: readonly Name[]
  /** It showed the bug when this was written. The search starts there, because any change of the sources changes a seed. */
  readonly seed: number
}

export const swarmBugs: Readonly<Record<string, SwarmBug>> = {
  'a node believes its own clock': {
    property: 'records go only by a rule',
    needs: ['wrong-clock'],
    seed: 58,
    install: () =>
      together(
        replacing(NodeClock, 'compare', () => undefined),
        replacing(NodeClock, 'trusted', (_trusted, _args, clock) => clock.now()),
      ),
  },

  'a gap in a mirrored topic makes a follower start over': {
    property: /^(records go only by a rule|candidates have all that is committed)/,
    needs: ['mirror', 'slow-death'],
    seed: 71,
    install: () =>
      together(
        replacing(Partition, 'isEligible', () => false),
        replacing(Leadership, 'recopyStep', (_recopyStep, [replica, offset, chunks], { takeoverOffset }) =>
          offset > 0 && new MissedDeletions(undefined!, takeoverOffset).wouldMiss(replica, offset, chunks)
            ? 'start-over'
            : undefined,
        ),
      ),
  },

  'each replica takes its local start as its log start when tiering is switched off': {
    property: 'records go only by a rule',
    needs: ['tiering', 'wipe', 'tiering-switch'],
    seed: 3929,
    install: () => replacing(ReplicaTiering, 'end', (_end, [onEnded]) => onEnded()),
  },

  'a store has no identity': {
    property: 'a segment goes only for the store',
    needs: ['tiering', 'store-wrong'],
    seed: 205,
    install: () => replacing(StoreMarker, 'check', async () => {}),
  },

  'no checksum covers the log start in a response to a follower': {
    property: 'records go only by a rule',
    needs: ['replication-bit', 'replication-bit'],
    seed: 195,
    install: () =>
      together(
        replacing(FrameCheck, 'verify', () => {}),
        replacing(KafkaClient, 'request', (request, args) =>
          (args[0] as unknown) === ownApis.Replicate
            ? (request(...args) as Promise<ReplicateResponse>).then((it) => ({
                ...it,
                checksum: responseChecksum(it),
              }))
            : request(...args),
        ),
      ),
  },

  'a snapshot of an earlier run counts as intact': {
    property: /^(candidates|leaders) have all that is committed/,
    needs: ['rollback'],
    seed: 20,
    install: () => registering({ earlierRuns: undefined }),
  },

  'a read checks no batch': {
    property: 'what is read is whole',
    needs: ['file-bit'],
    seed: 65,
    install: () =>
      replacing(BatchView, 'computeCrc', (computeCrc, _args, view) => {
        const crc = computeCrc()
        return crc !== view.crc && new Error().stack!.includes('selectBatches') ? view.crc : crc
      }),
  },

  'a message of the quorum has no checksum': {
    property: 'images are equal',
    needs: ['quorum-bit'],
    seed: 425,
    install: () => {
      const { peerMessage } = nodeMessages
      const { decode } = peerMessage
      peerMessage.decode = (bytes) => {
        bytes.writeUInt32LE(crc32(bytes.subarray(5)), 1)
        const message = decode(bytes)
        Object.assign(message.raft?.append ?? {}, { prevCrc: 0 })
        return message
      }
      return () => Object.assign(peerMessage, { decode })
    },
  },
}
