import { expect, test, vi } from 'vitest'
import { brokerLoadOf, LoadWatch } from '../../../../../src/broker/node/load/load-watch.ts'
import { loopStateOf } from '../../../../../src/foundation/base/index.ts'
import type { ClientUsage } from '../../../../../src/foundation/network/index.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'

function rowOf(clientId: string, loopShare: number, more: Partial<ClientUsage> = {}): ClientUsage {
  const traffic = { connections: 1, requestsPerSecond: 1, bytesInPerSecond: 1, bytesOutPerSecond: 1 }
  return {
    user: 'app',
    clientId,
    address: '10.0.0.1',
    software: '',
    costliestApi: 'Metadata',
    loopShare,
    workerShare: 0,
    ...traffic,
    ...more,
  }
}

const reportOf = (...rows: ClientUsage[]) => ({ busyShare: 1, throttledShare: 0, clientShare: 1, rows })

function watchOf(...rows: ClientUsage[]) {
  const [time, times, warn] = [new ManualTime(), { busyMs: 0, cpuMs: 0 }, vi.fn()]
  const watch = new LoadWatch({ clock: time, timers: time, loopTimes: () => times }, { warn }, () => rows)
  const run = (seconds: number, busyShare: number, cpuShare = busyShare) => {
    for (let i = 0; i < 2 * seconds; i++) {
      times.busyMs += 500 * busyShare
      times.cpuMs += 500 * cpuShare
      time.advance(500)
    }
    return loopStateOf(watch.report())
  }
  return { run, warn }
}

test('a loop is full while it is busy, and throttled while it lacks a processor', () => {
  const { run } = watchOf(rowOf('ui', 0.5))
  expect([run(10, 0.6), run(10, 1), run(10, 0.7, 0.1), run(10, 0.1)]).toEqual(['ok', 'full', 'throttled', 'ok'])
})

test('a loop that an embedding application fills is not reported', () => {
  expect(watchOf(rowOf('ui', 0.01)).run(60, 1)).toBe('ok')
})

test('each lasting overload logs one warning with the costliest client', () => {
  const { run, warn } = watchOf(rowOf('shop', 0.1), rowOf('ui', 0.8))
  const warningsAfter = (seconds: number, busyShare: number) => run(seconds, busyShare) && warn.mock.calls.length
  expect([warningsAfter(20, 1), warningsAfter(5, 0), warningsAfter(20, 1)]).toEqual([0, 0, 0])
  expect([warningsAfter(600, 1), warningsAfter(5, 0), warningsAfter(60, 1)]).toEqual([1, 1, 1])
  expect([warningsAfter(60, 0), warningsAfter(60, 1)]).toEqual([1, 2])
  expect(warn.mock.calls[0]![0]).toMatchObject({ user: 'app', clientId: 'ui', share: '80%' })
})

test("a broker's load sums a client over the threads, and counts a late thread", () => {
  const forwarded = rowOf('ui', 0.5, { connections: 0 })
  expect(
    brokerLoadOf([reportOf(forwarded), undefined, reportOf(rowOf('ui', 0.25, { software: 'kgo 1' }))]),
  ).toMatchObject({
    loops: [{ thread: 0 }, { thread: 2 }],
    lateThreadCount: 1,
    clients: [{ clientId: 'ui', clientIdCount: 1, loopShare: 0.75, connections: 1, software: 'kgo 1' }],
  })
})

const hexOf = (i: number) => (Math.imul(i + 1, 0x9e3779b1) >>> 0).toString(16)

test.each([
  ['numbered', 'worker-*', (i: number) => `worker-${i}`],
  ['generated', 'pod-*', (i: number) => `pod-${hexOf(i)}`],
  ['random', '*', hexOf],
])('a crowd with %s ids is one entry, ahead of a client that costs more than any member', (_, clientId, idOf) => {
  const crowd = Array.from({ length: 100 }, (_, i) => rowOf(idOf(i), 0.005, { address: `10.0.1.${i}` }))
  const others = [rowOf('shop', 0.1, { costliestApi: 'Produce' }), rowOf(idOf(0), 0.01, { user: 'other' })]
  expect(brokerLoadOf([reportOf(...others, ...crowd)]).clients).toMatchObject([
    { user: 'app', clientId, clientIdCount: 100, connections: 100 },
    { clientId: 'shop' },
    { user: 'other' },
  ])
})

test.each([
  ['unrelated', hexOf],
  ['numbered', (i: number) => `worker-${i}`],
])('clients that take a large part of a crowd with %s ids keep their own entries', (_, idOf) => {
  const rows = Array.from({ length: 22 }, (_, i) => rowOf(idOf(i), [0.12, 0.02][i] ?? 0.001))
  expect(brokerLoadOf([reportOf(...rows)]).clients.toSorted((a, b) => a.clientIdCount - b.clientIdCount)).toMatchObject(
    [{ clientId: idOf(0), loopShare: 0.12 }, { clientId: idOf(1), loopShare: 0.02 }, { clientIdCount: 20 }],
  )
})

test('a crowd that is nearly idle stays one entry', () => {
  const rows = Array.from({ length: 20 }, (_, i) => rowOf(`worker-${i}`, i === 0 ? 0.001 : 0))
  expect(brokerLoadOf([reportOf(...rows)]).clients).toMatchObject([{ clientIdCount: 20 }])
})
