import type { Admin } from '../control-plane/index.ts'
import type { LogManager } from '../log/index.ts'
import type { MetadataImage } from '../metadata/index.ts'

interface Options {
  readonly logs: Pick<LogManager, 'collisionOf'>
  readonly image: () => MetadataImage
  /** `num.partitions`. */
  readonly defaultPartitionCount: number
}

/** The controller refuses a request for more partitions than this, so they are not checked. */
const maxCheckedPartitions = 10_000

/**
 * `admin`, except that it refuses a topic or partition whose directory on this node would collide with a foreign
 * entry. The controller doesn't know the brokers' disks. On another broker, that replica stays offline instead.
 */
export function refusingCollisions(admin: Admin, { logs, image, defaultPartitionCount }: Options): Admin {
  /** The reason to refuse each of the topics, if any. `end` is exclusive. */
  const collisions = (wanted: readonly { name: string; first: number; end: number }[]) => {
    const count = wanted.reduce((sum, { first, end }) => sum + Math.max(0, end - first), 0)
    return Promise.all(
      wanted.map(async ({ name, first, end }) => {
        for (let partition = first; partition < end && count <= maxCheckedPartitions; partition++) {
          const collision = await logs.collisionOf(name, partition)
          if (collision !== undefined) return collision.message
        }
        return undefined
      }),
    )
  }
  return {
    ...admin,
    async createTopics(requests, options) {
      const messages = await collisions(
        requests.map(({ name, partitionCount, assignments }) => {
          const count = assignments?.size ?? (partitionCount === -1 ? defaultPartitionCount : partitionCount)
          return { name, first: 0, end: image().topics.byName(name) === undefined ? count : 0 }
        }),
      )
      return await askUnrefused(requests, messages, 'invalid-topic', (rest) => admin.createTopics(rest, options))
    },
    async createPartitions(requests, options) {
      const messages = await collisions(
        requests.map(({ name, totalCount }) => {
          return { name, first: image().topics.byName(name)?.partitions.length ?? totalCount, end: totalCount }
        }),
      )
      return await askUnrefused(requests, messages, 'invalid-partitions', (rest) =>
        admin.createPartitions(rest, options),
      )
    },
  }
}

/** Asks for the requests that have no message, and returns the results of all in their order. */
export async function askUnrefused<Request extends { readonly name: string }, Result, const Reason>(
  requests: readonly Request[],
  messages: readonly (string | undefined)[],
  reason: Reason,
  ask: (requests: readonly Request[]) => Promise<readonly Result[]>,
): Promise<readonly (Result | { ok: false; name: string; reason: Reason; message: string })[]> {
  const rest = requests.filter((_, i) => messages[i] === undefined)
  const results = rest.length === 0 ? [] : await ask(rest)
  let next = 0
  return requests.map(({ name }, i) => {
    const message = messages[i]
    return message === undefined ? results[next++]! : { ok: false, name, reason, message }
  })
}
