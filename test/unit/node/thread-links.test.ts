import { describe, expect, test } from 'vitest'
import { StorageError } from '../../../src/log/index.ts'
import { Peer } from '../../../src/node/threads/peer.ts'
import { SharedUsage } from '../../../src/node/threads/shared-usage.ts'
import { SocketDealer } from '../../../src/node/threads/socket-dealer.ts'
import { StepGate } from '../../../src/node/threads/step-gate.ts'
import { createRealPlatform, type ThreadPort } from '../../../src/platform/index.ts'
import { ManualTime } from '../../support/manual-time.ts'

const { timers, random } = createRealPlatform()

function linkedPeers() {
  const listeners: ((message: unknown) => void)[] = []
  const posted: unknown[] = []
  const [one, other] = [0, 1].map((index) => {
    const port: ThreadPort = {
      post: (message) => {
        posted.push(message)
        listeners[1 - index]!(structuredClone(message))
      },
      onMessage: (listener) => {
        listeners[index] = listener
      },
    }
    return new Peer(port, timers, (receive) => receive())
  })
  return { one: one!, other: other!, posted }
}

describe('Peer', () => {
  test('sends the calls of a turn as one message, in order', async () => {
    const { one, other, posted } = linkedPeers()
    const seen: number[] = []
    other.serve({ note: (value: number) => seen.push(value) })
    one.tell('note', 7)
    expect(await Promise.all([one.call('note', 8), one.call('note', 9)])).toEqual([2, 3])
    expect(seen).toEqual([7, 8, 9])
    expect(posted).toHaveLength(2)
  })

  test('rejects with an error of the class that was thrown', async () => {
    const { one, other } = linkedPeers()
    other.serve({ fail: () => Promise.reject(new StorageError('Broken', '/data')) })
    const error = await one.call('fail').catch((thrown) => thrown)
    expect(error).toBeInstanceOf(StorageError)
    expect(error).toMatchObject({ message: 'Broken', path: '/data' })
  })

  test('rejects waiting and later calls when the other thread has ended', async () => {
    const { one, other } = linkedPeers()
    other.serve({ hang: () => new Promise(() => {}) })
    const waiting = one.call('hang')
    one.end(new Error('Ended'))
    await expect(waiting).rejects.toThrow('Ended')
    await expect(one.call('hang')).rejects.toThrow('Ended')
  })
})

test('StepGate holds work until the steps that were published before it have arrived, in order', () => {
  const published = new Int32Array(1)
  const gate = new StepGate(published)
  const ran: string[] = []
  const admit = (name: string) => gate.admit(() => ran.push(name))
  admit('a')
  published[0] = 1
  admit('b')
  published[0] = 3
  admit('c')
  expect(ran).toEqual(['a'])
  gate.onApplied()
  expect(ran).toEqual(['a', 'b'])
  gate.onApplied()
  admit('d')
  expect(ran).toEqual(['a', 'b'])
  gate.onApplied()
  admit('e')
  expect(ran).toEqual(['a', 'b', 'c', 'd', 'e'])
})

test('SharedUsage gives the counters of each thread the usage of all', () => {
  const time = new ManualTime()
  const usages: SharedUsage[] = [0, 1].map(
    (index) => new SharedUsage(2, { clock: time, timers: time }, (usage) => usages[1 - index]!.receive(usage)),
  )
  const countersOf = (name: string) =>
    usages.map((usage) => usage.countersFor(name, { count: 11, sizeMs: 1000 }, () => time.monotonic()))
  const produced = countersOf('produce')
  const fetched = countersOf('fetch')
  produced[0]!.add('alice', 100, time.monotonic())
  produced[0]!.add('alice', 20, time.monotonic())
  produced[1]!.add('alice', 3, time.monotonic())
  time.advance(100)
  const amounts = [...produced, ...fetched].map((counters) => counters.usage('alice', time.monotonic()).amount)
  expect(amounts).toEqual([123, 123, 0, 0])
})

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
