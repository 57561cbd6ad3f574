import { expect, test } from 'vitest'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { Bench, good } from './bench.ts'

const dayMs = 86_400_000
const hourMs = dayMs / 24

function setUp() {
  const limit = { bytes: Number.POSITIVE_INFINITY }
  const bench = new Bench({
    offsetsRetentionMs: 365 * dayMs,
    offsetsRetentionCheckIntervalMs: hourMs,
    idleGroups: { minIdleMs: 7 * dayMs, maxBytes: () => limit.bytes },
  })
  /** One member joins, commits and leaves. */
  const run = (groupId: string) => {
    const { memberId, generationId } = good(bench.join({ groupId }).answer)
    bench.sync(memberId, generationId, { groupId })
    good(bench.commit({ groupId, memberId, generationId }))
    const members = [{ memberId, groupInstanceId: null }]
    bench.ask((machine, now, ticket) => machine.members.leave({ groupId, members }, ticket, now))
  }
  const groupIds = () => bench.list().map(({ groupId }) => groupId)
  return { bench, limit, run, groupIds }
}

test('one-off groups expire first, then those without a generation, and the oldest first among equals', () => {
  const { bench, limit, run, groupIds } = setUp()
  const steps = [
    () => ['new monthly', 'old monthly', 'old monthly'].forEach(run),
    () => bench.commit({ groupId: 'old restored' }),
    () => run('new monthly'),
    () => bench.commit({ groupId: 'new restored' }),
    () => run('old one-off'),
    () => run('new one-off'),
  ]
  for (const step of steps) {
    step()
    bench.advance(dayMs)
  }
  bench.advance(8 * dayMs)
  bench.reload()
  const expired: unknown[] = []
  while (groupIds().length > 0) {
    const before = groupIds()
    limit.bytes = bench.machine.sizeBytes - 1
    bench.advance(hourMs)
    expired.push(before.filter((groupId) => !groupIds().includes(groupId)).join())
  }
  expect(expired).toEqual(['old one-off', 'new one-off', 'old restored', 'new restored', 'old monthly', 'new monthly'])
  bench.reload()
  expect(groupIds()).toEqual([])
})

test('no group expires before Kafka would delete it', () => {
  const { bench, limit, run, groupIds } = setUp()
  limit.bytes = 0
  run('one-off')
  run('committed later')
  bench.commit({ groupId: 'own retention', retentionTimeMs: 30 * dayMs })
  bench.advance(dayMs)
  bench.commit({ groupId: 'committed later' })
  bench.advance(6 * dayMs)
  expect(groupIds()).toEqual(['one-off', 'committed later', 'own retention'])
  bench.advance(hourMs)
  expect(groupIds()).toEqual(['committed later', 'own retention'])
  bench.advance(22 * dayMs)
  expect(groupIds()).toEqual(['own retention'])
})

test('groups that are not idle use none of the memory for idle ones', () => {
  const { bench, limit, run, groupIds } = setUp()
  run('idle')
  limit.bytes = bench.machine.sizeBytes
  bench.advance(8 * dayMs)
  for (let i = 0; i < 10; i++) run(`recent-${i}`)
  bench.advance(dayMs)
  expect(groupIds()).toContain('idle')
})

test('a group that is used between its choice and its turn stays, and the log names the chosen ones', () => {
  const { bench, limit, run, groupIds } = setUp()
  for (const groupId of ['unused', 'used']) run(groupId)
  bench.advance(8 * dayMs)
  limit.bytes = 0
  const choice = bench.machine.offsets.onExpireTimer(bench.now)
  expect(choice.news).toMatchObject([
    { message: 'idle groups expire early', fields: { oneOff: 2, repeated: 0, groupIds: ['unused', 'used'] } },
  ])
  bench.apply(choice)
  bench.commit({ groupId: 'used' })
  bench.advance(1)
  expect(groupIds()).toEqual(['used'])
})

test('a group with more offsets than one batch of tombstones expires whole', () => {
  const { bench, limit, groupIds } = setUp()
  const partitions = Array.from({ length: 10_000 }, (_, partition) => ({
    partition,
    offset: 1,
    leaderEpoch: -1,
    metadata: null,
  }))
  bench.commit({ topics: [{ topic: 't', topicId: zeroUuid, partitions }] })
  limit.bytes = 1000
  bench.advance(7 * dayMs + hourMs)
  expect(groupIds()).toEqual([])
})

test('a group that is too large by itself takes no other group with it', () => {
  const { bench, limit, run, groupIds } = setUp()
  run('one-off')
  limit.bytes = 4 * bench.machine.sizeBytes
  bench.commit({ groupId: 'wide', metadata: 'm'.repeat(4000) })
  bench.advance(8 * dayMs)
  expect(groupIds()).toEqual(['one-off'])
})
