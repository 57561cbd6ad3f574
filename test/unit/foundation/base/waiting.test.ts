import { describe, expect, test } from 'vitest'
import { deferred } from '../../../../src/foundation/base/index.ts'

describe('deferred', () => {
  test('settles when its switch is used', async () => {
    const good = deferred<number>()
    good.resolve(3)
    expect(await good.promise).toBe(3)
    const bad = deferred<number>()
    bad.reject(new Error('no'))
    await expect(bad.promise).rejects.toThrow('no')
  })
})
