import { expect, onTestFinished, test, vi } from 'vitest'
import { tuneCollector } from '../../../src/cli/collector.ts'

const v8 = vi.hoisted(() => ({ oldBytes: 0, flags: [] as string[] }))

vi.mock('node:v8', () => ({
  setFlagsFromString: (flag: string) => v8.flags.push(flag),
  getHeapSpaceStatistics: () => [
    { space_name: 'new_space', space_used_size: 200e6 },
    { space_name: 'old_space', space_used_size: v8.oldBytes },
  ],
}))

test('collections become rarer once the old generation is large, and the watch ends', () => {
  vi.useFakeTimers()
  onTestFinished(() => void vi.useRealTimers())
  tuneCollector()
  v8.oldBytes = 100e6
  vi.advanceTimersByTime(5000)
  expect(v8.flags.at(-1)).toBe('--incremental-marking-soft-trigger=10')
  v8.oldBytes = 140e6
  vi.advanceTimersByTime(1000)
  expect(v8.flags.at(-1)).toBe('--incremental-marking-soft-trigger=50')
  expect(vi.getTimerCount()).toBe(0)
})
