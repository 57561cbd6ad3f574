import { expect, test } from 'vitest'
import { Quorum, type Running } from '../../../unit/control-plane/raft/quorum.ts'

interface Layout {
  readonly voterCount: number
  /** The range of a sync in milliseconds, for each follower that survives. The other nodes die with the leader. */
  readonly syncMs: readonly (readonly [number, number])[]
}

const sound = [1, 1] as const
const layouts: Record<string, Layout> = {
  'one of two is slow': { voterCount: 3, syncMs: [sound, [800, 800]] },
  'both are slow': {
    voterCount: 3,
    syncMs: [
      [1500, 1500],
      [1500, 1500],
    ],
  },
  'both vary': {
    voterCount: 3,
    syncMs: [
      [1, 1500],
      [1, 1500],
    ],
  },
  'one of three is slow': { voterCount: 5, syncMs: [sound, sound, [1500, 1500]] },
  'three are unequally slow': {
    voterCount: 5,
    syncMs: [
      [300, 300],
      [900, 900],
      [1500, 1500],
    ],
  },
  'four vary': {
    voterCount: 5,
    syncMs: [
      [1, 1500],
      [1, 1500],
      [700, 1500],
      [1400, 1500],
    ],
  },
}

async function withSlowDisks({ voterCount, syncMs }: Layout, seed: number): Promise<[Quorum, Running, Running[]]> {
  const quorum = new Quorum(voterCount, seed)
  await quorum.startAll()
  const leader = await quorum.leader()
  await quorum.simulation.runFor(500)
  const followers = [...quorum.running.values()].filter((each) => each !== leader)
  for (const [i, { id }] of followers.entries()) {
    const range = syncMs[i]
    if (range === undefined) quorum.crash(id)
    else quorum.host(id).disk.syncUs = [1000 * range[0], 1000 * range[1]]
  }
  return [quorum, leader, followers]
}

/** Returns the time until three entries in a row are committed. */
async function failOver(layout: Layout, seed: number): Promise<number> {
  const [quorum, leader] = await withSlowDisks(layout, seed)
  const startMs = quorum.simulation.nowMs
  quorum.crash(leader.id)
  if (seed % 2 === 0) for (const { node } of quorum.running.values()) node.forgetLeader(leader.id)
  for (let count = 0; count < 3 && quorum.simulation.nowMs - startMs < 60_000;) {
    const next = [...quorum.running.values()].find(({ node }) => node.state.role === 'leader')
    if (next !== undefined && (await quorum.propose(next, 'entry')).ok) count++
    else await quorum.simulation.runFor(100)
  }
  return quorum.simulation.nowMs - startMs
}

test.each(Object.entries(layouts))('the voters that remain commit within a minute if %s', async (_, layout) => {
  for (const seed of [1, 2]) expect(await failOver(layout, seed)).toBeLessThan(60_000)
})

test.for(Object.entries(layouts))('in 200 seeds too, if %s', { tags: 'long' }, async ([, layout]) => {
  for (let seed = 3; seed <= 200; seed++) expect(await failOver(layout, seed), `seed ${seed}`).toBeLessThan(60_000)
})

test('a leader stays while the only follower that it needs is writing, and both name that voter', async () => {
  const [quorum, leader, [slow]] = await withSlowDisks({ voterCount: 3, syncMs: [[1500, 1500]] }, 1)
  const { term } = leader.node.state
  for (let i = 0; i < 5; i++) expect(await quorum.propose(leader, 'entry')).toMatchObject({ ok: true, term })
  expect(quorum.warnings).toHaveLength(2)
  for (const id of [leader.id, slow!.id])
    expect(quorum.warnings).toContainEqual({ id, voterId: slow!.id, waitedMs: 1000 })
})

test('a follower that is writing is no successor, and keeps its leader in office for only ten timeouts', async () => {
  const [quorum, leader] = await withSlowDisks({ voterCount: 3, syncMs: [[100_000, 100_000]] }, 1)
  const proposed = leader.node.propose(Buffer.from('entry'))
  await quorum.simulation.runFor(9000)
  expect(await leader.node.transferLeadership()).toEqual({ ok: false, reason: 'no-successor' })
  await quorum.simulation.runFor(2500)
  expect(await proposed).toEqual({ ok: false, reason: 'leadership-lost' })
})

test('a slow node that wins an election hands over to the voter with the sound disk', async () => {
  const [quorum, leader, [slow, fast]] = await withSlowDisks({ voterCount: 3, syncMs: [[1500, 1500], sound] }, 1)
  quorum.crash(leader.id)
  for (const { node } of [slow!, fast!]) node.forgetLeader(leader.id)
  slow!.node.campaign()
  await quorum.simulation.runUntil(() => slow!.node.state.role === 'leader')
  await quorum.simulation.runFor(10_000)
  expect(fast!.node.state.role).toBe('leader')
})

test('a leader whose election met one long stall still hands over within seconds when its own disk hangs', async () => {
  const [quorum, first, [stalled, next]] = await withSlowDisks({ voterCount: 3, syncMs: [[13_000, 13_000], sound] }, 1)
  quorum.crash(first.id)
  for (const { node } of [stalled!, next!]) node.forgetLeader(first.id)
  next!.node.campaign()
  await quorum.simulation.runUntil(() => next!.node.state.role === 'leader')
  quorum.host(stalled!.id).disk.syncUs = [1000, 1000]
  await quorum.restart(first.id)
  await quorum.simulation.runFor(20_000)
  quorum.host(next!.id).disk.syncUs = [100_000_000, 100_000_000]
  void next!.node.propose(Buffer.from('entry'))
  await quorum.simulation.runFor(7000)
  expect(
    [...quorum.running.values()].filter((each) => each !== next && each.node.state.role === 'leader'),
  ).toHaveLength(1)
})
