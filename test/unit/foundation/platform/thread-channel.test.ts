import { describe, expect, test } from 'vitest'
import { errorCodec } from '../../../../src/control-plane/coordination/index.ts'
import { createRealPlatform, ThreadChannel, type ThreadPort } from '../../../../src/foundation/platform/index.ts'
import { StorageError } from '../../../../src/storage/log/index.ts'

const { timers } = createRealPlatform()

function linkedChannels({ batches = true } = {}) {
  const listeners: ((message: unknown) => void)[] = []
  const posted: unknown[] = []
  const [one, other] = [0, 1].map((index) => {
    const port: ThreadPort = {
      post: (message, moved = []) => {
        posted.push(message)
        listeners[1 - index]!(structuredClone(message, { transfer: [...moved] }))
      },
      onMessage: (listener) => {
        listeners[index] = listener
      },
    }
    return new ThreadChannel(port, { errors: errorCodec, ...(batches ? { batching: timers } : {}) })
  })
  return { one: one!, other: other!, posted }
}

describe('ThreadChannel', () => {
  test('sends the calls of a turn as one message, in order', async () => {
    const { one, other, posted } = linkedChannels()
    const seen: number[] = []
    other.serve({ note: (value: number) => seen.push(value) })
    one.tell('note', 7)
    expect(await Promise.all([one.call('note', 8), one.call('note', 9)])).toEqual([2, 3])
    expect(seen).toEqual([7, 8, 9])
    expect(posted).toHaveLength(2)
  })

  test('without batching, sends each call at once and transfers the buffers that it was given', () => {
    const { one, other } = linkedChannels({ batches: false })
    const seen: number[][] = []
    other.serve({ note: (bytes: Uint8Array) => seen.push([...bytes]) })
    const [moved, copied] = [Uint8Array.of(1), Uint8Array.of(2)]
    one.transfer([moved.buffer])
    one.tell('note', moved)
    one.tell('note', copied)
    expect(seen).toEqual([[1], [2]])
    expect([moved.length, copied.length]).toEqual([0, 1])
  })

  test('rejects with an error of the class that was thrown', async () => {
    const { one, other } = linkedChannels()
    other.serve({ fail: () => Promise.reject(new StorageError('Broken', '/data')) })
    const error = await one.call('fail').catch((thrown) => thrown)
    expect(error).toBeInstanceOf(StorageError)
    expect(error).toMatchObject({ message: 'Broken', path: '/data' })
  })

  test('rejects waiting and later calls when the other thread has ended', async () => {
    const { one, other } = linkedChannels()
    other.serve({ hang: () => new Promise(() => {}) })
    const waiting = one.call('hang')
    one.end(new Error('Ended'))
    await expect(waiting).rejects.toThrow('Ended')
    await expect(one.call('hang')).rejects.toThrow('Ended')
  })
})
