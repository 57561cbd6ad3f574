import { assert } from '../../base/index.ts'
import { createRealPlatform, type ThreadPort, type ThreadProgram } from '../../platform/index.ts'
import { LocalControlPlane } from '../control-plane.ts'
import type { ControllerRequests } from '../controller-channel.ts'
import type { MetadataQuorum, QuorumState } from '../metadata-quorum.ts'
import { raftStorageOnDisk } from '../raft/raft-storage.ts'
import type { ControlCall, ControlCalls, ControlInput, ControlMessage } from './control-messages.ts'
import { memoryOf, packEntries } from './sent-entries.ts'
import { sentError } from './sent-error.ts'
import { PostedLogger } from './sent-logs.ts'

/**
 * A control plane in a thread of its own: its files, sockets and timers are the thread's. `ControlThread` is the other
 * end.
 *
 * Its syncs bypass the node's flush scheduler. Raft makes one at a time, and the scheduler leaves one thread of the
 * process's libuv pool free for it.
 */
export const controlProgram: ThreadProgram<ControlInput> = {
  module: import.meta.url,
  name: 'controlProgram',
  run: (port, input) => {
    const host = new ControlHost(port, input)
    port.onMessage((message) => void host.answer(message as ControlCall))
  },
}

class ControlHost {
  readonly #port: ThreadPort
  readonly #plane: LocalControlPlane
  readonly #calls: { readonly [Name in keyof ControlCalls]: (input: never) => Promise<unknown> }
  #quorum: MetadataQuorum | undefined
  /** The state last sent to the node. */
  #state: QuorumState = { leaderId: null, term: 0, isActive: false, waitsForRoom: false }

  constructor(port: ThreadPort, { config, incarnationId }: ControlInput) {
    this.#port = port
    this.#plane = new LocalControlPlane({
      config,
      platform: createRealPlatform(),
      logger: new PostedLogger((line) => this.#post({ type: 'log', ...line }), {}),
      incarnationId,
      openRaftStorage: raftStorageOnDisk,
      scheduleSync: (work) => work(),
      isBrokerApart: true,
      commits: {
        onCommitted: (batch) => {
          const entries = packEntries(batch)
          this.#post({ type: 'committed', entries }, memoryOf(entries))
        },
        onSnapshot: ({ index, term, data }) => {
          const copy = new Uint8Array(data) // Raft keeps its own, for followers
          this.#post({ type: 'snapshot', index, term, data: copy }, [copy.buffer])
        },
      },
    })
    this.#calls = this.#makeCalls()
  }

  async answer({ id, name, input }: ControlCall): Promise<void> {
    try {
      const result = await this.#calls[name](input as never)
      this.#tellState()
      this.#post({ type: 'answer', id, result })
    } catch (error) {
      this.#post({ type: 'failure', id, error: sentError(error) })
    }
  }

  #makeCalls(): ControlCalls {
    const plane = this.#plane
    return {
      identify: () => plane.identify(),
      open: async (folders) => {
        const quorum = await plane.open(folders)
        quorum.listen({
          onStep: () => undefined, // the node replays the entries itself
          onChange: () => this.#tellState(),
          onFault: (error) => this.#post({ type: 'fault', error: sentError(error) }),
        })
        this.#quorum = quorum
      },
      start: () => this.#opened.start(),
      ask: ({ controller, kind, request, timeoutMs }) =>
        this.#opened.ask(controller, kind, request as ControllerRequests[typeof kind]['request'], timeoutMs),
      waitForRoom: async () => this.#opened.waitForRoom(),
      transferLeadership: () => this.#opened.transferLeadership(),
      stopQuorum: () => this.#opened.stop(),
      unreached: () => plane.unreached(),
      voterReach: () => plane.voterReach(),
      measure: () => plane.measure(),
      giveUp: async () => plane.giveUp(),
      stop: () => plane.stop(),
    }
  }

  get #opened(): MetadataQuorum {
    assert(this.#quorum !== undefined, 'a quorum is opened before it is used')
    return this.#quorum
  }

  #tellState(): void {
    if (this.#quorum === undefined) return
    const state = this.#quorum.state
    const keys = Object.keys(state) as (keyof QuorumState)[]
    if (keys.every((key) => state[key] === this.#state[key])) return
    this.#state = state
    this.#post({ type: 'state', state: this.#state })
  }

  #post(message: ControlMessage, moved?: readonly ArrayBuffer[]): void {
    this.#port.post(message, moved)
  }
}
