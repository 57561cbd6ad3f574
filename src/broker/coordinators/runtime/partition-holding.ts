import { partitionFor } from '../../../foundation/config/index.ts'

/** The one of an internal topic's `partitions` that holds a key. Undefined while the topic does not exist. */
export function partitionHolding<P>(key: string, partitions: readonly P[] | undefined): P | undefined {
  return partitions?.[partitionFor(key, partitions.length)]
}
