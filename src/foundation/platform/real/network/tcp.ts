/** Shared by sockets with and without TLS. */
import type { Socket } from 'node:net'
import { nativeTimers } from '../native-timers.ts'
import { isNode } from '../runtime.ts'

/**
 * `write` returns false when more than this is queued. A few replies of a fetch; less would stop and start too often.
 */
export const queueMarkBytes = 256 * 1024
export const firstReadBytes = 8 * 1024
/**
 * Time that an ended socket waits for the peer to end too. Closing at once would answer late data with a reset, which
 * can make the peer discard the last response.
 */
const lingerMs = 1000

/** The key of Node's socket behind an accepted socket that was not started. */
export const tcpSocket: unique symbol = Symbol('tcpSocket')

export function endAndLinger(socket: Socket): void {
  socket.end(() => {
    const timeout = nativeTimers.setTimeout(() => socket.destroy(), lingerMs)
    timeout.unref()
    socket.once('close', () => nativeTimers.clearTimeout(timeout))
  })
}

/** An IPv4 peer of a dual-stack listener shows as IPv4. */
export function plainAddress(address: string | undefined): string {
  return address?.startsWith('::ffff:') === true ? address.slice(7) : (address ?? '')
}

/** Closes with a TCP reset, which drops the system's unsent bytes. Other runtimes than Node may lack the call. */
export function maybeReset(socket: Socket): void {
  if (isNode && socket.writable) socket.resetAndDestroy()
}
