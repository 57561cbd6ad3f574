import { expect, test } from 'vitest'
import { SharedUsage } from '../../../../../src/broker/node/threads/shared-usage.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'

test('SharedUsage gives the counters of each thread the usage of all', () => {
  const time = new ManualTime()
  const usages: SharedUsage[] = [0, 1].map(
    (index) => new SharedUsage(2, { clock: time, timers: time }, (usage) => usages[1 - index]!.receive(usage)),
  )
  const countersOf = (name: string) =>
    usages.map((usage) => usage.countersFor(name, { count: 11, sizeMs: 1000 }, () => time.monotonic()))
  const produced = countersOf('produce')
  const fetched = countersOf('fetch')
  produced[0]!.add('alice', 100, time.monotonic())
  produced[0]!.add('alice', 20, time.monotonic())
  produced[1]!.add('alice', 3, time.monotonic())
  time.advance(100)
  const amounts = [...produced, ...fetched].map((counters) => counters.usage('alice', time.monotonic()).amount)
  expect(amounts).toEqual([123, 123, 0, 0])
})
