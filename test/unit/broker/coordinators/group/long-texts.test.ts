import { expect, test } from 'vitest'
import { GroupOffsets } from '../../../../../src/broker/coordinators/group/offsets.ts'
import { textOf } from '../../../../../src/broker/coordinators/runtime/index.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { Bench, good } from './bench.ts'

const topicsWith = (metadata: readonly string[]) => [
  {
    topic: 't',
    topicId: zeroUuid,
    partitions: metadata.map((each, partition) => ({ partition, offset: 1, leaderEpoch: -1, metadata: each })),
  },
]

test.each(['x', 'é', '☃', '😀'])('long ids and metadata of %s stay exact and apart, also after a load', (character) => {
  const bench = new Bench()
  const ids = ['a', 'b'].map((end) => character.repeat(300) + end)
  for (const groupId of ids) bench.commit({ groupId, topics: topicsWith([groupId, '', 'short']) })
  for (const _ of ['running', 'loaded']) {
    expect(bench.list().map(({ groupId }) => textOf(groupId))).toEqual(ids)
    for (const groupId of ids) {
      const { partitions } = good(bench.fetchOffsets(null, groupId)).topics[0]!
      expect(partitions.map(({ metadata }) => metadata)).toEqual([groupId, '', 'short'])
    }
    bench.reload()
  }
  bench.advance(30 * 86_400_000)
  const { sizeBytes, idleBytes, outsideBytes } = bench.machine
  expect([sizeBytes, idleBytes, outsideBytes]).toEqual([0, 0, 0])
})

test('metadata stays with its partition when others come and go', () => {
  const offsets = new GroupOffsets()
  const expected = new Map<number, string>()
  const rest = { offset: 1, leaderEpoch: -1, commitTimestampMs: 0, expireTimestampMs: -1, topicId: zeroUuid }
  for (let step = 0; step < 2000; step++) {
    const partition = (step * 37) % 101
    const metadata = step < 10 ? '' : `${step} `.repeat(step % 70)
    if (step % 7 === 0) {
      offsets.delete('t', partition)
      expected.delete(partition)
    } else {
      offsets.set('t', partition, { ...rest, metadata })
      expected.set(partition, metadata)
    }
    expect(offsets.get('t', 50)?.metadata).toBe(expected.get(50))
  }
  expect(new Map(Array.from(offsets, ([, partition, { metadata }]) => [partition, metadata]))).toEqual(expected)
  for (const partition of expected.keys()) offsets.delete('t', partition)
  expect([offsets.sizeBytes, offsets.outsideBytes]).toEqual([new GroupOffsets().sizeBytes, 0])
})

// Release 73794730 took 1,500 bytes for a group, 150 for an offset with metadata, and the texts. A cluster counts an idle
// group one and a half times. If that is no more, it admits every load that the release carried.
test.each([
  [30_000, 0],
  [2000, 0],
  [127, 0],
  [36, 10],
  [36, 100],
  [36, 128],
  [36, 4096],
])(
  'a cluster counts an id of %i and metadata of %i characters at no more than their former size',
  (idLength, length) => {
    const bench = new Bench()
    bench.commit({ groupId: 'g'.repeat(idLength), topics: topicsWith(Array(20).fill('m'.repeat(length))) })
    const { sizeBytes, idleBytes, outsideBytes } = bench.machine
    expect(idleBytes + outsideBytes).toBe(sizeBytes)
    expect(1.5 * idleBytes).toBeLessThan(1500 + idLength + 20 * (150 + length))
  },
)
