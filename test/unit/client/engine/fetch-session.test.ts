import { expect, test } from 'vitest'
import { FetchSession, type RawPosition } from '../../../../src/client/engine/fetch-session.ts'
import type { Offset } from '../../../../src/foundation/base/index.ts'

test('a session keeps only the latest object for a position that has not moved', () => {
  const session = new FetchSession()
  const fetch = (positions: readonly RawPosition[]) => {
    const step = session.next(positions, 'shape')
    session.onResponse(step, { errorCode: 0, sessionId: 1 })
    return step
  }
  const first = { topic: 'orders', partition: 0, fetchOffset: 5 as Offset }
  const latest = { ...first }
  fetch([first])
  expect(fetch([latest]).changed).toEqual([])
  // A forgotten partition shows which object the session held.
  expect(fetch([]).forgotten[0]).toBe(latest)
})
