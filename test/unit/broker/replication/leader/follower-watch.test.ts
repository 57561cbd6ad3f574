import { expect, test } from 'vitest'
import { FollowerWatch } from '../../../../../src/broker/replication/index.ts'
import type { TopicImage } from '../../../../../src/control-plane/metadata/index.ts'
import type { BrokerId } from '../../../../../src/foundation/base/index.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { deltaOn, imageOfTopics } from '../../../../support/fakes/partition-image.ts'
import { partitionImage, topicId } from '../../api/harness.ts'

const [self, second, third] = [1, 2, 3] as [BrokerId, BrokerId, BrokerId]

function setUp() {
  const time = new ManualTime()
  const watch = new FollowerWatch(self, time, 500)
  let topic: TopicImage | undefined
  const base = () => imageOfTopics(topic === undefined ? [] : [topic])
  /** Sets the ISR of each partition. Its first member leads. */
  const setIsrs = (...isrs: BrokerId[][]) => {
    const partitions = isrs.map((isr, i) => partitionImage(i, { isr, leader: isr[0]! }))
    const next = { name: 'orders', topicId: topicId(0), partitions }
    const changedTopics = new Map([[next.topicId, { topic: next, partitions: new Set(isrs.keys()) }]])
    watch.applyDelta(deltaOn(base(), { changedTopics }))
    topic = next
  }
  const deleteTopic = () => watch.applyDelta(deltaOn(base(), { deletedTopics: new Map([[topic!.topicId, topic!]]) }))
  return { time, watch, setIsrs, deleteTopic }
}

test('a leader is unreachable only when all its in-sync followers are silent', () => {
  const { time, watch, setIsrs } = setUp()
  setIsrs([self, second], [self, third])
  time.advance(1000)
  watch.onProgress(second, 500)
  time.advance(1000)
  expect([watch.silentFor(2000), watch.isUnreachable(2000)]).toEqual([[third], false])
  time.advance(1000)
  expect(watch.isUnreachable(2000)).toBe(true)
  watch.onProgress(third, 500)
  expect([watch.silentFor(2000), watch.isUnreachable(2000)]).toEqual([[second], false])
})

test("a follower with a longer poll than the leader's is not silent while it waits", () => {
  const { time, watch, setIsrs } = setUp()
  watch.onProgress(second, 5000)
  setIsrs([self, second])
  time.advance(6250)
  expect(watch.isUnreachable(2000)).toBe(false)
  time.advance(250)
  expect(watch.isUnreachable(2000)).toBe(true)
})

test('silence outlasts a change of the ISR, and begins anew for a follower that rejoins', () => {
  const { time, watch, setIsrs } = setUp()
  setIsrs([self, second, third])
  time.advance(2000)
  setIsrs([self, second])
  setIsrs([self, second, third])
  expect(watch.silentFor(2000)).toEqual([second])
})

test('a broker without in-sync followers is never unreachable, and runs no timer', () => {
  const { time, watch, setIsrs, deleteTopic } = setUp()
  setIsrs([self], [second, self])
  expect(time.pendingCount).toBe(0)
  setIsrs([self, second], [self, second])
  deleteTopic()
  time.advance(5000)
  expect([watch.isUnreachable(2000), time.pendingCount]).toEqual([false, 0])
})

test("a pause of the leader's event loop does not count as silence", () => {
  const time = new ManualTime()
  const watch = new FollowerWatch(
    self,
    { set: (_ms, run) => time.set(10_000, run), defer: (run) => time.defer(run) },
    500,
  )
  const topic = { name: 'orders', topicId: topicId(0), partitions: [partitionImage(0, { isr: [self, second] })] }
  const changedTopics = new Map([[topic.topicId, { topic, partitions: new Set([0]) }]])
  watch.applyDelta(deltaOn(imageOfTopics([]), { changedTopics }))
  time.advance(30_000)
  expect(watch.silentFor(1000)).toEqual([])
})

test('a follower is slow from the first report of a thread until the last thread takes it back', () => {
  const { watch } = setUp()
  expect([third, third, second].map((id) => watch.onSlow(id, true))).toEqual([true, false, true])
  expect([watch.onSlow(third, false), watch.slowIds]).toEqual([false, [second, third]])
  expect([watch.onSlow(third, false), watch.slowIds]).toEqual([true, [second]])
})

test('longer polls are kept for 1,000 followers, and forgotten when they are usual again', () => {
  const { watch, setIsrs } = setUp()
  setIsrs([self, second, third])
  for (let id = 1002; id >= second; id--) watch.onProgress(id as BrokerId, 5000)
  expect(watch.silentFor(0)).toEqual([second])
  watch.onProgress(third, 500)
  expect(watch.silentFor(0)).toEqual([second, third])
})

test('the watch resumes with a new in-sync follower, but not after its stop', () => {
  const { time, watch, setIsrs } = setUp()
  for (const isr of [[self, second], [self], [self, second]]) {
    setIsrs(isr)
    time.advance(1000)
  }
  expect(watch.isUnreachable(1000)).toBe(true)
  for (const each of [{ time, watch, setIsrs }, setUp()]) {
    each.watch.stop()
    each.setIsrs([self, third])
    expect(each.time.pendingCount).toBe(0)
  }
})
