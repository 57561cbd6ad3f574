/** The two ends of the way that a request takes from a data thread to the first thread. */

import { receivedError, sentError } from '../../../control-plane/coordination/index.ts'
import { asBuffer, copyChunks, ownCopy, type Remote } from '../../../foundation/base/index.ts'
import {
  type ConnectionFacts,
  type LoopClient,
  type LoopScheduler,
  type RequestResult,
  requestKindOf,
} from '../../../foundation/network/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'
import type { Forward, Forwarding } from '../../api/index.ts'
import type { FirstThreadCalls, SentFacts, SentResult } from './thread-calls.ts'

type ForwardCalls = Pick<FirstThreadCalls, 'forward' | 'endForwarding'>

/** The data thread's end. */
export function forwardingTo(first: Remote<ForwardCalls>, clock: Clock): Forwarding {
  let lastId = 0
  return (connection) => {
    const id = ++lastId
    let isKnown = false
    return async (frame, client) => {
      const { peer, remoteAddress, localAddress, localPort, listenerName, signal } = connection
      const facts = isKnown
        ? undefined
        : { peer, remoteAddress, localAddress, localPort, listenerName, ageMs: clock.monotonic() - connection.openedMs }
      // The response counts against this thread's memory when it is here. Until then the loan only sizes it.
      const loan = connection.lendResponseBytes(Number.MAX_SAFE_INTEGER)
      loan.giveBack()
      const response = first.call('forward', id, facts, ownCopy(frame), client, loan.bytes)
      const end = (): void => {
        isKnown = false
        first.tell('endForwarding', id, String(signal.reason))
      }
      // A request that waited for the metadata may begin after its connection has closed.
      if (signal.aborted) end()
      else if (!isKnown) {
        isKnown = true
        signal.addEventListener('abort', end, { once: true })
      }
      return receivedResult(await response)
    }
  }
}

interface Forwarded {
  readonly forward: Forward
  readonly aborter: AbortController
  readonly loop: LoopClient
  /** Resolves when the latest request has its turn. The next one waits for that, so that they keep their order. */
  turn: Promise<void>
  loanBytes: number
}

/** The first thread's end, for one data thread. */
export function forwardCalls(
  scheduler: LoopScheduler,
  clock: Clock,
  open: (connection: ConnectionFacts) => Forward,
): ForwardCalls {
  const connections = new Map<number, Forwarded>()
  const add = (id: number, { ageMs, ...facts }: SentFacts): void => {
    const aborter = new AbortController()
    // The data thread counts the connection and its traffic.
    const loop = scheduler.open(facts.remoteAddress, { isConnection: false })
    const forwarded: Forwarded = {
      loop,
      turn: Promise.resolve(),
      aborter,
      loanBytes: 1,
      forward: open({
        ...facts,
        openedMs: clock.monotonic() - ageMs,
        loop,
        signal: aborter.signal,
        lendResponseBytes: (maxBytes) => ({
          bytes: Math.max(1, Math.min(maxBytes, forwarded.loanBytes)),
          giveBack: () => undefined,
        }),
        waitForResponseMemory: () => loop.wake(),
        // Only a login destroys its connection, and logins are not forwarded.
        destroy: () => aborter.abort(),
      }),
    }
    connections.set(id, forwarded)
  }
  return {
    async forward(id, facts, frame, client, loanBytes) {
      if (facts !== undefined) add(id, facts)
      const forwarded = connections.get(id)!
      const kind = requestKindOf(asBuffer(frame).readInt16BE(0), frame.length)
      forwarded.turn = forwarded.turn.then(() => forwarded.loop.turn(kind))
      await forwarded.turn
      forwarded.loop.kind = kind
      forwarded.loanBytes = loanBytes
      return sentResult(await forwarded.forward(asBuffer(frame), client))
    },
    endForwarding(id, reason) {
      connections.get(id)?.aborter.abort(reason)
      connections.get(id)?.loop.close()
      connections.delete(id)
    },
  }
}

function sentResult(response: RequestResult): SentResult {
  if (response === 'none') return response
  if ('close' in response)
    return { ...response, error: response.error === undefined ? undefined : sentError(response.error) }
  const bytes = Buffer.allocUnsafeSlow(response.chunks.reduce((sum, { length }) => sum + length, 0))
  copyChunks(response.chunks.map(asBuffer), bytes, 0)
  response.release?.()
  return { bytes, muteMs: response.muteMs }
}

function receivedResult(sent: SentResult): RequestResult {
  if (sent === 'none') return sent
  if ('close' in sent) return { ...sent, error: sent.error && receivedError(sent.error) }
  const { bytes, muteMs } = sent
  return muteMs === undefined ? { chunks: [bytes] } : { chunks: [bytes], muteMs }
}
