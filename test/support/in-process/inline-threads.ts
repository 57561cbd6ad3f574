import { Deque } from '../../../src/foundation/base/index.ts'
import type {
  GroupMember,
  GroupProgram,
  GroupThread,
  Platform,
  ThreadGroups,
  ThreadPort,
} from '../../../src/foundation/platform/index.ts'

export interface InlineThreadsOptions {
  /** Time that the next message takes. Messages between two members keep their order. 0 by default. */
  readonly delayMs?: () => number
  /** See `GroupMember.shared`. */
  readonly shared?: unknown
}

/**
 * Groups whose members all run on the caller's event loop and platform, for simulations and tests. Messages are cloned
 * and arrive in a later turn, as between real threads.
 */
export function inlineThreads(platform: Platform, options: InlineThreadsOptions = {}): ThreadGroups {
  return {
    canGiveSockets: true,
    startGroup: (program, count, input) => startGroup(platform, options, program, count, input),
  }
}

function startGroup<Input>(
  platform: Platform,
  { delayMs = () => 0, shared }: InlineThreadsOptions,
  program: GroupProgram<Input>,
  count: number,
  input: Input,
): GroupThread[] {
  const members = Array.from({ length: count }, (_, index) => index)
  /** By receiver, then by sender. */
  const inboxes = members.map(() => members.map(() => new Inbox(platform, delayMs)))
  const portOf = (own: number, other: number): ThreadPort => ({
    post: (message, moved = []) => {
      const inbox = inboxes[other]![own]!
      const copy = structuredClone(message, { transfer: [...moved] })
      inbox.add(() => inbox.listener!(copy))
    },
    onMessage: (listener) => inboxes[own]![other]!.listen(listener),
  })
  return members.slice(1).map((index) => {
    let onSocket: Parameters<GroupMember['onSocket']>[0] | undefined
    let onEnd: ((error: undefined) => void) | undefined
    const member: GroupMember = {
      index,
      platform,
      ports: members.map((other) => (other === index ? undefined : portOf(index, other))),
      onSocket: (listener) => {
        onSocket = listener
      },
      shared,
    }
    program.run(member, structuredClone(input))
    return {
      ...portOf(0, index),
      giveSocket: (socket, note) => inboxes[index]![0]!.add(() => onSocket!({ open: async () => socket }, note)),
      onEnd: (listener) => {
        onEnd = listener
      },
      stop: async () => {
        for (const other of members)
          for (const inbox of [inboxes[index]![other]!, inboxes[other]![index]!]) inbox.close()
        onEnd?.(undefined)
        onEnd = undefined
      },
    }
  })
}

/** The messages from one member to another. */
class Inbox {
  listener: ((message: unknown) => void) | undefined
  readonly #platform: Platform
  readonly #delayMs: () => number
  readonly #deliveries = new Deque<{ readonly dueMs: number; readonly deliver: () => void }>()
  #isScheduled: boolean = false
  #isClosed: boolean = false

  constructor(platform: Platform, delayMs: () => number) {
    this.#platform = platform
    this.#delayMs = delayMs
  }

  listen(listener: (message: unknown) => void): void {
    this.listener = listener
    this.#schedule()
  }

  add(deliver: () => void): void {
    if (this.#isClosed) return
    this.#deliveries.pushBack({ dueMs: this.#platform.clock.monotonic() + this.#delayMs(), deliver })
    this.#schedule()
  }

  close(): void {
    this.#isClosed = true
    this.#deliveries.clear()
  }

  #schedule(): void {
    const next = this.#deliveries.front()
    if (this.#isScheduled || next === undefined || this.listener === undefined) return
    this.#isScheduled = true
    const { clock, timers } = this.#platform
    const waitMs = next.dueMs - clock.monotonic()
    if (waitMs > 0) timers.set(waitMs, this.#deliver, { keepsAlive: true })
    else timers.defer(this.#deliver)
  }

  readonly #deliver = (): void => {
    this.#isScheduled = false
    const next = this.#deliveries.popFront()
    this.#schedule()
    next?.deliver()
  }
}
