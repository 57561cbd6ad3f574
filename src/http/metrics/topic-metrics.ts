import type { GroupState, GroupType } from '../../broker/coordinators/group/index.ts'
import { noLeader } from '../../control-plane/metadata/index.ts'
import { isUnderReplicated } from '../../foundation/base/index.ts'
import {
  counter,
  fromMetrics,
  gauge,
  listed,
  onBroker,
  type Sections,
  type Source,
  single,
  table,
  type Value,
} from './declare.ts'
import type { PartitionRow } from './partition-census.ts'
import type { Scrape } from './scraper.ts'
import { labelText } from './text-format.ts'

const topic = table(['topic'], ({ partitions }) => partitions.topics)
const replica = table(['topic', 'partition'], ({ partitions }) => partitions.replicas)
const reported = table(['topic', 'partition'], ({ partitions }) => partitions.reported)
const group = table(['consumergroup'], ({ groups }) => groups.groups)
const groupTopic = table(['consumergroup', 'topic'], ({ groups }) => groups.byTopic)
const groupPartition = table(['consumergroup', 'topic', 'partition'], ({ groups }) => groups.byPartition)

/** As in Kafka, a follower reports 0. */
function ifLed(read: (row: PartitionRow) => Value): Source {
  return replica((row) => (row.spareReplicas === undefined ? 0 : read(row)))
}

/** One series on each broker for each of `names`, which are spelled in lower case as in Kafka. */
function groupCounts<Name extends GroupType | GroupState>(
  label: string,
  names: readonly Name[],
  count: (groups: Scrape['groups'], name: Name) => number,
): Source {
  return listed([label], ({ node, groups }) =>
    (node.config.roles.broker ? names : []).map((name) => ({
      labels: labelText({ [label]: name.toLowerCase() }),
      value: count(groups, name),
    })),
  )
}

function minFetchRate({ readings }: Scrape): number | undefined {
  const links = readings.get('ReplicaFetches')
  return links && Math.min(...links.map(({ perSecond }) => perSecond))
}

