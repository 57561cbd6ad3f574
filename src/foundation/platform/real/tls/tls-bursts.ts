import { nativeTimers } from '../native-timers.ts'
import { queueMarkBytes } from '../network/tcp.ts'

/** A smaller record is probably all that the peer has sent, so its response does not wait. */
const minFirstRecordBytes = 8 * 1024

/**
 * Holds back a socket's write while its records keep arriving, so that the responses to one read leave together.
 *
 * Node reports each TLS record separately, and finishes one write per socket in a turn of the event loop. The first
 * response would leave alone, and the others would wait until all sockets were served. No event marks the end of a read,
 * so a burst ends with another socket's record, with the turn, or at the size of a plain read.
 */
export class ReadBursts {
  #reader: object | undefined
  #bytes = 0
  #heldWrite: (() => void) | undefined

  noteRecord(socket: object, bytes: number): void {
    if (socket === this.#reader) {
      this.#bytes += bytes
      if (this.#bytes >= queueMarkBytes) this.#release()
      return
    }
    this.#end()
    if (bytes < minFirstRecordBytes) return
    this.#reader = socket
    this.#bytes = bytes
    nativeTimers.setImmediate(this.#end)
  }

  /** Runs `write` after the socket's burst, and after pending promises. A socket schedules one write at a time. */
  schedule(socket: object, write: () => void): void {
    if (socket === this.#reader && this.#bytes < queueMarkBytes) this.#heldWrite = write
    else nativeTimers.queueMicrotask(() => nativeTimers.nextTick(write))
  }

  readonly #end = (): void => {
    this.#reader = undefined
    this.#release()
  }

  #release(): void {
    if (this.#heldWrite !== undefined) nativeTimers.nextTick(this.#heldWrite)
    this.#heldWrite = undefined
  }
}
