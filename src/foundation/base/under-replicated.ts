/**
 * The rule of Kafka's UnderReplicatedPartitions metric, shared by metrics, console and command line. Replicas that a
 * reassignment is adding are not expected to be in sync yet.
 */
export function isUnderReplicated(partition: {
  readonly isr: readonly number[]
  readonly replicas: readonly number[]
  readonly addingReplicas: readonly number[]
}): boolean {
  return partition.isr.length < partition.replicas.length - partition.addingReplicas.length
}
