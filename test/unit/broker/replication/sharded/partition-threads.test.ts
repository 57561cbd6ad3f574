import { expect, test } from 'vitest'
import { PartitionThreads } from '../../../../../src/broker/replication/sharded/index.ts'

const upTo = (count: number) => [...Array(count).keys()]

function busiest(count: number, threadsOfPartitions: number[]) {
  return Math.max(...upTo(count).map((thread) => threadsOfPartitions.filter((each) => each === thread).length))
}

test.each([2, 3, 4, 8])('the partitions of a topic are divided evenly among %i threads', (count) => {
  const threads = new PartitionThreads(count)
  for (const partitions of [1, 7, 16, 100]) {
    const placed = upTo(partitions).map((partition) => threads.threadOf('orders', partition))
    expect(busiest(count, placed)).toBe(Math.ceil(partitions / count))
  }
})

test.each([2, 3, 4, 6, 8])('every n-th partition, as one broker leads them, is spread over %i threads', (count) => {
  const threads = new PartitionThreads(count)
  for (const brokers of [2, 3, 4, 5, 6]) {
    for (const first of upTo(brokers)) {
      const led = upTo(96).filter((partition) => partition % brokers === first)
      const placed = led.map((partition) => threads.threadOf('orders', partition))
      expect(busiest(count, placed)).toBeLessThanOrEqual(Math.ceil(led.length / count) + 3)
    }
  }
})

test('topics with one partition are spread over the threads', () => {
  const threads = new PartitionThreads(4)
  const placed = upTo(1000).map((i) => threads.threadOf(`tenant-${i}`, 0))
  expect(busiest(4, placed)).toBeLessThan(290)
})

test('internal topics and negative partitions are on the first thread', () => {
  const threads = new PartitionThreads(4)
  for (const topic of ['__consumer_offsets', '__transaction_state', '__share_group_state']) {
    expect(new Set(upTo(50).map((partition) => threads.threadOf(topic, partition)))).toEqual(new Set([0]))
  }
  expect(threads.threadOf('orders', -7)).toBe(0)
})
