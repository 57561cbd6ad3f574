import { expect, test } from 'vitest'
import { SilenceWatch } from '../../../../../src/control-plane/coordination/peers/silence-watch.ts'
import type { Hello, Probe } from '../../../../../src/control-plane/rpc/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'

/** The watch of node 1. Nodes 2 and 3 respond to its pings unless they are in `silent`. */
function setUp() {
  const simulation = createSimulation({ seed: 1 })
  const host = simulation.host('node-1')
  const { platform } = host
  const silent = new Set<number>()
  const runs = new Map([2, 3].map((id) => [id, 'first']))
  const hear = (nodeId: number, probe?: Probe) =>
    watch.onHeard({ nodeId, incarnationId: runs.get(nodeId) } as Hello, 'link', probe)
  const ping = (nodeId: number) => {
    if (!silent.has(nodeId)) platform.timers.set(1, () => hear(nodeId))
  }
  const watch = new SilenceWatch({ platform, sessionTimeoutMs: 3000, electionTimeoutMs: 1000, ping })
  const missed: number[] = []
  watch.start({ onMissed: (nodeId) => missed.push(nodeId), onWitness() {}, onOneWay() {} })
  for (const nodeId of runs.keys()) hear(nodeId)
  const silence = async (nodeId: number, ms: number) => {
    silent.add(nodeId)
    await simulation.runFor(ms)
    silent.delete(nodeId)
    hear(nodeId)
  }
  /** The time from the node's last message until it is missed, rounded down to 100 ms. */
  const limitOf = async (nodeId: number) => {
    silent.add(nodeId)
    await simulation.runFor(2)
    hear(nodeId)
    const sinceMs = simulation.nowMs
    await simulation.runUntil(() => missed.includes(nodeId))
    return Math.floor((simulation.nowMs - sinceMs) / 100) * 100
  }
  return { simulation, host, watch, runs, missed, hear, silence, limitOf }
}

test('a peer has the session timeout while it is new, and 600 ms afterwards', async () => {
  const { limitOf } = setUp()
  expect(await limitOf(2)).toBe(3000)
  expect(await limitOf(3)).toBe(600)
})

test('a peer without a control thread keeps the session timeout', async () => {
  const { simulation, hear, limitOf } = setUp()
  hear(2, { sharesEventLoop: true })
  await simulation.runFor(60_050)
  expect([await limitOf(2), await limitOf(3)]).toEqual([3000, 600])
})

test('a delay raises the limit of that peer fourfold, for ten minutes', async () => {
  const limitsAfter = async (ms: number) => {
    const { simulation, silence, limitOf } = setUp()
    await simulation.runFor(600_050)
    await silence(2, 500)
    await simulation.runFor(ms)
    return [await limitOf(2), await limitOf(3)]
  }
  const [raised, other] = await limitsAfter(590_000)
  expect(raised).toBeGreaterThanOrEqual(4 * 300)
  expect(other).toBe(600)
  expect(await limitsAfter(600_000)).toEqual([600, 600])
})

test('the delays of a start are soon forgotten', async () => {
  const { simulation, silence, limitOf } = setUp()
  await silence(2, 1500)
  await simulation.runFor(2000)
  expect(await limitOf(2)).toBe(600)
})

test('the time for which a peer was down is no delay of its next run', async () => {
  const { simulation, silence, runs, missed, limitOf } = setUp()
  await simulation.runFor(10_000)
  const down = silence(2, 5000)
  runs.set(2, 'second')
  await down
  missed.length = 0
  await simulation.runFor(2100)
  expect(await limitOf(2)).toBe(600)
})

test('a stall of the watching node is no silence, and raises the limit of all peers', async () => {
  const { simulation, host, missed, limitOf } = setUp()
  await simulation.runFor(10_000)
  host.pause()
  await simulation.runFor(5000)
  host.resume()
  await simulation.runFor(500)
  expect(missed).toEqual([])
  expect(await limitOf(2)).toBe(3000)
})

test('the second witness must be a voter that is heard, and that still misses the peer', async () => {
  const { simulation, watch, hear, limitOf } = setUp()
  await simulation.runFor(3000)
  hear(3, { missedNodeIds: [2] })
  expect(watch.isMissedByTwo(2, [1, 2, 3])).toBe(false)
  await limitOf(2)
  expect(watch.probe.missedNodeIds).toEqual([2])
  expect([watch.isMissedByTwo(2, [1, 2, 3]), watch.isMissedByTwo(2, [1, 2])]).toEqual([true, false])
  hear(3, {})
  expect(watch.isMissedByTwo(2, [1, 2, 3])).toBe(false)
  hear(3, { missedNodeIds: [2] })
  await limitOf(3)
  expect(watch.isMissedByTwo(2, [1, 2, 3])).toBe(false)
})

test('an older broker without a vote, which pings rarely, is never missed', async () => {
  const { simulation, watch, missed } = setUp()
  watch.onHeard({ nodeId: 4, incarnationId: 'old' } as Hello, 'accepted', {})
  await simulation.runFor(10_000)
  expect(missed).toEqual([])
})
