import { expect, test, vi } from 'vitest'
import { textOf } from '../../../../../src/broker/coordinators/runtime/index.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { Bench, defaultConfig, good } from './bench.ts'

/** Two tombstones with this id fill a batch. */
const longId = 'g'.repeat(22_000)

/** A bench whose offsets have all expired, with a function that runs one turn of the sweep. */
function expired(offsetCounts: Readonly<Record<string, number>>) {
  const bench = new Bench()
  for (const [groupId, length] of Object.entries(offsetCounts)) {
    const partitions = Array.from({ length }, (_, partition) => ({
      partition,
      offset: 1,
      leaderEpoch: -1,
      metadata: '',
    }))
    bench.commit({ groupId, topics: [{ topic: 't', topicId: zeroUuid, partitions }] })
  }
  const wallMs = bench.now.wallMs + defaultConfig.offsetsRetentionMs
  bench.now = { ...bench.now, wallMs, expiryMs: wallMs }
  const turn = () => bench.apply(bench.machine.offsets.onExpireTimer(bench.now))
  return { bench, turn, groupIds: () => bench.list().map(({ groupId }) => textOf(groupId)) }
}

test('a group whose own tombstones fill a batch is deleted once, and the next group expires too', () => {
  const { bench, turn, groupIds } = expired({})
  for (const groupId of [longId, 'other']) {
    bench.machine.replay({ kind: 'consumer', groupId, part: 'epoch', name: '', value: { epoch: 2, metadataHash: 0 } })
  }
  for (let i = 0; i < 10; i++) turn()
  expect([bench.log.length, groupIds()]).toEqual([4, []])
})

test('a group with more expired offsets than a batch holds loses them all in one sweep', () => {
  const { turn, groupIds } = expired({ [longId]: 5, other: 1 })
  for (let i = 0; i < 4; i++) turn()
  expect(groupIds()).toEqual([])
})

test.each([1, 2, 3])('a group of %i offsets that returns between two turns of the sweep is kept', (count) => {
  const { bench, turn } = expired({ [longId]: count })
  turn()
  good(bench.join({ groupId: longId }).answer)
  turn()
  expect(bench.state(longId)).toBe('CompletingRebalance')
})

test('a group whose tombstones are too large for the topic does not keep later groups from expiring', () => {
  const { bench, turn, groupIds } = expired({ [longId]: 5, other: 1 })
  bench.refusal = 'record-too-large'
  turn()
  bench.refusal = undefined
  turn()
  expect(groupIds().map(({ length }) => length)).toEqual([longId.length])
})

test('a rebalance that waits for a static member with a tiny rebalance timeout does not spin', () => {
  const bench = new Bench()
  const { ids } = bench.stable(2, (i) => ({ rebalanceTimeoutMs: 1, groupInstanceId: i === 0 ? 'static' : null }))
  bench.leave(ids[1]!)
  const onTimer = vi.spyOn(bench.machine, 'onTimer')
  bench.advance(5000)
  expect(bench.state()).toBe('PreparingRebalance')
  expect(onTimer.mock.calls.length).toBeLessThan(10)
})
