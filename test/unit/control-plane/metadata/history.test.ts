import { expect, test } from 'vitest'
import {
  activationRecords,
  descendsFrom,
  emptyImage,
  historyRecords,
  imageOfSnapshot,
  isContinuation,
  MetadataDeltaBuilder,
  type MetadataImage,
  type MetadataRecord,
  positionOf,
  snapshotDelta,
  snapshotRecords,
  wasDeleted,
} from '../../../../src/control-plane/metadata/index.ts'
import type { BrokerId, LeaderEpoch, PartitionEpoch, Uuid } from '../../../../src/foundation/base/index.ts'

const idOf = (name: string) => name.padEnd(22, 'A') as Uuid

function after(image: MetadataImage, records: readonly MetadataRecord[], term = image.term): MetadataImage {
  const builder = new MetadataDeltaBuilder(image)
  for (const record of records) builder.replay(record)
  return builder.finish(image.index + 1, term).image
}

function creation(name: string): MetadataRecord[] {
  const [topicId, leader] = [idOf(name), 1 as BrokerId]
  const epochs = { leaderEpoch: 0 as LeaderEpoch, partitionEpoch: 0 as PartitionEpoch }
  return [
    { type: 'Topic', name, topicId },
    { type: 'Partition', topicId, partition: 0, replicas: [leader], isr: [leader], leader, ...epochs },
  ]
}

const decide = (image: MetadataImage, records: MetadataRecord[]) =>
  after(image, [...historyRecords(image, records), ...records])
const activate = (image: MetadataImage, name: string) =>
  after(image, activationRecords(image, idOf(name), image.term + 1), image.term + 1)

const copy = decide(activate(emptyImage, 'first'), creation('older'))
const original = decide(copy, creation('newer'))

test('metadata descends from its earlier positions, through elections and snapshots', () => {
  const later = imageOfSnapshot(snapshotRecords(activate(activate(original, 'second'), 'third')), 9, 3)
  expect([copy, original, later].map((each) => descendsFrom(later, positionOf(each)!))).toEqual([true, true, true])
  expect(isContinuation(snapshotDelta(original, later), later)).toBe(true)
})

test('a restored copy never descends from a position that it lacks', () => {
  const restored = decide(decide(activate(copy, 'second'), creation('one')), creation('two'))
  expect([copy, original].map((each) => descendsFrom(restored, positionOf(each)!))).toEqual([true, false])
  expect(isContinuation(snapshotDelta(original, restored), restored)).toBe(false)
})

test('metadata has no position under a controller that records no activation', () => {
  const unrecorded = after(copy, creation('unrecorded'), copy.term + 1)
  expect(positionOf(unrecorded)).toBeUndefined()
  expect(descendsFrom(copy, positionOf(activate(unrecorded, 'second'))!)).toBe(false)
})

test('only a topic that was removed counts as deleted', () => {
  const image = decide(copy, [{ type: 'RemoveTopic', topicId: idOf('older') }])
  expect(['older', 'newer'].map((name) => wasDeleted(image, idOf(name)))).toEqual([true, false])
})

test('the oldest activations are forgotten', () => {
  let image = original
  for (let i = 0; i < 256; i++) image = activate(image, `next${i}-`)
  expect(descendsFrom(image, positionOf(original)!)).toBe(true)
  expect(descendsFrom(activate(image, 'last'), positionOf(original)!)).toBe(false)
})
