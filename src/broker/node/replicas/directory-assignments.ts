import type {
  AssignReplicasResult,
  Coordination,
  ReplicaAssignment,
} from '../../../control-plane/coordination/index.ts'
import { directoryOf, type MetadataDelta, type MetadataImage } from '../../../control-plane/metadata/index.ts'
import { type BrokerId, messageOf, type Uuid } from '../../../foundation/base/index.ts'
import type { Timer, Timers } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'

/** Maximum assignments in one request. */
const maxAssignments = 2000
const retryMs = 1000

/**
 * Tells the controller in which of this broker's log directories its replicas are (KIP-858), so that it knows which
 * ones fail with a directory. One request at a time; assignments already in the metadata are skipped.
 *
 * It rechecks a replica whenever its metadata changes. An unanswered request may still be applied after a later one,
 * even by a former controller. A replica that is removed and added again between two checks also loses its directory.
 */
export class DirectoryAssignments {
  readonly #coordination: Pick<Coordination, 'image' | 'assignReplicas'>
  readonly #brokerId: BrokerId
  readonly #timers: Timers
  readonly #logger: Logger
  /** The directory of each local replica, as given to `tell`. */
  readonly #placed = new Map<string, ReplicaAssignment>()
  /** Keys of the replicas whose directory in the metadata may be wrong. */
  readonly #due = new Set<string>()
  /** Keys from failed requests, which may still be applied. They are sent again even if the metadata matches. */
  readonly #uncertain = new Set<string>()
  /** The current feature levels don't support directory assignments. */
  #isUnsupported = false
  #timer: Timer | undefined
  #isAsking = false
  #isStopped = false

  constructor(options: {
    readonly coordination: Pick<Coordination, 'image' | 'assignReplicas'>
    readonly brokerId: BrokerId
    readonly timers: Timers
    readonly logger: Logger
  }) {
    this.#coordination = options.coordination
    this.#brokerId = options.brokerId
    this.#timers = options.timers
    this.#logger = options.logger
  }

  /** A replica is in `directory` from now on. */
  tell(topicId: Uuid, partition: number, directory: Uuid): void {
    const key = keyOf(topicId, partition)
    this.#placed.set(key, { topicId, partition, directory })
    this.#due.add(key)
    this.#schedule(0)
  }

  /** `image` must equal `coordination.image`. */
  applyDelta(delta: MetadataDelta, image: MetadataImage): void {
    if (image.features !== delta.base.features) this.#isUnsupported = false
    if (delta.isSnapshot) for (const key of [...this.#placed.keys()]) this.#lookAt(key)
    for (const { topicId, partitions } of delta.deletedTopics.values()) {
      for (const { partition } of partitions) this.#forget(keyOf(topicId, partition))
    }
    for (const [topicId, { partitions }] of delta.changedTopics) {
      for (const partition of partitions) this.#lookAt(keyOf(topicId, partition))
    }
    this.#schedule(0)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #lookAt(key: string): void {
    const assignment = this.#placed.get(key)
    if (assignment === undefined) return
    const known = this.#knownOf(assignment)
    if (known === undefined) this.#forget(key)
    else if (known !== assignment.directory) this.#due.add(key)
  }

  #forget(key: string): void {
    this.#placed.delete(key)
    this.#due.delete(key)
    this.#uncertain.delete(key)
  }

  #schedule(delayMs: number): void {
    if (this.#isAsking || this.#timer !== undefined || this.#due.size === 0) return
    if (this.#isUnsupported || this.#isStopped) return
    this.#timer = this.#timers.set(delayMs, () => {
      this.#timer = undefined
      void this.#tellAll()
    })
  }

  async #tellAll(): Promise<void> {
    this.#isAsking = true
    let delayMs = 0
    const news = this.#takeNews()
    const { features } = this.#coordination.image
    try {
      const result = await this.#told(news.map(([, assignment]) => assignment))
      const isNewer = this.#coordination.image.features !== features
      this.#isUnsupported = !result.ok && result.reason === 'unsupported-version' && !isNewer
      if (result.ok) {
        for (const [i, [key, assignment]] of news.entries()) {
          if (this.#placed.get(key) === assignment) this.#due.delete(key)
          this.#uncertain.delete(key)
          // An older request may have been applied after this one, before the response arrived.
          if (result.results[i]?.ok) this.#lookAt(key)
        }
      } else {
        delayMs = retryMs
      }
    } catch (error) {
      this.#logger.warn({ replicas: news.length, error: messageOf(error) }, 'AssignReplicasToDirs failed, retrying')
      for (const [key] of news) if (this.#placed.has(key)) this.#uncertain.add(key)
      delayMs = retryMs
    } finally {
      this.#isAsking = false
    }
    this.#schedule(delayMs)
  }

  /** Selects the assignments for the next request. */
  #takeNews(): [string, ReplicaAssignment][] {
    const news: [string, ReplicaAssignment][] = []
    for (const key of this.#due) {
      if (news.length === maxAssignments) break
      const assignment = this.#placed.get(key)!
      const known = this.#knownOf(assignment)
      if (known === undefined) this.#forget(key)
      else if (this.#uncertain.has(key) || known !== assignment.directory) news.push([key, assignment])
      else this.#due.delete(key)
    }
    return news
  }

  async #told(assignments: readonly ReplicaAssignment[]): Promise<AssignReplicasResult> {
    return assignments.length === 0 ? { ok: true, results: [] } : await this.#coordination.assignReplicas(assignments)
  }

  /** Undefined: the topic is gone, or the replica isn't this broker's any more. */
  #knownOf({ topicId, partition }: ReplicaAssignment): Uuid | undefined {
    const found = this.#coordination.image.topics.byId(topicId)?.partitions[partition]
    return found?.replicas.includes(this.#brokerId) ? directoryOf(found, this.#brokerId) : undefined
  }
}

function keyOf(topicId: Uuid, partition: number): string {
  return `${topicId}-${partition}`
}
