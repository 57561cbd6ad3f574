import { boolean, enumOf, int, list, short, string } from './keys.ts'
import { offsetReset } from './offset-reset.ts'

/** The broker key that limits a setting of a group: `group.share.min.session.timeout.ms` for `share.session.timeout.ms`. */
function bound(which: 'minimum' | 'maximum', groupKey: string, value: number, min = 1) {
  const name = `group.${groupKey.replace('.', `.${which.slice(0, 3)}.`)}`
  return int(name, { default: value, min, doc: `The ${which} for a group's ${groupKey}` })
}

/** The broker keys of consumer groups (KIP-848), share groups (KIP-932) and dead-letter topics (KIP-1191). */
export const groupProtocolKeys = {
  groupCoordinatorRebalanceProtocols: list('group.coordinator.rebalance.protocols', {
    default: ['classic', 'consumer'],
    kafkaDefault: ['classic', 'consumer', 'streams'],
    oneOf: ['classic', 'consumer', 'share', 'streams'],
    doc: 'Without consumer in this list, group.protocol=consumer is refused. Classic and share groups are always served, and Streams groups never',
  }),
  groupDisconnectedMemberGraceMs: int('group.disconnected.member.grace.ms', {
    default: -1,
    min: -1,
    doc: 'A group member whose client has closed its connection is removed after this long without a heartbeat, if a new member has connected and joined since; -1 waits for the session timeout. 2000 for a single node of rookery start that listens only on loopback and advertises no other address. Only Rookery has this key',
  }),

  groupConsumerAssignors: list('group.consumer.assignors', {
    default: ['uniform', 'range'],
    oneOf: ['uniform', 'range'],
    doc: 'The assignors that members of a consumer group may request; the first is the default',
  }),
  groupConsumerMigrationPolicy: enumOf('group.consumer.migration.policy', {
    default: 'bidirectional',
    oneOf: ['bidirectional', 'upgrade', 'downgrade', 'disabled'],
    doc: 'The directions in which a running group may change between the classic and the consumer protocol',
  }),
  groupConsumerMaxSize: int('group.consumer.max.size', {
    default: 2_147_483_647,
    min: 1,
    doc: 'The maximum number of members in a consumer group',
  }),
  groupConsumerRegexRefreshIntervalMs: int('group.consumer.regex.refresh.interval.ms', {
    default: 600_000,
    min: 1,
    internal: true,
    doc: 'The maximum time before a subscription pattern is matched against the topics again',
  }),
  groupConsumerHeartbeatIntervalMs: int('group.consumer.heartbeat.interval.ms', {
    default: 5000,
    min: 1,
    doc: 'The heartbeat interval of the members of a stable consumer group. If it is not set, the broker chooses 500 to 5000 by its number of members, and 5000 for librdkafka; 200 in startBroker and startCluster',
  }),
  groupConsumerMinHeartbeatIntervalMs: bound('minimum', 'consumer.heartbeat.interval.ms', 5000),
  groupConsumerMaxHeartbeatIntervalMs: bound('maximum', 'consumer.heartbeat.interval.ms', 15_000),
  groupConsumerSessionTimeoutMs: int('group.consumer.session.timeout.ms', {
    default: 45_000,
    min: 1,
    doc: 'A member of a consumer group is removed after this long without a heartbeat',
  }),
  groupConsumerMinSessionTimeoutMs: bound('minimum', 'consumer.session.timeout.ms', 45_000),
  groupConsumerMaxSessionTimeoutMs: bound('maximum', 'consumer.session.timeout.ms', 60_000),
  groupConsumerAssignmentIntervalMs: int('group.consumer.assignment.interval.ms', {
    default: 1000,
    min: 0,
    dynamic: true,
    doc: 'The minimum time between two assignments of a large consumer group; small groups are assigned at once',
  }),
  groupConsumerMinAssignmentIntervalMs: bound('minimum', 'consumer.assignment.interval.ms', 0, 0),
  groupConsumerMaxAssignmentIntervalMs: bound('maximum', 'consumer.assignment.interval.ms', 15_000, 0),

  groupShareAssignors: list('group.share.assignors', {
    default: ['simple'],
    oneOf: ['simple'],
    doc: 'The assignor of share groups',
  }),
  groupShareMaxSize: int('group.share.max.size', {
    default: 200,
    min: 1,
    doc: 'The maximum number of members in a share group',
  }),
  groupShareMaxShareSessions: int('group.share.max.share.sessions', {
    default: 2000,
    min: 1,
    doc: 'The maximum number of share sessions on one broker; a member has one with each broker that it fetches from',
  }),
  groupShareAutoOffsetReset: offsetReset('group.share.auto.offset.reset', {
    doc: 'The default share.auto.offset.reset of a group; earliest in startBroker and startCluster. Only Rookery has this key',
  }),
  groupShareHeartbeatIntervalMs: int('group.share.heartbeat.interval.ms', {
    default: 5000,
    min: 1,
    doc: 'The heartbeat interval of the members of a stable share group; 200 in startBroker and startCluster',
  }),
  groupShareMinHeartbeatIntervalMs: bound('minimum', 'share.heartbeat.interval.ms', 5000),
  groupShareMaxHeartbeatIntervalMs: bound('maximum', 'share.heartbeat.interval.ms', 15_000),
  groupShareSessionTimeoutMs: int('group.share.session.timeout.ms', {
    default: 45_000,
    min: 1,
    doc: 'A member of a share group is removed after this long without a heartbeat',
  }),
  groupShareMinSessionTimeoutMs: bound('minimum', 'share.session.timeout.ms', 45_000),
  groupShareMaxSessionTimeoutMs: bound('maximum', 'share.session.timeout.ms', 60_000),
  groupShareAssignmentIntervalMs: int('group.share.assignment.interval.ms', {
    default: 1000,
    min: 0,
    dynamic: true,
    doc: 'The minimum time between two assignments of a large share group; small groups are assigned at once',
  }),
  groupShareMinAssignmentIntervalMs: bound('minimum', 'share.assignment.interval.ms', 0, 0),
  groupShareMaxAssignmentIntervalMs: bound('maximum', 'share.assignment.interval.ms', 15_000, 0),
  groupShareDeliveryCountLimit: int('group.share.delivery.count.limit', {
    default: 5,
    min: 1,
    max: 32_767,
    doc: 'A job has failed after this many deliveries, unless its worker sets attempts',
  }),
  groupShareMinDeliveryCountLimit: bound('minimum', 'share.delivery.count.limit', 2),
  groupShareMaxDeliveryCountLimit: bound('maximum', 'share.delivery.count.limit', 10),
  groupShareRecordLockDurationMs: int('group.share.record.lock.duration.ms', {
    default: 30_000,
    min: 1,
    doc: 'A record that is not acknowledged within this time is delivered again',
  }),
  groupShareMinRecordLockDurationMs: bound('minimum', 'share.record.lock.duration.ms', 15_000),
  groupShareMaxRecordLockDurationMs: bound('maximum', 'share.record.lock.duration.ms', 60_000),
  groupSharePartitionMaxRecordLocks: int('group.share.partition.max.record.locks', {
    default: 2000,
    min: 1,
    doc: 'The maximum number of records in flight for one share group and partition',
  }),
  groupShareMinPartitionMaxRecordLocks: bound('minimum', 'share.partition.max.record.locks', 100),
  groupShareMaxPartitionMaxRecordLocks: bound('maximum', 'share.partition.max.record.locks', 4000),

  shareCoordinatorStateTopicNumPartitions: int('share.coordinator.state.topic.num.partitions', {
    default: 50,
    min: 1,
    doc: 'Partitions of __share_group_state when it is created',
  }),
  shareCoordinatorStateTopicReplicationFactor: short('share.coordinator.state.topic.replication.factor', {
    default: 3,
    singleNodeDefault: 1,
    min: 1,
    doc: 'Replicas of each partition of __share_group_state',
  }),
  shareCoordinatorStateTopicMinIsr: short('share.coordinator.state.topic.min.isr', {
    default: 2,
    singleNodeDefault: 1,
    min: 1,
    doc: 'The min.insync.replicas of __share_group_state; the default applies once the topic has three replicas',
  }),
  shareCoordinatorStateTopicSegmentBytes: int('share.coordinator.state.topic.segment.bytes', {
    default: 104_857_600,
    min: 1,
    doc: 'The segment size of __share_group_state',
  }),
  shareCoordinatorWriteTimeoutMs: int('share.coordinator.write.timeout.ms', {
    default: 5000,
    min: 1,
    doc: 'How long a write to __share_group_state waits to be replicated',
  }),

  errorsDeadLetterQueueAutoCreateTopicsEnable: boolean('errors.deadletterqueue.auto.create.topics.enable', {
    default: false,
    dynamic: true,
    doc: "Creates a share group's dead-letter topic if it is missing",
  }),
  errorsDeadLetterQueueTopicNamePrefix: string('errors.deadletterqueue.topic.name.prefix', {
    default: 'dlq.',
    dynamic: true,
    doc: 'The name of a dead-letter topic must start with this prefix; an empty value allows any name',
  }),
}
