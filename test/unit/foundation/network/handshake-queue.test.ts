import { setImmediate as nextTurn } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { HandshakeQueue } from '../../../../src/foundation/network/handshake-queue.ts'

test('most handshakes go to the newest client, some to the oldest, and none to one that has left', async () => {
  const queue = new HandshakeQueue()
  const served: number[] = []
  const handshakes = Array.from({ length: 10 }, (_, i) => async () => void served.push(i))
  for (const handshake of handshakes) queue.add(handshake)
  queue.remove(handshakes[1]!)
  await nextTurn()
  expect(served).toEqual([0, 9, 8, 2, 7, 6, 5, 3, 4])
})
