import { describe, expect, test } from 'vitest'
import { createPartitions } from '../../../../src/client/engine/index.ts'
import { type ApiMessage, apis } from '../../../../src/foundation/protocol/index.ts'
import { consumerStage, never, numbers, protocols, sorted } from './consumer-stage.ts'
import { intercept } from './producer-scene.ts'

// Rebalances and failovers of `rookery/client` in virtual time, where timeouts cost nothing.

describe.each(protocols)('with the %s protocol', (protocol) => {
  test('members that join and leave repeat and skip nothing', async () => {
    const { simulation, run, until, send, start, group, wait } = await consumerStage({ protocol, partitions: 4 })
    await send(2000, (value) => `key${value % 7}`)
    const work = (record: { offset: number }) => wait(10 + (record.offset % 5) * 20)
    const first = await start('a', { concurrency: 5 }, work)
    await simulation.runFor(1000)
    const second = await start('b', { concurrency: 5 }, work)
    await until(() => second.seen.length > 100)
    expect((await group()).type).toBe(protocol)
    await run(first.consumer.stop())
    await until(() => first.seen.length + second.seen.length >= 2000, 60_000)
    await run(second.consumer.stop())
    expect(sorted(first.seen, second.seen)).toEqual(numbers(2000))
    expect([...first.errors, ...second.errors, ...(await group()).members]).toEqual([])
  })

  test('at most once repeats nothing when a second instance joins and the first is killed', async () => {
    const { until, send, start, wait } = await consumerStage({ protocol, partitions: 2 })
    await send(300)
    const first = await start('a', { atMostOnce: true }, () => wait(30))
    await until(() => first.seen.length === 20)
    const second = await start('b', { atMostOnce: true }, () => wait(30))
    await until(() => second.seen.length === 20)
    first.host.kill()
    await until(() => second.seen.includes(298) && second.seen.includes(299), 80_000)
    const all = sorted(first.seen, second.seen)
    expect(new Set(all).size).toBe(all.length)
    expect(all.length).toBeGreaterThanOrEqual(299)
  })

  test('a handler that runs for several sessions keeps its partition', async () => {
    const { simulation, send, start, committed, wait } = await consumerStage({ protocol })
    await send(1)
    const { seen, errors } = await start('a', {}, () => wait(100_000))
    await simulation.runFor(101_000)
    expect([seen, errors, await committed()]).toEqual([[0], [], [1]])
  })

  test('a blocked handler is aborted before the rebalance times out, and its record stays unfinished', async () => {
    const { until, send, start, group } = await consumerStage({ protocol, partitions: 2 })
    await send(4)
    const signals: AbortSignal[] = []
    const first = await start('a', { concurrency: 2 }, (record, { signal }) => {
      if (record.offset === 0 || signals.some(({ aborted }) => aborted)) return undefined
      signals.push(signal)
      return never()
    })
    await until(() => signals.length === 2)
    const second = await start('b')
    await until(() => second.seen.length > 0, 40_000)
    expect(second.seen[0]).toBeGreaterThanOrEqual(2)
    expect(signals.find(({ aborted }) => aborted)?.reason).toMatchObject({ code: 'PARTITION_REVOKED' })
    expect([first.errors, (await group()).members.length]).toEqual([[], 2])
  })

  test('a member that was paused for a whole session commits nothing, and drops its buffer', async () => {
    const { simulation, until, send, start, committed, wait } = await consumerStage({ protocol })
    await send(100)
    const zombie = await start('a', {}, () => wait(100))
    await until(() => zombie.seen.length === 10)
    zombie.host.pause()
    const heir = await start('b')
    await until(() => heir.seen.includes(99), 70_000)
    await simulation.runFor(1000)
    zombie.host.resume()
    await simulation.runFor(10_000)
    expect([zombie.seen.length, await committed()]).toEqual([10, [100]])
    expect(zombie.errors).toContainEqual(expect.objectContaining({ code: 'PARTITION_LOST' }))
  })

  test('a heartbeat response that has waited out a pause does not renew the session', async () => {
    const { simulation, until, send, start, wait } = await consumerStage({ protocol })
    await send(100)
    const zombie = await start('a', {}, () => wait(100))
    await until(() => zombie.seen.length === 10)
    let isAsking = false
    intercept<ApiMessage, ApiMessage>(
      protocol === 'classic' ? apis.Heartbeat : apis.ConsumerGroupHeartbeat,
      (_, pass) => {
        isAsking = true
        return pass()
      },
    )
    await until(() => isAsking)
    await simulation.runFor(0)
    zombie.host.pause()
    const count = zombie.seen.length
    const heir = await start('b')
    await until(() => heir.seen.includes(99), 70_000)
    await simulation.runFor(1000)
    zombie.host.resume()
    await simulation.runFor(10_000)
    expect(zombie.seen).toHaveLength(count)
  })

  test('a partition that comes back starts from the offset of its last owner', async () => {
    const { simulation, run, until, send, start, committed } = await consumerStage({ protocol, partitions: 2 })
    await send(10)
    const first = await start('a')
    const second = await start('b')
    await simulation.runFor(3000)
    await send(10)
    await until(() => second.seen.length >= 5)
    await run(second.consumer.stop())
    await simulation.runFor(3000)
    expect([sorted(first.seen, second.seen), await committed()]).toEqual([numbers(20), [10, 10]])
  })

  test('a static member restarts without a rebalance', async () => {
    const { simulation, run, until, send, start } = await consumerStage({ protocol, partitions: 2 })
    const first = await start('a', { instanceId: 'a' })
    const other = await start('b', { instanceId: 'b' })
    await simulation.runFor(3000)
    await run(first.consumer.stop())
    await send(10)
    await simulation.runFor(10_000)
    const restarted = await start('a', { instanceId: 'a' })
    await until(() => restarted.seen.length === 5, 1000)
    expect(other.seen).toHaveLength(5)
  })

  test('a static member that was killed can be started again', async () => {
    const { until, send, start } = await consumerStage({ protocol })
    const { host } = await start('a', { instanceId: 'a' })
    host.kill()
    await send(1)
    const { seen } = await start('b', { instanceId: 'a' })
    await until(() => seen.length === 1)
  })

  test('from latest reads what is sent once consume has resolved, and new partitions whole', async () => {
    const { simulation, admin, kafka, run, until, send, start, committed } = await consumerStage({ protocol })
    await send(3)
    const { seen } = await start('a', { from: 'latest' })
    expect(await committed()).toEqual([3])
    await send(1)
    await run(createPartitions(admin, ['orders'], 2))
    await simulation.runFor(100)
    await run(kafka.send('orders', { value: 4, partition: 1 }))
    await until(() => seen.length === 2)
    expect(seen).toEqual([3, 4])
  })

  test.each([
    ['by name', ['later']],
    ['by a pattern', /^lat/g],
  ])('a topic that is created later is read whole, %s', async (_, topics) => {
    const { simulation, kafka, run, until, send, start } = await consumerStage({ protocol })
    const { seen, errors } = await start('a', { topics, from: 'latest' })
    await simulation.runFor(5000)
    expect(errors.map(({ code }) => code)).toEqual(Array.isArray(topics) ? ['TOPIC_UNKNOWN'] : [])
    await run(kafka.createTopic('later'))
    await send(2, undefined, 'later')
    await until(() => seen.length === 2)
  })

  test('a paused consumer keeps its partitions and its fetched records, also through a rebalance', async () => {
    const { simulation, run, until, send, start } = await consumerStage({ protocol, partitions: 2 })
    await send(200)
    const first = await start('a', {}, (record) => record.json() === 10 && first.consumer.pause())
    await simulation.runFor(60_000)
    const count = first.seen.length
    const second = await start('b')
    await until(() => second.seen.length > 0)
    await run(second.consumer.stop())
    await simulation.runFor(3000)
    expect([count < 30, first.seen.length]).toEqual([true, count])
    first.consumer.resume()
    await until(() => first.seen.length + second.seen.length >= 200)
    expect(sorted(first.seen, second.seen)).toEqual(numbers(200))
  })

  test('reads and commits follow a dead machine within a second of the cluster', async () => {
    const stage = await consumerStage({ protocol, nodes: 3, partitions: 3 })
    const { simulation, site, admin, run, until, send, start, committed } = stage
    const { seen, errors } = await start('a')
    await send(3)
    await until(() => seen.length === 3)
    const coordinatorId = await run(admin.coordinatorIdOf('billing'))
    const others = site.servers.map(({ host }) => host.name).filter((name) => name !== `s${coordinatorId}`)
    simulation.network.partition([`s${coordinatorId}`], [...others, 'a', 'admin'])
    await send(3)
    await until(() => seen.length === 6, 1000)
    await simulation.runFor(1000)
    expect([await committed(), errors]).toEqual([[2, 2, 2], []])
  })

  test('a consumer outlasts an outage of the whole cluster, and reports it', async () => {
    const { simulation, site, until, send, start } = await consumerStage({ protocol })
    const { seen, errors } = await start('a')
    site.servers[0]!.end(false)
    await simulation.runFor(100_000)
    site.servers[0]!.start()
    await send(1)
    await until(() => seen.length === 1)
    expect(errors.map(({ code }) => code)).toEqual(expect.arrayContaining(['CLUSTER_UNREACHABLE', 'PARTITION_LOST']))
  })

  test('a stop without a cluster ends, and tells that the commit is missing', async () => {
    const { site, run, until, send, start, wait } = await consumerStage({ protocol })
    await send(1)
    const { consumer, seen } = await start('a', {}, () => wait(500))
    await until(() => seen.length === 1)
    site.servers[0]!.end(false)
    await expect(run(consumer.stop())).rejects.toMatchObject({ code: 'COMMIT_FAILED' })
  })
})
