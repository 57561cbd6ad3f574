import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { Decision } from '../../../../../src/control-plane/controller/decision.ts'
import { leaderChangeCauses } from '../../../../../src/control-plane/controller/elections/causes.ts'
import { ControllerLoop, fenceBroker } from '../../../../../src/control-plane/controller/index.ts'
import { LeaderChangeLog } from '../../../../../src/control-plane/controller/loop/leader-changes.ts'
import type { MetadataImage } from '../../../../../src/control-plane/metadata/index.ts'
import { Metrics } from '../../../../../src/foundation/telemetry/index.ts'
import { type Line, recorder } from '../../coordination/control-planes.ts'
import { brokerId, brokerIds, imageOf, registration, topicRecords, uuid } from '../../metadata/support.ts'
import { ordersChange, settings } from '../support.ts'

const brokers = [1, 2, 3, 4].map((id) => registration(id))
const ledByOne = (count: number) => Array.from({ length: count }, () => [1, 2, 3])

function submitted(image: MetadataImage, decision: Omit<Decision<null>, 'response'>) {
  const [lines, metrics] = [[] as Line[], new Metrics()]
  const loop = new ControllerLoop({
    sink: { nextIndex: () => image.index + 1, append: () => 'appended' },
    leaderChanges: new LeaderChangeLog(recorder(lines), metrics),
    maxQueuedRequests: 10,
    maxUnstoredRecords: 10,
  })
  loop.activate(image)
  void loop.submit(() => ({ ...decision, response: null }))
  return { lines, metrics, loop, store: () => loop.onStored(image.index + 1) }
}

test("a failover of 10,000 partitions is one line once it is stored, and names users' topics first", () => {
  const internal = topicRecords('__consumer_offsets', uuid(2), ledByOne(9998))
  const image = imageOf(...brokers, ...internal, ...topicRecords('orders', uuid(1), [[1, 3], [1], [2, 1]]))
  const records = fenceBroker(image, brokerId(1), settings)
  const { lines, metrics, store } = submitted(image, { records, cause: 'broker-crashed' })
  expect(lines).toEqual([])
  store()
  const others = Array.from({ length: 8 }, (_, index) => `__consumer_offsets-${index}: 1 -> 2`)
  const partitions = ['orders-0: 1 -> 3', 'orders-1: 1 -> none', ...others]
  const fields = { cause: 'broker-crashed', count: 10_000, offline: 1, partitions }
  expect(lines).toEqual([{ level: 'info', message: 'partition leaders changed', fields }])
  expect(metrics.snapshot()).toEqual({
    'LeaderElectionsPerSec,cause=broker-crashed': 9999,
    UncleanLeaderElectionsPerSec: 0,
  })
})

const orders = imageOf(
  ...brokers,
  ...topicRecords('orders', uuid(1), [[1, 2, 3, 4], ...ledByOne(2)]),
  ordersChange(0, { isr: brokerIds(1, 2), elr: brokerIds(3) }),
)

test.each([
  ['an in-sync replica', { leader: 2 }, 1, 0],
  ['an eligible replica', { leader: 3, isr: [3], elr: [] }, 1, 0],
  ['a replica that is behind', { leader: 4, isr: [4] }, 1, 1],
  ['a replica that must recover', { leader: 2, isr: [2], leaderRecoveryState: 'recovering' }, 1, 1],
  ['nobody', { leader: -1 }, 0, 0],
  ['the same leader in a new epoch', { leader: 1 }, undefined, undefined],
])('the election of %s is counted correctly', (_name, change, all, unclean) => {
  const { metrics, store } = submitted(orders, { records: [ordersChange(0, change as never)], cause: 'operator' })
  store()
  expect(metrics.snapshot()).toEqual({
    'LeaderElectionsPerSec,cause=operator': all,
    UncleanLeaderElectionsPerSec: unclean,
  })
})

test('a decision with several causes has a line for each, and a change without a cause is not left out', () => {
  const records = [0, 1, 2].map((partition) => ordersChange(partition, { leader: brokerId(2) }))
  const cause = new Map([records[0]!, records[2]!].map((record) => [record, 'full-disk' as const]))
  const { lines, store } = submitted(orders, { records, cause })
  store()
  expect(lines.map(({ fields }) => fields)).toEqual([
    { cause: 'full-disk', count: 2, partitions: ['orders-0: 1 -> 2', 'orders-2: 1 -> 2'] },
    { cause: 'unknown', count: 1, partitions: ['orders-1: 1 -> 2'] },
  ])
})

test('a change that is not stored before the controller steps down is not counted', () => {
  const records = [ordersChange(0, { leader: brokerId(2) })]
  const { lines, metrics, loop } = submitted(orders, { records, cause: 'operator' })
  loop.deactivate()
  expect(lines.map(({ message }) => message)).toEqual(['change of partition leaders is left to the next controller'])
  expect(metrics.snapshot()).toEqual({})
})

test('the runbook explains every cause', () => {
  const runbook = readFileSync(new URL('../../../../../docs/runbooks/leader-changed.md', import.meta.url), 'utf8')
  expect(leaderChangeCauses.filter((cause) => !runbook.includes(`\`${cause}\``))).toEqual([])
})
