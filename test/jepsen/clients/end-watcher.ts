import { apis, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import type { ListedEnd } from '../judge/history.ts'
import { pause, requestTimeoutMs, Session, type World } from './session.ts'

const latest = -1n

/** Asks for the end of one partition again and again, and records each end that it gets. */
export class EndWatcher {
  readonly name: string
  /** Ends that it got. */
  progress = 0
  readonly #session: Session
  readonly #query: Pick<ListedEnd, 'topic' | 'partition' | 'isolation'>

  constructor(world: World, topic: string, partition: number, isolation: ListedEnd['isolation']) {
    this.name = `end-of-${topic}-${partition}`
    this.#session = new Session(world, requestTimeoutMs, topic)
    this.#query = { topic, partition, isolation }
  }

  async run(): Promise<void> {
    const session = this.#session
    while (!session.world.isDraining) {
      const isListed = await this.#listEnd().catch(() => false)
      if (isListed) this.progress++
      else session.forgetLeader(this.#query.partition)
      await pause(isListed ? 50 : 20)
    }
    session.close()
  }

  async #listEnd(): Promise<boolean> {
    const { recording } = this.#session.world
    const { topic, partition, isolation } = this.#query
    const leader = await this.#session.leader(partition)
    if (leader === undefined) return false
    const client = await this.#session.connection(leader.id)
    const invokedMs = recording.now()
    const { topics } = await client.request(apis.ListOffsets, 7, {
      replicaId: -1,
      isolationLevel: isolation === 'read_committed' ? 1 : 0,
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: latest }] }],
    })
    const { errorCode, leaderEpoch, offset: endOffset } = topics[0]!.partitions[0]!
    if (errorCode !== ErrorCode.NONE) return false
    const operation = { process: this.name, invokedMs, completedMs: recording.now(), outcome: 'ok' } as const
    recording.ends.push({ kind: 'end', ...operation, ...this.#query, leaderEpoch, endOffset })
    return true
  }
}
