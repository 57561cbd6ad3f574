import { readFileSync } from 'node:fs'
import { expect, onTestFinished, test, vi } from 'vitest'

const dockerfile = readFileSync(new URL('../../../../docker/Dockerfile', import.meta.url), 'utf8')
const imageSize = /UV_THREADPOOL_SIZE=(\d+)/.exec(dockerfile)![1]

test.for([
  [imageSize, 1, '16'],
  [imageSize, 12, '96'],
  ['64', 1, '64'],
] as const)('UV_THREADPOOL_SIZE=%s and %i data threads give a pool of %s', async ([given, dataThreads, size]) => {
  vi.stubEnv('UV_THREADPOOL_SIZE', given)
  onTestFinished(() => void vi.unstubAllEnvs())
  // The module reads the variable when it loads.
  const { sizeThreadPool } = await import(
    /* @vite-ignore */ new URL(`../../../../src/cli/process/thread-pool.ts?${given}`, import.meta.url).href
  )
  sizeThreadPool(dataThreads)
  expect(process.env.UV_THREADPOOL_SIZE).toBe(size)
})
