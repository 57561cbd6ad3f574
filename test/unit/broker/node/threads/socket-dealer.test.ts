import { expect, test } from 'vitest'
import { SocketDealer } from '../../../../../src/broker/node/threads/socket-dealer.ts'
import { createRealPlatform } from '../../../../../src/foundation/platform/index.ts'

const { random } = createRealPlatform()

test('SocketDealer gives a socket to the thread with the fewest connections, and reports its close', () => {
  const given: { thread: number; socketId: number }[] = []
  const threads = [1, 2].map((thread) => ({
    giveSocket: (_socket: unknown, note: object) => given.push({ ...note, thread } as never),
  }))
  const dealer = new SocketDealer(threads as never, random)
  let ownCount = 0
  let closedCount = 0
  const deal = () => {
    if (!dealer.deal({} as never, {} as never, ownCount, () => closedCount++)) ownCount++
  }
  for (let i = 0; i < 9; i++) deal()
  expect(given.map(({ thread }) => thread).sort()).toEqual([1, 1, 1, 2, 2, 2])
  const closed = given[0]!
  dealer.onClosed(closed.socketId)
  deal()
  expect({ closedCount, thread: given[6]?.thread }).toEqual({ closedCount: 1, thread: closed.thread })
})
