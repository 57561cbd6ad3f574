import { assert, type Remote } from '../../../foundation/base/index.ts'
import {
  createRealPlatform,
  ThreadChannel,
  type ThreadPort,
  type ThreadProgram,
} from '../../../foundation/platform/index.ts'
import { LocalControlPlane } from '../control-plane.ts'
import type { ControllerRequests } from '../controller-channel.ts'
import type { MetadataQuorum, QuorumState } from '../metadata-quorum.ts'
import { raftStorageOnDisk } from '../raft/raft-storage.ts'
import type { ControlCalls, ControlInput, NodeCalls } from './control-calls.ts'
import { memoryOf, packEntries } from './sent-entries.ts'
import { errorCodec, sentError } from './sent-error.ts'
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
  run: (port, input) => new ControlHost(port, input).serve(),
}

class ControlHost {
  readonly #channel: ThreadChannel
  readonly #node: Remote<NodeCalls>
  readonly #plane: LocalControlPlane
  #quorum: MetadataQuorum | undefined
  /** The state last sent to the node. */
  #state: QuorumState = { leaderId: null, term: 0, isActive: false, waitsForRoom: false, slowWriteMs: 0 }

  constructor(port: ThreadPort, { config, incarnationId }: ControlInput) {
    this.#channel = new ThreadChannel(port, { errors: errorCodec })
    this.#node = this.#channel.as()
    this.#plane = new LocalControlPlane({
      config,
      platform: createRealPlatform(),
      logger: new PostedLogger((line) => this.#node.tell('log', line), {}),
      incarnationId,
      openRaftStorage: raftStorageOnDisk,
      scheduleSync: (work) => work(),
      isBrokerApart: true,
      commits: {
        onCommitted: (batch) => {
          const entries = packEntries(batch)
          this.#channel.transfer(memoryOf(entries))
          this.#node.tell('committed', entries)
        },
        onSnapshot: ({ index, term, data }) => {
          const copy = new Uint8Array(data) // Raft keeps its own, for followers
          this.#channel.transfer([copy.buffer])
          this.#node.tell('snapshot', { index, term, data: copy })
        },
      },
    })
  }

  /** The node gets the state that a call led to before it gets the result. */
  serve(): void {
    const calls = Object.entries(this.#makeCalls()).map(([name, call]) => [
      name,
      async (input: unknown) => {
        const result = await call(input)
        this.#tellState()
        return result
      },
    ])
    this.#channel.serve(Object.fromEntries(calls))
  }

  #makeCalls(): ControlCalls {
    const plane = this.#plane
    return {
      identify: () => plane.identify(),
      open: async (directories) => {
        const quorum = await plane.open(directories)
        quorum.listen({
          onStep: () => undefined, // the node replays the entries itself
          onChange: () => this.#tellState(),
          onError: (error) => this.#node.tell('onError', sentError(error)),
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
    this.#node.tell('state', state)
  }
}
