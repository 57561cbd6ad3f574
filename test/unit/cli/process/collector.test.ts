import { expect, onTestFinished, test, vi } from 'vitest'
import { tuneCollector } from '../../../../src/cli/process/collector.ts'

const v8 = vi.hoisted(() => ({ oldBytes: 0, youngBytes: 0, flags: [] as string[], onCollected: () => {} }))

vi.mock('node:v8', () => ({
  setFlagsFromString: (flag: string) => v8.flags.push(flag),
  getHeapSpaceStatistics: () => [
    { space_name: 'new_space', space_used_size: 1000, space_available_size: v8.youngBytes - 1000 },
    { space_name: 'old_space', space_used_size: v8.oldBytes },
  ],
}))

vi.mock('node:perf_hooks', () => ({
  PerformanceObserver: class {
    constructor(onCollected: () => void) {
      v8.onCollected = onCollected
    }
    observe() {}
    disconnect() {
      v8.onCollected = () => {}
    }
  },
}))

/** The flags that are set after a collection that leaves these sizes. */
function flagsAfter(oldBytes: number, youngBytes: number) {
  Object.assign(v8, { oldBytes, youngBytes, flags: [] })
  v8.onCollected()
  return v8.flags
}

test('collections become rarer once the old generation is large, and the watch ends', () => {
  tuneCollector(1)
  expect(v8.flags).toContain('--incremental-marking-soft-trigger=10')
  expect(flagsAfter(100e6, 1e6)).toEqual([])
  expect(flagsAfter(140e6, 1e6)).toEqual(['--incremental-marking-soft-trigger=50'])
  expect(flagsAfter(150e6, 1e6)).toEqual([])
})

test('the young generation stops growing at 16 MiB, until it has shrunk or the heap is large', () => {
  tuneCollector(1)
  expect(flagsAfter(30e6, 8e6)).toEqual([])
  expect(flagsAfter(30e6, 16e6)).toEqual(['--semi-space-growth-factor=1'])
  expect(flagsAfter(30e6, 16e6)).toEqual([])
  expect(flagsAfter(30e6, 1e6)).toEqual(['--semi-space-growth-factor=2'])
  expect(flagsAfter(30e6, 16e6)).toEqual(['--semi-space-growth-factor=1'])
  expect(flagsAfter(140e6, 16e6)).toContain('--semi-space-growth-factor=2')
})

test("the young generation grows on with data threads, or up to the user's own size", () => {
  tuneCollector(2)
  expect(flagsAfter(30e6, 16e6)).toEqual([])
  vi.stubEnv('NODE_OPTIONS', '--max_semi_space_size=128')
  onTestFinished(() => void vi.unstubAllEnvs())
  tuneCollector(1)
  expect(flagsAfter(30e6, 16e6)).toEqual([])
})
