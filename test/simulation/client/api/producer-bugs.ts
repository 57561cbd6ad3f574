/** Mistakes of Kafka clients, planted in this one. The swarm must find each without an aimed fault. */
import { CoordinatorSession } from '../../../../src/client/engine/producer/coordinator-session.ts'
import { PartitionQueue } from '../../../../src/client/engine/producer/partition-queue.ts'
import { PendingBatch } from '../../../../src/client/engine/producer/pending-batch.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import type { SwarmBug } from '../../simulator/swarm/bugs.ts'

export const producerBugs: Readonly<Record<string, SwarmBug>> = {
  'the client gives a batch a new epoch after its response was lost': {
    property: 'records are in order and once',
    needs: ['kill'],
    seed: 10,
    install: () =>
      replacing(PartitionQueue, 'onNoResponse', (onUnanswered, [batch, error], queue) => {
        onUnanswered(batch, error)
        batch.mayBeStored = false
        queue.onTopicReplaced()
      }),
  },

  'the client says that a record whose time is up is not stored': {
    property: 'refused records never appear',
    needs: ['pause'],
    seed: 22,
    install: () =>
      replacing(PendingBatch, 'reject', (reject, [error]) =>
        reject(Object.assign(error as Error, { mayBeStored: false })),
      ),
  },

  'the client takes a refusal for an acknowledgement': {
    property: 'acknowledged records stay',
    needs: ['election'],
    seed: 12,
    install: () =>
      replacing(PartitionQueue, 'onRefused', (onRefused, [batch, error, badIndexes], queue) =>
        error.retriable ? queue.onAcknowledged(batch, 0) : onRefused(batch, error, badIndexes),
      ),
  },

  'the client takes a commit that was refused for a success': {
    property: /^(zombie commit|lost transaction)/,
    needs: ['transactions'],
    seed: 17,
    install: () => replacing(CoordinatorSession, 'end', (end, [outcome]) => end(outcome).catch(() => undefined)),
  },

  'the client reports a commit without a response as aborted': {
    property: 'aborted read',
    needs: ['transactions'],
    seed: 17,
    install: () =>
      replacing(CoordinatorSession, 'end', (end, [outcome], session) =>
        end(outcome).finally(() => (session.mayBeCommitted = false)),
      ),
  },
}
