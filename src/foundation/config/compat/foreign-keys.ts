/** Keys that Kafka removed, each with its replacement. */
export const replacedKeys: ReadonlyMap<string, string> = new Map(
  Object.entries({
    'advertised.host.name': 'advertised.listeners',
    'advertised.port': 'advertised.listeners',
    'auto.include.jmx.reporter': 'metric.reporters',
    'control.plane.listener.name': 'controller.listener.names',
    'delegation.token.master.key': 'delegation.token.secret.key',
    'host.name': 'listeners',
    'inter.broker.protocol.version': 'the feature metadata.version',
    'log.cleanup.interval.mins': 'log.retention.check.interval.ms',
    'log.delete.delay.ms': 'log.segment.delete.delay.ms',
    'log.message.timestamp.difference.max.ms':
      'log.message.timestamp.before.max.ms and log.message.timestamp.after.max.ms',
    'metrics.jmx.blacklist': 'metrics.jmx.exclude',
    'metrics.jmx.whitelist': 'metrics.jmx.include',
    'offsets.topic.retention.minutes': 'offsets.retention.minutes',
    port: 'listeners',
    'quota.consumer.default': 'the client quota consumer_byte_rate',
    'quota.producer.default': 'the client quota producer_byte_rate',
    'replica.lag.max.messages': 'replica.lag.time.max.ms',
  }),
)

const otherKeys: ReadonlySet<string> = new Set([
  // Removed from Kafka without a replacement.
  'broker.id.generation.enable',
  'controlled.shutdown.max.retries',
  'controlled.shutdown.retry.backoff.ms',
  'controller.message.queue.size',
  'eligible.leader.replicas.enable',
  'group.coordinator.new.enable',
  'group.share.enable',
  'leader.imbalance.per.broker.percentage',
  'log.message.downconversion.enable',
  'log.message.format.version',
  'offsets.commit.required.acks',
  'reserved.broker.max.id',
  // Read by Kafka's authorizer.
  'allow.everyone.if.no.acl.found',
  'super.users',
  // Written by Bitnami's image.
  'logs.dir',
  'max.partition.fetch.bytes',
  'max.request.size',
])

const prefixes = [
  'confluent.',
  'cruise.control.',
  'kafka.csv.metrics.',
  'metrics.jmx.',
  'password.encoder.',
  'strimzi.',
  'zookeeper.',
]

/** True for a key of an older Kafka, of one of its plug-ins, or of another distribution. */
export function isForeignKey(name: string): boolean {
  return replacedKeys.has(name) || otherKeys.has(name) || prefixes.some((prefix) => name.startsWith(prefix))
}
