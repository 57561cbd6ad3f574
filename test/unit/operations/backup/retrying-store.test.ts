import { expect, test } from 'vitest'
import { type ObjectStore, pause } from '../../../../src/foundation/platform/index.ts'
import { retryingStore } from '../../../../src/operations/backup/retrying-store.ts'
import { createSimulation } from '../../../simulation/simulator/platform/index.ts'
import { outage } from './memory-archive.ts'

const minuteMs = 60_000

/** Each attempt is the minutes that its pages take. Resolves with the attempt of each page that the caller got within a day. */
async function pagesOf(...attempts: number[][]): Promise<string> {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const { timers } = simulation.host('operator').platform
  let attemptCount = 0
  const list: ObjectStore['list'] = async (_prefix, options) => {
    const attempt = attemptCount++
    for (const minutes of attempts[attempt % attempts.length]!) {
      await pause(timers, minutes * minuteMs)
      options!.onPage!([{ key: `${attempt}`, sizeBytes: 0, modifiedMs: 0 }])
    }
    return []
  }
  const keys: string[] = []
  const listing = retryingStore({ list } as ObjectStore, timers).list('', { onPage: ([page]) => keys.push(page!.key) })
  await simulation.run(Promise.all([listing, pause(timers, 1440 * minuteMs)]), { maxVirtualMs: 1500 * minuteMs })
  return keys.join('')
}

test('a listing may take any time while its pages keep coming', async () => {
  expect(await pagesOf([20, 20, 20, 20, 20])).toBe('00000')
})

test('a listing that hangs is repeated, and its late pages are dropped', async () => {
  expect(await pagesOf([1, 200, 1], [1, 1, 1])).toBe('0111')
})

test('a call that keeps failing is made five times, and then throws its error', async () => {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  let count = 0
  const get: ObjectStore['get'] = () => {
    count++
    return Promise.reject(outage)
  }
  const store = retryingStore({ get } as ObjectStore, simulation.host('operator').platform.timers)
  await expect(simulation.run(store.get('key'))).rejects.toBe(outage)
  expect(count).toBe(5)
})
