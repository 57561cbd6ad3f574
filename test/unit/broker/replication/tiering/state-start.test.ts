import { expect, test } from 'vitest'
import { epochsFromLogStart } from '../../../../../src/broker/replication/tiering/state-start.ts'
import type { LeaderEpoch } from '../../../../../src/foundation/base/index.ts'
import { EpochCache } from '../../../../../src/storage/log/epoch-cache.ts'

const entriesOf = (pairs: number[][]) =>
  pairs.map(([epoch, startOffset]) => ({ epoch: epoch as LeaderEpoch, startOffset: startOffset! }))

test.each([
  ['the same epoch', 12, '5@12 6@20'],
  ['earlier epochs', 0, '0@0 2@4 5@10 6@20'],
  ['the middle of an earlier epoch', 6, '2@6 5@10 6@20'],
  ['no earlier offset', 14, '5@14 6@20'],
])("a state that begins after its leader's log is extended into %s", async (_, logStartOffset, expected) => {
  const history = new EpochCache()
  // biome-ignore format: a table
  history.load(entriesOf([[0, 0], [2, 4], [5, 10], [6, 20]]))
  history.truncateFromStart(logStartOffset)
  const leader = { logStartOffset, endOf: async (epoch: LeaderEpoch) => history.endOffsetFor(epoch, 30) }
  const stored = [{ epoch: 5 as LeaderEpoch, startOffset: 14 }, history.entries.at(-1)!]
  const epochs = await epochsFromLogStart(leader, stored)
  expect(epochs.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`).join(' ')).toBe(expected)
})
