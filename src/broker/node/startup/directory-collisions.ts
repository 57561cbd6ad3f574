import type { Admin } from '../../../control-plane/coordination/index.ts'
import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import type { LogManager } from '../../../storage/log/index.ts'

interface Options {
  readonly logs: Pick<LogManager, 'collisionOf' | 'ignoresCase'>
  readonly logger: Logger
  readonly image: () => MetadataImage
  /** `num.partitions`. */
  readonly defaultPartitionCount: number
}

/** The controller refuses a request for more partitions than this, so they are not checked. */
const maxCheckedPartitions = 10_000

/**
 * `admin`, except that it refuses a topic or partition whose directory on this node would collide with a foreign
 * entry, or with another topic's on a disk that ignores case. The controller doesn't know the brokers' disks. On another
 * broker, that replica stays offline instead.
 */
export function refusingCollisions(admin: Admin, { logs, logger, image, defaultPartitionCount }: Options): Admin {
  /** The accepted names of each request that is under way. */
  const creating = new Set<readonly string[]>()
  let lastWarning: string | undefined
  /** The reason to refuse each of the names, if any. */
  const twins = (names: readonly string[]): (string | undefined)[] => {
    if (!logs.ignoresCase()) return []
    const wanted = new Set(names.map((name) => name.toLowerCase()))
    const taken = new Map<string, string>()
    const take = (name: string) => wanted.has(name.toLowerCase()) && taken.set(name.toLowerCase(), name)
    for (const each of creating) each.forEach(take)
    for (const { name } of image().topics.all()) take(name)
    return names.map((name) => {
      const twin = taken.get(name.toLowerCase())
      if (twin === undefined) take(name)
      if (twin === undefined || twin === name || image().topics.byName(name) !== undefined) return undefined
      const message =
        `Topic ${name} differs from ${twin} only by case, and this broker's disk ignores case in file names. ` +
        'Choose another name'
      // A client that auto-creates the topic is told only that it is unknown, and asks again and again.
      if (message !== lastWarning) logger.warn({ topic: name, reason: message }, 'topic not created')
      lastWarning = message
      return message
    })
  }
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
      const foreign = await collisions(
        requests.map(({ name, partitionCount, assignments }) => {
          const count = assignments?.size ?? (partitionCount === -1 ? defaultPartitionCount : partitionCount)
          return { name, first: 0, end: image().topics.byName(name) === undefined ? count : 0 }
        }),
      )
      const names = requests.map(({ name }) => name)
      const twinMessages = twins(names)
      const messages = foreign.map((message, i) => twinMessages[i] ?? message)
      const accepted = names.filter((_, i) => messages[i] === undefined)
      creating.add(accepted)
      try {
        return await askUnrefused(requests, messages, 'invalid-topic', (rest) => admin.createTopics(rest, options))
      } finally {
        creating.delete(accepted)
      }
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