export const topicMetrics: Sections = {
  Traffic: [
    counter(
      'kafka_server_brokertopicmetrics_messagesinpersec_total',
      'Records appended as leader.',
      topic((row) => row.traffic?.messagesIn),
    ),
    counter(
      'kafka_server_brokertopicmetrics_bytesinpersec_total',
      'Bytes of record batches appended as leader.',
      topic((row) => row.traffic?.bytesIn),
    ),
    counter(
      'kafka_server_brokertopicmetrics_bytesoutpersec_total',
      'Bytes of record batches sent to consumers.',
      topic((row) => row.traffic?.bytesOut),
    ),
    counter(
      'kafka_server_brokertopicmetrics_totalproducerequestspersec_total',
      'Produce requests, counted once for each partition.',
      topic((row) => row.traffic?.produces),
    ),
    counter(
      'kafka_server_brokertopicmetrics_failedproducerequestspersec_total',
      'Batches that were rejected, except because of a leader change.',
      topic((row) => row.traffic?.failedProduces),
    ),
    counter(
      'kafka_server_brokertopicmetrics_totalfetchrequestspersec_total',
      'Reads of a partition for a consumer or a follower.',
      topic((row) => row.traffic?.fetches),
    ),
    counter(
      'kafka_server_brokertopicmetrics_failedfetchrequestspersec_total',
      'Reads that failed, except because of a leader change or an offset out of range.',
      topic((row) => row.traffic?.failedFetches),
    ),
    counter(
      'kafka_server_brokertopicmetrics_replicationbytesinpersec_total',
      'Bytes copied from leaders.',
      single(({ node }) => node.instruments.replicas?.metrics.allTopics.replicationBytesIn),
    ),
    counter(
      'kafka_server_brokertopicmetrics_replicationbytesoutpersec_total',
      'Bytes sent to followers.',
      single(({ node }) => node.instruments.replicas?.metrics.allTopics.replicationBytesOut),
    ),
  ],
  'Replicas on this broker': [
    gauge(
      'kafka_server_replicamanager_partitioncount',
      'Replicas on this broker.',
      onBroker(({ partitions }) => partitions.here.replicas),
    ),
    gauge(
      'kafka_server_replicamanager_leadercount',
      'Partitions that this broker leads.',
      onBroker(({ partitions }) => partitions.led.partitions),
    ),
    gauge(
      'kafka_server_replicamanager_underreplicatedpartitions',
      'Led partitions with a replica out of sync.',
      onBroker(({ partitions }) => partitions.led.underReplicated),
    ),
    gauge(
      'kafka_server_replicamanager_underminisrpartitioncount',
      'Led partitions below min.insync.replicas, which reject acks=all.',
      onBroker(({ partitions }) => partitions.led.underMinIsr),
    ),
    gauge(
      'kafka_server_replicamanager_atminisrpartitioncount',
      'Led partitions with no in-sync replica to spare.',
      onBroker(({ partitions }) => partitions.led.atMinIsr),
    ),
    gauge(
      'kafka_server_replicamanager_reassigningpartitions',
      'Led partitions that are being reassigned.',
      onBroker(({ partitions }) => partitions.led.reassigning),
    ),
    gauge(
      'kafka_server_replicamanager_offlinereplicacount',
      'Replicas whose log has failed.',
      onBroker(({ partitions }) => partitions.here.offline),
    ),
    counter(
      'kafka_server_replicamanager_isrshrinkspersec_total',
      'Times that a led partition lost in-sync replicas.',
      single(({ node }) => node.instruments.replicas?.metrics.isrShrinks),
    ),
    counter(
      'kafka_server_replicamanager_isrexpandspersec_total',
      'Times that a led partition gained in-sync replicas.',
      single(({ node }) => node.instruments.replicas?.metrics.isrExpands),
    ),
    gauge(
      'kafka_server_replicafetchermanager_maxlag',
      'Most records by which a replica here trails the high watermark that its leader last sent.',
      onBroker(({ partitions }) => partitions.here.maxLag, { clientId: 'Replica' }),
    ),
    gauge(
      'kafka_server_replicafetchermanager_minfetchrate',
      'Recent fetches per second from the slowest leader.',
      onBroker(minFetchRate, { clientId: 'Replica' }),
    ),
    counter(
      'rookery_replication_throttled_bytes_total',
      'Bytes that counted against a replication throttle.',
      fromMetrics('ThrottledBytes', ['type']),
    ),
    gauge(
      'rookery_topic_size_bytes',
      "Size of a topic's replicas on this broker.",
      topic((row) => row.sizeBytes),
    ),
    gauge(
      'kafka_log_log_size',
      "Bytes in the replica's segments.",
      replica((row) => row.sizeBytes),
    ),
    gauge(
      'kafka_log_log_logstartoffset',
      'First offset of the replica.',
      replica((row) => row.logStartOffset),
    ),
    gauge(
      'kafka_log_log_logendoffset',
      'Next offset that the replica writes.',
      replica((row) => row.logEndOffset),
    ),
    gauge(
      'kafka_cluster_partition_underminisr',
      '1 on the leader of a partition below min.insync.replicas.',
      ifLed((row) => row.spareReplicas! < 0),
    ),
    gauge(
      'kafka_cluster_partition_atminisr',
      '1 on the leader of a partition with no in-sync replica to spare.',
      ifLed((row) => row.spareReplicas === 0),
    ),
    gauge(
      'kafka_cluster_partition_replicascount',
      'Replicas of the partition on its leader, and 0 on followers.',
      ifLed((row) => row.image.replicas.length),
    ),
  ],
  'Topics of the cluster': [
    gauge(
      'kafka_brokers',
      'Brokers that are registered and not fenced.',
      single(({ isController, image }) =>
        isController ? [...image.cluster.brokers()].filter(({ fenced }) => !fenced).length : undefined,
      ),
    ),
    gauge(
      'kafka_topic_partitions',
      'Partitions of the topic.',
      topic((row) => row.partitionCount),
    ),
    gauge(
      'kafka_topic_partition_current_offset',
      'High watermark of the partition. Left out until a new leader knows it.',
      reported((row) => (row.image.leader === noLeader ? undefined : row.highWatermark)),
    ),
    gauge(
      'kafka_topic_partition_oldest_offset',
      'First offset of the partition.',
      reported((row) => (row.image.leader === noLeader ? undefined : row.logStartOffset)),
    ),
    gauge(
      'kafka_topic_partition_leader',
      'Id of the leader, or -1.',
      reported(({ image }) => image.leader),
    ),
    gauge(
      'kafka_topic_partition_leader_is_preferred',
      '1 if the preferred replica is the leader.',
      reported(({ image }) => image.leader === image.replicas[0]),
    ),
    gauge(
      'kafka_topic_partition_replicas',
      'Replicas of the partition.',
      reported(({ image }) => image.replicas.length),
    ),
    gauge(
      'kafka_topic_partition_in_sync_replica',
      'In-sync replicas of the partition.',
      reported(({ image }) => image.isr.length),
    ),
    gauge(
      'kafka_topic_partition_under_replicated_partition',
      '1 if a replica is out of sync.',
      reported(({ image }) => isUnderReplicated(image)),
    ),
  ],
  'Groups and transactions': [
    gauge(
      'kafka_consumergroup_lag',
      'High watermark minus committed offset, and at least 0.',
      groupPartition((row) => row.lag),
    ),
    gauge(
      'kafka_consumergroup_lag_sum',
      'Sum of the known lags in a topic.',
      groupTopic((row) => row.lag),
    ),
    gauge(
      'kafka_consumergroup_current_offset',
      'Committed offset.',
      groupPartition((row) => row.offset),
    ),
    gauge(
      'kafka_consumergroup_current_offset_sum',
      'Sum of the committed offsets in a topic.',
      groupTopic((row) => row.offset),
    ),
    gauge(
      'kafka_consumergroup_members',
      'Members of the group.',
      group((row) => row.members),
    ),
    gauge(
      'rookery_consumergroup_unknown_lags',
      'Committed offsets without a lag, because no replica could be read or a new leader does not know the end yet.',
      onBroker(({ groups }) => groups.unknownLags),
    ),
    gauge(
      'kafka_coordinator_group_groupmetadatamanager_numgroups',
      'Groups that this broker coordinates.',
      onBroker(({ groups }) => groups.groupCount),
    ),
    gauge(
      'kafka_coordinator_group_groupmetadatamanager_numgroupsstable',
      'Groups whose members have their assignments.',
      onBroker(({ groups }) => groups.states.Stable),
    ),
    gauge(
      'kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance',
      'Groups that wait for members to join.',
      onBroker(({ groups }) => groups.states.PreparingRebalance),
    ),
    gauge(
      'kafka_coordinator_group_groupmetadatamanager_numgroupscompletingrebalance',
      "Groups that wait for their leader's assignment.",
      onBroker(({ groups }) => groups.states.CompletingRebalance),
    ),
    gauge(
      'kafka_coordinator_group_groupmetadatamanager_numgroupsempty',
      'Groups without members.',
      onBroker(({ groups }) => groups.states.Empty),
    ),
    gauge(
      'kafka_coordinator_group_groupmetadatamanager_numgroupsdead',
      'Deleted groups that are still in memory, which is 0 because they are dropped at once.',
      onBroker(({ groups }) => groups.states.Dead),
    ),
    gauge(
      'kafka_coordinator_group_groupmetadatamanager_numoffsets',
      'Committed offsets that this broker keeps.',
      onBroker(({ groups }) => groups.offsetCount),
    ),
    gauge(
      'kafka_server_group_coordinator_metrics_group_count',
      'Groups that this broker coordinates, by type: classic, consumer or share.',
      groupCounts('protocol', ['classic', 'consumer', 'share'], (groups, type) => groups.countOf(type)),
    ),
    gauge(
      'kafka_server_group_coordinator_metrics_consumer_group_count',
      'Groups with the consumer protocol, by state.',
      groupCounts('state', ['Empty', 'Assigning', 'Reconciling', 'Stable'], (groups, state) =>
        groups.countOf('consumer', state),
      ),
    ),
    gauge(
      'kafka_server_group_coordinator_metrics_share_group_count',
      'Share groups, by state.',
      groupCounts('state', ['Empty', 'Stable'], (groups, state) => groups.countOf('share', state)),
    ),
    counter('rookery_group_rebalances_begun_total', 'Rebalances that began.', fromMetrics('group-rebalance-count')),
    counter(
      'kafka_server_group_coordinator_metrics_group_completed_rebalance_count',
      'Rebalances that ended.',
      fromMetrics('group-completed-rebalance-count'),
    ),
    counter(
      'rookery_groups_expired_early_total',
      'Groups that lost their offsets after more than 7 idle days, because such groups had used up their memory.',
      fromMetrics('group-early-expiry-count'),
    ),
    counter(
      'rookery_transaction_commits_total',
      'Transactions that this coordinator committed.',
      fromMetrics('transaction-commit-count'),
    ),
    counter(
      'rookery_transaction_aborts_total',
      'Transactions that this coordinator aborted.',
      fromMetrics('transaction-abort-count'),
    ),
  ],
}
