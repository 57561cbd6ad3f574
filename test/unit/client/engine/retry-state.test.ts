import { beforeEach, expect, test } from 'vitest'
import { RequestRefusedError, UnknownTopicError } from '../../../../src/client/engine/errors.ts'
import { RetryState } from '../../../../src/client/engine/retry-state.ts'
import { ErrorCode } from '../../../../src/foundation/protocol/index.ts'

let nowMs = 0
let said: string[] = []
let told = new Set<string>()

beforeEach(() => {
  nowMs = 0
  said = []
  told = new Set()
})

const retryState = (topicsWereThere = false) =>
  new RetryState({
    clock: { now: () => nowMs, monotonic: () => nowMs },
    timers: {
      set(_delayMs, callback) {
        callback()
        return { cancel() {} }
      },
    },
    timeoutMs: 30_000,
    told,
    onWaiting: (reason) => said.push(reason),
    waits: () => true,
    topicsWereThere,
  })

const moving = new RequestRefusedError('Offset of a-0', ErrorCode.NOT_LEADER_OR_FOLLOWER)
const damaged = new RequestRefusedError('Offset of a-0', ErrorCode.KAFKA_STORAGE_ERROR)

/** Fails every 100 ms with what `failure` gives; resolves with the time after which it was given up. */
async function failing(one: RetryState, failure: () => Error): Promise<number> {
  const startMs = nowMs
  for (;;) {
    try {
      await one.wait(failure())
    } catch {
      return nowMs - startMs
    }
    nowMs += 100
  }
}

test('one thing that fails is told once, with the time that is left', async () => {
  expect(await failing(retryState(), () => moving)).toBeCloseTo(30_000, -3)
  expect(said).toEqual([expect.stringMatching(/^Offset of a-0: .*Retrying for 29 s$/)])
})

test('what is tried within something that is tried again says nothing twice', async () => {
  const outer = retryState()
  for (let round = 0; round < 20; round++) {
    const inner = retryState()
    await outer.wait(moving)
    nowMs += 1000
    await inner.wait(moving)
    inner.reset()
  }
  expect(said).toHaveLength(1)
})

test('a failure that comes again after a success is told again', async () => {
  const one = retryState()
  for (let outage = 0; outage < 2; outage++) {
    await one.wait(moving)
    nowMs += 2000
    await one.wait(moving)
    one.reset()
    nowMs += 3_600_000
  }
  expect(said).toHaveLength(2)
})

test('a damaged partition is given up soon, and not told before', async () => {
  expect(await failing(retryState(), () => damaged)).toBeLessThan(6000)
  expect(said).toEqual([])
})

test('a topic that was never there is given up at once, one that was soon', async () => {
  const gone = new UnknownTopicError('a', undefined)
  expect(await failing(retryState(), () => gone)).toBe(0)
  expect(await failing(retryState(true), () => gone)).toBeGreaterThan(4000)
  expect(await failing(retryState(true), () => gone)).toBeLessThan(6000)
})
