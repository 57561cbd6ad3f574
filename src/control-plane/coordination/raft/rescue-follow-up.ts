import { addressText, type BrokerId, isEveryAddress } from '../../../foundation/base/index.ts'
import { pauseUnlessAborted, type Timers } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { type ActiveController, rescueProgress } from '../../controller/index.ts'
import { type MetadataImage, rescueNoteOf } from '../../metadata/index.ts'
import type { RaftNode } from '../../raft/index.ts'
import type { ControllerChannel } from '../controller-channel.ts'
import { parseEndpoint } from '../peers/raft-transport.ts'

interface RescueFollowUpOptions {
  readonly raft: Pick<RaftNode, 'describe' | 'state'>
  readonly loop: ActiveController['loop']
  readonly leader: ControllerChannel
  readonly timers: Timers
  readonly logger: Logger
}

const intervalMs = 250
/** An observer that had the whole log this recently has caught up. */
const maxLagMs = 1000
const changeTimeoutMs = 5000

/**
 * The leader's work after a rescue. It keeps the note up to date, and returns the former voters' votes, one at a time. A node that
 * has its vote leaves the note, so it gets the vote only once.
 */
export class RescueFollowUp {
  readonly #options: RescueFollowUpOptions
  readonly #stopping = new AbortController()
  /** The refusals that were logged, as `<node id> <reason>`. */
  readonly #logged = new Set<string>()

  constructor(options: RescueFollowUpOptions) {
    this.#options = options
  }

  /** Resolves when the note waits for nothing, or after `stop`. */
  async run(): Promise<void> {
    const { raft, loop, timers } = this.#options
    const { signal } = this.#stopping
    while (!signal.aborted) {
      const note = loop.head && rescueNoteOf(loop.head)
      if (note === undefined || note.formerVoters.size + note.survivors.length === 0) return
      for (const id of note.formerVoters.keys()) await this.#maybeReturnVote(id)
      await loop.submit((head) => {
        const voterIds = raft.state.membership.voters.map(({ id }) => id)
        return { records: rescueProgress(head, voterIds), response: undefined }
      })
      await pauseUnlessAborted(timers, intervalMs, signal)
    }
  }

  stop(): void {
    this.#stopping.abort()
  }

  async #maybeReturnVote(id: BrokerId): Promise<void> {
    const { raft, loop, leader, logger } = this.#options
    const observer = raft
      .describe()
      ?.observers.find((each) => (each.id as number) === id && (each.lastCaughtUpMs ?? Infinity) <= maxLagMs)
    const endpoint = loop.head && formerVoterEndpoint(loop.head, id)
    if (observer === undefined || endpoint === undefined) return
    const { directoryId } = observer
    const result = await leader.ask('addVoter', { id, directoryId, endpoint, timeoutMs: changeTimeoutMs })
    if (!result.ok) return
    const { response } = result
    if (response.ok) return logger.info({ voterId: id, directoryId }, 'former voter has its vote again')
    const key = `${id} ${response.reason}`
    if (!this.#logged.has(key)) logger.warn({ voterId: id, reason: response.message }, 'former voter has no vote yet')
    this.#logged.add(key)
  }
}

/** The address that the node has registered, or else its former one. Undefined if it has left the note, or has no usable address. */
function formerVoterEndpoint(image: MetadataImage, id: BrokerId): string | undefined {
  const former = rescueNoteOf(image)?.formerVoters.get(id)
  if (former === undefined) return undefined
  const registered = [...image.cluster.controllers()].find(({ controllerId }) => controllerId === id)?.endpoints[0]
  const target = [registered, parseEndpoint(former)].find((each) => each !== undefined && !isEveryAddress(each.host))
  return target && addressText(target)
}
