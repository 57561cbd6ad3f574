import type { MetadataImage } from '../../../src/control-plane/metadata/index.ts'
import type { BrokerId } from '../../../src/foundation/base/index.ts'
import { plainMetadata } from '../../support/zookeeper/znode-metadata.ts'
import type { Brokers } from './brokers.ts'

type Step = (brokers: Brokers) => Promise<unknown>

const limit = { timeoutMs: 60_000 }

const create =
  (name: string, replicas: number[][], configs: Record<string, string> = {}): Step =>
  ({ view }) => {
    const assignments = new Map((replicas as BrokerId[][]).entries())
    return view().admin.createTopics(
      [{ name, partitionCount: -1, replicationFactor: -1, assignments, configs: new Map(Object.entries(configs)) }],
      limit,
    )
  }

const configure =
  (resourceType: 'topic' | 'broker', resourceName: string, key: string, value: string | null): Step =>
  ({ view }) =>
    view().admin.alterConfigs([{ resourceType, resourceName, changes: new Map([[key, value]]) }], limit)

const reassign =
  (partition: number, replicas: number[] | null): Step =>
  ({ view }) => {
    const requests = [{ topic: 'orders', partition, replicas: replicas as BrokerId[] | null }]
    return view().admin.alterPartitionReassignments({ requests, allowReplicationFactorChange: true }, limit)
  }

/** Each step changes the metadata. */
export const steps: Readonly<Record<string, Step>> = {
  'create a topic': create(
    'orders',
    [
      [2, 3],
      [3, 1],
      [1, 2],
    ],
    { 'min.insync.replicas': '2' },
  ),
  'create a topic with one replica': create('single', [[3]]),
  'add a partition': ({ view }) =>
    view().admin.createPartitions([{ name: 'orders', totalCount: 4, assignments: [[2, 1] as BrokerId[]] }], limit),
  'set a topic setting': configure('topic', 'orders', 'retention.ms', '1000000'),
  'set a broker setting': configure('broker', '2', 'log.retention.ms', '2000000'),
  'set a cluster default': configure('broker', '', 'log.retention.ms', '3000000'),
  'remove a broker setting': configure('broker', '2', 'log.retention.ms', null),
  'take producer ids': ({ view }) => view().allocateProducerIds(),
  'stop a broker': ({ stop }) => stop(3),
  'begin a reassignment': reassign(2, [3, 2]),
  'cancel it': reassign(2, null),
  'begin another': reassign(2, [2, 3]),
  'start the broker, which completes it': ({ start }) => start(3),
  'elect preferred leaders': ({ view }) =>
    view().admin.electLeaders({ electionType: 'preferred', partitions: null }, limit),
  'delete a topic': ({ view }) => view().admin.deleteTopics([{ name: 'orders' }], limit),
  'create it again': create('orders', [[2, 1]]),
}

/** Leaves out random ids, ports, broker epochs, and what has no znode: feature levels, voters and eligible replicas. */
export function comparable(image: MetadataImage) {
  const { brokers, brokerConfigs, topics, nextProducerId } = plainMetadata(image)
  return {
    brokers: brokers.map(({ brokerId, fenced, inControlledShutdown, rack }) => ({
      brokerId,
      fenced,
      inControlledShutdown,
      rack,
    })),
    brokerConfigs,
    topics: topics.map(({ name, configs, partitions }) => ({
      name,
      configs,
      partitions: partitions.map(({ elr: _elr, lastKnownElr: _last, ...partition }) => partition),
    })),
    nextProducerId,
  }
}
