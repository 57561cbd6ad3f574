import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type Entry, Window, type WindowOptions } from '../../../../../src/client/engine/consumer/window.ts'
import { seriesLength } from '../../../../support/seeds.ts'

const at = (offset: number, leaderEpoch = 0) => ({ offset, leaderEpoch })

/** Each entry's work is its offset, and its key is a letter. A dash is no key. */
function windowOf(keys: string, options: Partial<WindowOptions<number>> = {}) {
  const passed: number[] = []
  const limits = { maxEntries: 100, maxBytes: 1000, overtakes: true }
  const window = new Window<number>({ ...limits, onPassed: (work) => passed.push(work), ...options })
  window.skipTo(at(0))
  for (const [i, key] of [...keys].entries()) window.add(i, key === '-' ? undefined : key, 10, at(i + 1))
  const started = new Map<number, Entry<number>>()
  const startAll = () => {
    const works: number[] = []
    while (window.hasReady) {
      const entry = window.take()
      started.set(entry.work, entry)
      works.push(entry.work)
    }
    return works
  }
  return { window, passed, started, startAll, finish: (work: number) => window.finish(started.get(work)!) }
}

test('entries of one key start in order, and the others side by side', () => {
  const { startAll, finish } = windowOf('aba--a')
  expect(startAll()).toEqual([0, 1, 3, 4])
  finish(0)
  expect(startAll()).toEqual([2])
  finish(2)
  expect(startAll()).toEqual([5])
})

test('the finished position waits for the first unfinished entry', () => {
  const { window, passed, startAll, finish } = windowOf('abc')
  startAll()
  expect([finish(2), finish(1), window.finished]).toEqual([false, false, at(0)])
  expect([finish(0), window.finished, passed]).toEqual([true, at(3), [0, 1, 2]])
})

test('markers are passed with the entry before them, and with their own epoch', () => {
  const { window, startAll, finish } = windowOf('a')
  startAll()
  expect([window.skipTo(at(5, 2)), window.finished]).toEqual([false, at(0)])
  finish(0)
  expect(window.finished).toEqual(at(5, 2))
  expect([window.skipTo(at(6, 2)), window.skipTo(at(6, 2))]).toEqual([true, false])
})

test('finished entries behind an unfinished one keep the window full', () => {
  for (const limit of [{ maxEntries: 3 }, { maxBytes: 30 }]) {
    const { window, startAll, finish } = windowOf('abc', limit)
    startAll()
    finish(1)
    finish(2)
    expect(window.hasRoom).toBe(false)
    finish(0)
    expect(window.hasRoom).toBe(true)
  }
})

test('a closed window starts only entries that hold back a started one', () => {
  const { window, startAll, finish } = windowOf('aaba')
  expect(startAll()).toEqual([0, 2])
  window.close()
  finish(0)
  expect(startAll()).toEqual([1])
  finish(1)
  finish(2)
  expect([startAll(), window.finished, window.hasRoom]).toEqual([[], at(3), false])
})

test('nothing starts behind an abandoned entry', () => {
  const { window, started, startAll, finish } = windowOf('abbc')
  startAll()
  window.abandon(started.get(0)!)
  finish(1)
  expect(startAll()).toEqual([])
})

test('the invariants hold in any order of admissions, retries and ends', async () => {
  const steps = fc.array(fc.tuple(fc.constantFrom('add', 'add', 'take', 'retry', 'finish'), fc.nat(3)), {
    size: 'large',
  })
  await fc.assert(
    fc.property(steps, fc.boolean(), (all, overtakes) => {
      const { window, passed } = windowOf('', { maxEntries: 8, overtakes })
      const keys: (string | undefined)[] = []
      const [started, finished] = [new Set<number>(), new Set<number>()]
      const running: Entry<number>[] = []
      const firstNotIn = (set: Set<number>) => [...keys.keys(), keys.length].find((work) => !set.has(work))
      for (const [step, choice] of all) {
        if (step === 'add' && window.hasRoom) {
          keys.push(choice === 0 ? undefined : `${choice}`)
          window.add(keys.length - 1, keys.at(-1), 10, at(keys.length))
        } else if (step === 'take' && window.hasReady) {
          const entry = window.take()
          const earlier = [...keys.keys()].filter((work) => work < entry.work && keys[work] === entry.key)
          if (entry.key !== undefined) expect(earlier.every((work) => finished.has(work))).toBe(true)
          started.add(entry.work)
          running.push(entry)
        } else if ((step === 'retry' || step === 'finish') && running.length > 0) {
          const entry = running.splice(choice % running.length, 1)[0]!
          if (step === 'retry') window.retry(entry)
          else window.finish(entry)
          if (step === 'finish') finished.add(entry.work)
        }
        expect(window.finished.offset).toBe(firstNotIn(finished))
        expect(keys.length - window.finished.offset).toBeLessThanOrEqual(8)
        if (!overtakes) expect(window.started.offset).toBe(firstNotIn(started))
        expect(window.isEmpty || window.hasReady || running.length > 0).toBe(true)
      }
      expect(passed).toEqual([...keys.keys()].slice(0, window.finished.offset))
    }),
    { numRuns: seriesLength(25, 100) },
  )
})
