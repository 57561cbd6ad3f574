import { expect, test } from 'vitest'
import type { Interceptor } from '../../../src/broker/api/index.ts'
import { RequestHold } from '../../../src/embedding/request-hold.ts'
import { deferred } from '../../../src/foundation/base/index.ts'
import { ManualTime } from '../../support/fakes/manual-time.ts'

const hourMs = 3600_000

/** Runs a jump of one day that moves so many hours in each real second. Returns the second from which requests are held. */
async function secondOfHold(hoursBySecond: readonly number[]): Promise<number | undefined> {
  const [real, manual] = [new ManualTime(), new ManualTime()]
  const hold = new RequestHold({ isActive: false } as Interceptor, real)
  const [begun, end] = [deferred<void>(), deferred<void>()]
  const jump = hold.during(
    () => {
      begun.resolve()
      return end.promise
    },
    24 * hourMs,
    manual,
  )
  await begun.promise
  const index = hoursBySecond.findIndex((hours) => {
    manual.advance(hours * hourMs)
    real.advance(1000)
    return hold.isActive
  })
  end.resolve()
  await jump
  expect([hold.isActive, real.pendingCount]).toEqual([false, 0])
  return index < 0 ? undefined : index + 1
}

test('a worker is served during a jump that takes some seconds, also if the jump stalls for one of them', async () => {
  expect(await secondOfHold([2, 5, 0, 8, 8])).toBeUndefined()
})

test('a jump that stands still or crawls holds requests after a second', async () => {
  expect([await secondOfHold([0, 0]), await secondOfHold([0.5, 0.5])]).toEqual([1, 1])
})

test('a jump that comes to a stop halfway holds requests too', async () => {
  expect(await secondOfHold([12, ...Array(30).fill(0)])).toBe(16)
})
