import { expect, test, vi } from 'vitest'
import { createRealPlatform } from '../../../../../../src/foundation/platform/index.ts'

const statfs = vi.hoisted(() => vi.fn())
vi.mock('node:fs', async (original) => ({ ...(await original()), statfs }))

test.each([['in a bind mount of Docker Desktop', { bsize: 1_048_576, frsize: 4096 }]])(
  'space is counted in blocks %s',
  async (_, sizes) => {
    statfs.mockImplementation((_path, done) => done(null, { ...sizes, blocks: 1000, bavail: 10 }))
    expect(await createRealPlatform().files.space('/data')).toEqual({ freeBytes: 40_960, totalBytes: 4_096_000 })
  },
)
