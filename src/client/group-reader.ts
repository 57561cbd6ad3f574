import { deferred, partitionName, type TopicPartition } from '../base/index.ts'
import { pause } from '../platform/index.ts'
import { fetchCommitted } from './admin/groups.ts'
import type { Cluster } from './cluster.ts'
import { Fetcher, type FetcherHandlers } from './fetcher.ts'
import { GroupMember } from './group-member.ts'
import { type From, startingOffsets } from './starting-offsets.ts'

export interface GroupReaderOptions {
  readonly groupId: string
  readonly topics: readonly string[]
  /** Starting point in partitions without a committed offset. */
  readonly from: From
  /** Ends when every partition that this member has was read to the end that it had when it was assigned. */
  readonly untilEnd: boolean
  /** False: the group's offsets stay where they are. */
  readonly commits: boolean
  readonly handlers: FetcherHandlers
}

/** Time between heartbeats, and between commits. */
const tickMs = 1000

/** Reads as a member of a group: joins, reads what it is assigned, commits what was taken, joins again when the group changes. */
export class GroupReader {
  readonly #cluster: Cluster
  readonly #options: GroupReaderOptions
  readonly #member: GroupMember
  #fetcher: Fetcher | undefined
  #isStopped = false
  readonly #stopped = deferred<void>()

  constructor(cluster: Cluster, options: GroupReaderOptions) {
    this.#cluster = cluster
    this.#options = options
    this.#member = new GroupMember(cluster, options.groupId, options.topics)
  }

  /** Resolves after `stop`, or at the end, when everything that was taken is committed and the group is left. */
  async run(): Promise<void> {
    try {
      while (!this.#isStopped) {
        const places = await this.#member.join()
        if (this.#isStopped || (await this.#read(places)) === 'end') return
      }
    } finally {
      await this.#member.leave()
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#stopped.resolve()
    this.#fetcher?.stop()
  }

  /** Leaves the group at once, before the process exits. Records since the last commit will be delivered again. */
  async abandon(): Promise<void> {
    this.stop()
    await this.#member.leave()
  }

  /** One generation of the group. */
  async #read(places: readonly TopicPartition[]): Promise<'end' | 'rejoin'> {
    const { untilEnd, handlers } = this.#options
    const ranges = await this.#ranges(places)
    const starts = ranges.map((range) => (untilEnd ? range : { ...range, endOffset: Number.POSITIVE_INFINITY }))
    const fetcher = new Fetcher(this.#cluster, starts, handlers)
    this.#fetcher = fetcher
    const committed = new Map(ranges.map((range) => [partitionName(range), range.committedOffset]))
    let state: 'reading' | 'end' | 'rejoin' = 'reading'
    const reading = fetcher.run().then(
      () => {
        if (state === 'reading' && (places.length > 0 || untilEnd)) state = 'end'
      },
      (error: unknown) => {
        state = 'end'
        throw error
      },
    )
    reading.catch(() => undefined) // awaited below
    while (state === 'reading') {
      // The connections keep the process alive meanwhile. With nothing to read `reading` is over at once, and the place in the group is to be kept all the same.
      await Promise.race([
        places.length > 0 ? reading : this.#stopped.promise,
        pause(this.#cluster.platform.timers, tickMs),
      ])
      if (this.#isStopped) state = 'end'
      if (state === 'reading' && (await this.#tick(fetcher, committed)) === 'rejoin') state = 'rejoin'
    }
    fetcher.stop()
    await reading
    await this.#commit(fetcher, committed)
    return state
  }

  async #tick(fetcher: Fetcher, committed: Map<string, number>): Promise<'ok' | 'rejoin'> {
    if ((await this.#commit(fetcher, committed)) === 'rejoin') return 'rejoin'
    return await this.#member.heartbeat()
  }

  /** Commits the offsets that changed since the last commit. */
  async #commit(fetcher: Fetcher, committed: Map<string, number>): Promise<'ok' | 'gone' | 'rejoin'> {
    if (!this.#options.commits) return 'ok'
    const moved = fetcher.positions
      .map(({ topic, partition, nextOffset }) => ({ topic, partition, nextOffset }))
      .filter((position) => committed.get(partitionName(position)) !== position.nextOffset)
    const outcome = await this.#member.commit(moved)
    if (outcome === 'ok') for (const position of moved) committed.set(partitionName(position), position.nextOffset)
    return outcome
  }

  /** The offsets to read in each partition. `committedOffset` is -1 if the group has committed none. */
  async #ranges(places: readonly TopicPartition[]) {
    const { groupId, from } = this.#options
    const known = new Map((await fetchCommitted(this.#cluster, groupId)).map((each) => [partitionName(each), each]))
    const ranges = await startingOffsets(this.#cluster, places, from)
    return ranges.map((range) => {
      const committedOffset = known.get(partitionName(range))?.committedOffset ?? -1
      return { ...range, committedOffset, nextOffset: committedOffset < 0 ? range.nextOffset : committedOffset }
    })
  }
}
