import { describe, expect, test } from 'vitest'
import { CutOff } from '../../../../../src/broker/node/failover/cut-off.ts'
import type { BrokerState } from '../../../../../src/control-plane/coordination/index.ts'
import type { BrokerId } from '../../../../../src/foundation/base/index.ts'
import { ManualTime } from '../../../../support/fakes/manual-time.ts'
import { imageWith, self } from './support.ts'

describe('CutOff', () => {
  function setUp(zookeeperSessionMs?: number) {
    const time = new ManualTime()
    const world = {
      stoodStillMs: 0,
      isConfirmed: true,
      waitsForThreads: false,
      steppedBackFor: undefined as BrokerState['steppedBackFor'],
      silent: [] as BrokerId[],
      inSyncCount: 2,
      image: imageWith(),
      silentFor: () => world.silent,
      pingZooKeeper: async () => true,
      get brokerState(): BrokerState {
        if (world.isConfirmed) confirmedAtMs = time.monotonic()
        const { steppedBackFor, waitsForThreads } = world
        return { confirmedAtMs, steppedBackFor, trouble: undefined, waitsForThreads }
      },
    }
    let confirmedAtMs = 0
    const changes: string[] = []
    const cutOff = new CutOff({
      brokerId: self,
      clock: { now: () => time.now(), monotonic: () => time.monotonic() + world.stoodStillMs },
      timers: time,
      coordination: world,
      followers: world,
      heartbeatIntervalMs: 500,
      sessionTimeoutMs: 3000,
      zookeeperSessionMs,
      fetchWaitMs: 500,
      onChange: (access) => changes.push(access),
    })
    cutOff.onMetadata()
    time.advance(250)
    const changesIn = (ms: number, change: Record<string, unknown> = {}) => {
      Object.assign(world, change)
      time.advance(ms)
      return changes.splice(0)
    }
    /** Lets ZooKeeper respond between the ticks. */
    const changesWithPingsIn = async (ms: number, change: Record<string, unknown> = {}) => {
      const seen: string[] = []
      for (let passedMs = 0; passedMs < ms; passedMs += 250)
        seen.push(...(await Promise.resolve(changesIn(250, change))))
      return seen
    }
    return { changesIn, changesWithPingsIn }
  }

  test('closes after 1.5 s without controller and followers, serves reads 10 s later, and opens when unfenced', () => {
    const { changesIn } = setUp()
    expect(changesIn(1000, { isConfirmed: false, silent: [2, 3] })).toEqual([])
    expect(changesIn(250)).toEqual(['closed'])
    expect(changesIn(9750)).toEqual([])
    expect(changesIn(250)).toEqual(['read-only'])
    const fenced = { isConfirmed: true, silent: [], inSyncCount: 0, image: imageWith({ 1: { fenced: true } }) }
    expect(changesIn(5000, fenced)).toEqual([])
    expect(changesIn(250, { image: imageWith() })).toEqual(['open'])
  })

  test('stays open if only the quorum is lost, or only the followers', () => {
    expect(setUp().changesIn(60_000, { isConfirmed: false })).toEqual([])
    expect(setUp().changesIn(60_000, { silent: [2, 3] })).toEqual([])
  })

  test('outwaits the election after a follower that was the controller has died', () => {
    const { changesIn } = setUp()
    expect(changesIn(4000, { isConfirmed: false, silent: [2] })).toEqual([])
    expect(changesIn(250)).toEqual(['closed'])
    expect(changesIn(250, { silent: [] })).toEqual(['open'])
  })

  test.for([1, 2])(
    "outwaits a dead controller's session in ZooKeeper and one more tick, with %i followers",
    async (inSyncCount) => {
      const { changesWithPingsIn } = setUp(18_000)
      expect(await changesWithPingsIn(27_000, { isConfirmed: false, silent: [2], inSyncCount })).toEqual([])
      expect(await changesWithPingsIn(1500)).toEqual(['closed'])
      expect(await setUp(18_000).changesWithPingsIn(1500, { isConfirmed: false, silent: [2, 3] })).toEqual(['closed'])
    },
  )

  test('does not count a pause of a data thread, which holds up heartbeats and followers alike', () => {
    const { changesIn } = setUp()
    expect(changesIn(2500, { isConfirmed: false, silent: [2, 3], waitsForThreads: true })).toEqual([])
    expect(changesIn(1000, { waitsForThreads: false })).toEqual([])
    expect(changesIn(250)).toEqual(['closed'])
  })

  test.each([
    ['a slow heartbeat', 1000, { isConfirmed: false }, 2500],
    ['a late event loop', 250, { stoodStillMs: 500 }, 4000],
    ['a long pause', 250, { stoodStillMs: 20_000 }, 6000],
  ])('waits longer after %s, and later forgets it', (_, ms, load, limitMs) => {
    const closesAfter = (calmMs: number, expectedMs: number) => {
      const { changesIn } = setUp()
      changesIn(ms, load)
      changesIn(calmMs, { isConfirmed: true })
      return [changesIn(expectedMs - 500, { isConfirmed: false, silent: [2, 3] }), changesIn(250)]
    }
    expect(closesAfter(250, limitMs)).toEqual([[], ['closed']])
    expect(closesAfter(60_250, 1500)).toEqual([[], ['closed']])
  })

  test('closes while the broker has stepped back', () => {
    const { changesIn } = setUp()
    expect(changesIn(5000, { steppedBackFor: 'disk' })).toEqual(['closed'])
    expect(changesIn(250, { steppedBackFor: undefined })).toEqual(['open'])
  })
})
