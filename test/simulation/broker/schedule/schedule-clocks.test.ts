import { expect, test } from 'vitest'
import { apis, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { startQuietCluster } from '../../simulator/cluster/quiet-cluster.ts'

const dayMs = 86_400_000

/** A schedule topic and its target on node 1. The nodes' clocks move together, so that no node outvotes another. */
async function startSchedule() {
  const { simulation, client, createTopic, sleep } = await startQuietCluster()
  await simulation.run(createTopic('emails', 1, [1]))
  await simulation.run(createTopic('emails.scheduled', 1, [1], { 'schedule.target': 'emails' }))
  const { clock } = simulation.host('client').platform
  const add = (id: string, fields: Record<string, string>) => {
    const headers = Object.entries(fields).map(([key, value]) => ({ key, value: Buffer.from(value) }))
    const records = [{ key: Buffer.from(id), value: Buffer.from(id), headers, timestamp: clock.now() }]
    return simulation.run(produceBatch(client, 'emails.scheduled', 0, { records }))
  }
  const jumpClocks = (ms: number) => {
    for (const id of [1, 2, 3]) simulation.host(`n${id}`).jumpClock(ms)
  }
  const endOffset = async () => {
    const topics = [{ name: 'emails', partitions: [{ partitionIndex: 0, timestamp: -1n }] }]
    return (await client.request(apis.ListOffsets, 3, { replicaId: -1, topics })).topics[0]!.partitions[0]!.offset
  }
  /** Each delivery is a record and a transaction marker. */
  const deliveriesIn = async (ms: number) => {
    const before = await simulation.run(endOffset())
    await simulation.run(sleep(ms))
    return ((await simulation.run(endOffset())) - before) / 2
  }
  return { add, jumpClocks, deliveriesIn, clock }
}

test('a repeat goes on after a clock that was ahead is corrected', async () => {
  const { add, jumpClocks, deliveriesIn } = await startSchedule()
  await add('tick', { repeat: '* * * * * *' })
  jumpClocks(30 * dayMs)
  expect(await deliveriesIn(15_000)).toBeGreaterThan(3)
  jumpClocks(-30 * dayMs)
  await deliveriesIn(12_000)
  expect(await deliveriesIn(10_000)).toBeGreaterThanOrEqual(9)
})

test('a delay that began under a clock that was ahead counts from the correction, and a stated time stays', async () => {
  const { add, jumpClocks, deliveriesIn, clock } = await startSchedule()
  jumpClocks(30 * dayMs)
  await deliveriesIn(5000)
  await add('delayed', { 'deliver-after': '40s' })
  await add('stated', { 'deliver-at': `${clock.now() + 40 * dayMs}`, repeat: '* * * * * *' })
  jumpClocks(-30 * dayMs)
  expect(await deliveriesIn(39_000)).toBe(0)
  expect(await deliveriesIn(15_000)).toBe(1)
})

test('a clock that was behind for a while makes nothing early', async () => {
  const { add, jumpClocks, deliveriesIn } = await startSchedule()
  await add('delayed', { 'deliver-after': '1h' })
  await add('daily', { repeat: '0 9 * * *' })
  jumpClocks(-30 * dayMs)
  expect(await deliveriesIn(15_000)).toBe(0)
  jumpClocks(30 * dayMs)
  expect(await deliveriesIn(15_000)).toBe(0)
})

test('a cron expression with two meanings is refused', async () => {
  const { add } = await startSchedule()
  await expect(add('report', { repeat: '0 0 9 ? * 2' })).rejects.toMatchObject({ errorCode: ErrorCode.INVALID_RECORD })
})
