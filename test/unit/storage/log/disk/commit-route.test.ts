import { expect, test } from 'vitest'
import { CommitRoute } from '../../../../../src/storage/log/disk/commit-route.ts'

const kib = 1024

function routeOf(mode: CommitRoute['mode'], wasLimitLately: boolean) {
  return new CommitRoute(mode, 64 * kib, { wasLimitLately })
}

test.each([
  { mode: 'auto', isLimit: false, logs: 100, hasBytesBehind: false, state: 'usual', fromKib: 512 },
  { mode: 'auto', isLimit: false, logs: 32, hasBytesBehind: false, state: 'usual', fromKib: 64 },
  { mode: 'auto', isLimit: false, logs: 32, hasBytesBehind: true, state: 'usual', fromKib: 256 },
  { mode: 'auto', isLimit: true, logs: 100, hasBytesBehind: true, state: 'short-of-bytes', fromKib: 32 },
  { mode: 'always', isLimit: true, logs: 1, hasBytesBehind: false, state: 'always', fromKib: 512 },
] as const)(
  'in the state $state, one of $logs logs syncs its own segment from $fromKib KiB',
  ({ mode, isLimit, logs, hasBytesBehind, state, fromKib }) => {
    const route = routeOf(mode, isLimit)
    const choices = [fromKib * kib - 1, fromKib * kib].map((bytes) =>
      route.choosesOwnSync(bytes, 0, hasBytesBehind, logs),
    )
    expect([route.state, ...choices]).toEqual([state, false, true])
  },
)

test('a small batch after large syncs gets its own sync too, except with log.journal.mode=always', () => {
  expect(routeOf('auto', true).choosesOwnSync(kib, 32 * kib, false, 100)).toBe(true)
  expect(routeOf('auto', false).choosesOwnSync(kib, 32 * kib, false, 100)).toBe(false)
  expect(routeOf('always', true).choosesOwnSync(kib, 512 * kib, false, 100)).toBe(false)
})
