import { activationOf, type MetadataImage, positionOf } from '../../control-plane/metadata/index.ts'
import { type LogManager, OlderMetadataError } from '../../storage/log/index.ts'
import type { BackgroundWork } from './background-work.ts'
import type { HostedReplica } from './replica-manager-types.ts'

interface AssignmentNotesOptions {
  readonly logs: Pick<LogManager, 'noteAssigned'>
  readonly background: BackgroundWork
  readonly image: () => MetadataImage
  readonly hosted: (topic: string, partition: number) => HostedReplica | undefined
}

/**
 * Stores with each hosted replica the position in the metadata's history at which it was last seen assigned. If later
 * metadata lacks the replica, `UnassignedLogs` deletes its log only if that metadata descends from this position.
 */
export class AssignmentNotes {
  readonly #options: AssignmentNotesOptions
  /** The controller's activation under which all replicas were last noted. */
  #activation: string | undefined

  constructor(options: AssignmentNotesOptions) {
    this.#options = options
  }

  /** Call when the replica's log has opened or has failed to, and for each leader epoch. */
  note(replica: HostedReplica): void {
    const { logs, image, hosted } = this.#options
    const { topic, topicId, failure } = replica
    const { partition, leaderEpoch } = replica.image
    const position = positionOf(image())
    if (position === undefined || hosted(topic, partition) !== replica) return
    // The stored note has the leader epoch of the earlier run, by which `checkNotOlder` recognizes restored metadata.
    // If it were overwritten before the log is open, the log's newer epochs would pass for damage, and their records be cut.
    if ((replica.partition === undefined && failure === undefined) || failure instanceof OlderMetadataError) return
    logs.noteAssigned(topic, partition, { topicId, position, leaderEpoch })
  }

  /**
   * Writes all notes again when a new controller has become active. A position names the controller's activation, and the
   * metadata remembers only the recent ones, so an old note would stop being evidence. Earlier releases recorded none.
   */
  maybeRenew(replicas: Iterable<HostedReplica>): void {
    const position = positionOf(this.#options.image())
    if (position === undefined || activationOf(position) === this.#activation) return
    this.#activation = activationOf(position)
    for (const replica of replicas) void this.#options.background.add(async () => this.note(replica))
  }
}
