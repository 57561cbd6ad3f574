/**
 * The partition of an internal topic that holds a key, as Kafka picks it: Java's `String.hashCode` without its sign (and
 * 0 for the one value whose sign cannot be taken), modulo the partitions.
 */
export function partitionFor(key: string, partitionCount: number): number {
  let hash = 0
  for (let i = 0; i < key.length; i++) hash = (Math.imul(31, hash) + key.charCodeAt(i)) | 0
  return hash === -(2 ** 31) ? 0 : Math.abs(hash) % partitionCount
}

/** The one of an internal topic's `partitions` that holds a key. Undefined while the topic does not exist. */
export function partitionHolding<P>(key: string, partitions: readonly P[] | undefined): P | undefined {
  return partitions?.[partitionFor(key, partitions.length)]
}
