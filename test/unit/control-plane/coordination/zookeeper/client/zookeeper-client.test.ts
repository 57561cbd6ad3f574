import { expect, test } from 'vitest'
import type { SessionState } from '../../../../../../src/control-plane/coordination/zookeeper/client/session.ts'
import {
  openZooKeeperSession,
  type ZooKeeperSessionOptions,
} from '../../../../../../src/control-plane/coordination/zookeeper/client/zookeeper-client.ts'
import { silentLogger } from '../../../../../../src/foundation/telemetry/index.ts'
import { createSimulation } from '../../../../../simulation/simulator/platform/index.ts'
import { startMemoryEnsemble } from '../../../../../support/zookeeper/memory-ensemble.ts'

const sessionTimeoutMs = 6000

/** A session in virtual time, for deadlines and faults that interop/zookeeper.test.ts cannot set up exactly. */
async function setUp() {
  const simulation = createSimulation({ seed: 1 })
  const ensemble = await simulation.run(startMemoryEnsemble({ platform: simulation.host('zk').platform, host: 'zk' }))
  const host = simulation.host('client')
  const states: SessionState[] = []
  const open = (options: Partial<ZooKeeperSessionOptions> = {}) =>
    openZooKeeperSession({
      platform: host.platform,
      servers: ensemble.servers,
      sessionTimeoutMs,
      logger: silentLogger,
      onState: (state) => states.push(state),
      ...options,
    })
  return { simulation, ensemble, host, states, open, zk: await simulation.run(open()) }
}

test('silence disconnects after two thirds of the timeout, and the client expires before the ensemble does', async () => {
  const { simulation, ensemble, states, zk } = await setUp()
  await simulation.runFor(10 * sessionTimeoutMs)
  await simulation.run(zk.sync('/'))
  simulation.network.partition(['client'], ['zk'])
  await simulation.runFor(3990)
  expect(states).toEqual([])
  await simulation.runFor(20)
  expect(states).toEqual(['disconnected'])
  await simulation.runUntil(() => ensemble.sessionIds().length === 0)
  expect(zk.state).toBe('expired')
  await simulation.runFor(2)
  expect(states).toEqual(['disconnected', 'expired'])
})

test('a process paused past its session ignores the answers and events in its socket', async () => {
  const { simulation, ensemble, host, states, zk } = await setUp()
  const events: string[] = []
  await simulation.run(zk.exists('/a', (event) => events.push(event)))
  ensemble.onWrite(() => host.pause())
  const write = zk.create('/a', null, 'ephemeral')
  await simulation.runFor(2 * sessionTimeoutMs)
  host.resume()
  expect(zk.state).toBe('expired')
  await expect(zk.create('/b', null)).rejects.toMatchObject({ reason: 'session-ended' })
  await expect(simulation.run(write)).rejects.toMatchObject({ reason: 'connection-loss' })
  expect({ states, events }).toEqual({ states: ['disconnected', 'expired'], events: [] })
})

test('a shorter pause and a jump of the wall clock keep the session', async () => {
  const { simulation, host, zk } = await setUp()
  host.pause()
  host.jumpClock(3_600_000)
  await simulation.runFor(5000)
  host.resume()
  await simulation.runFor(2 * sessionTimeoutMs)
  expect(zk.state).toBe('connected')
})

test('a pipeline that takes longer than the timeout keeps the session', async () => {
  const { simulation, states, zk } = await setUp()
  simulation.network.delay('zk', 'client', 1000)
  await simulation.run(Promise.all(Array.from({ length: 3000 }, () => zk.exists('/'))))
  expect(simulation.nowMs).toBeGreaterThan(sessionTimeoutMs)
  expect(states).toEqual([])
})

test('a disconnect leaves a prefix of a pipeline executed', async () => {
  const { simulation, ensemble, zk } = await setUp()
  ensemble.loseNextAnswer(([operation]) => operation?.path === '/2')
  const writes = await simulation.run(
    Promise.allSettled(Array.from({ length: 1000 }, (_, i) => zk.create(`/${i}`, null))),
  )
  await simulation.run(zk.sync('/'))
  expect(writes.filter(({ status }) => status === 'fulfilled')).toHaveLength(2)
  expect([...ensemble.znodes().keys()]).toEqual(['/', '/0', '/1', '/2'])
})

test('a reconnect avoids servers that are behind the session', async () => {
  const { simulation, ensemble, states, zk } = await setUp()
  const current = ensemble.serverOf(zk.id)
  for (const index of ensemble.servers.keys()) if (index !== current) ensemble.lag(index)
  await simulation.run(zk.create('/a', null))
  ensemble.dropConnections()
  await simulation.runUntil(() => states.at(-1) === 'connected')
  expect(ensemble.serverOf(zk.id)).toBe(current)
})

test('without a quorum the client expires, and its ephemeral znode stays for one more timeout', async () => {
  const { simulation, ensemble, open, zk } = await setUp()
  await simulation.run(zk.create('/a', null, 'ephemeral'))
  ensemble.loseQuorum()
  const opening = open()
  await simulation.runFor(3 * sessionTimeoutMs)
  expect(zk.state).toBe('expired')
  ensemble.regainQuorum()
  const next = await simulation.run(opening)
  expect(await simulation.run(next.exists('/a'))).toMatchObject({ ephemeralOwner: zk.id })
  await simulation.runFor(sessionTimeoutMs)
  expect(await simulation.run(next.exists('/a'))).toBeUndefined()
})

test('close gives up on a silent ensemble', async () => {
  const { simulation, states, zk } = await setUp()
  simulation.network.partition(['client'], ['zk'])
  await simulation.run(zk.close(), { maxVirtualMs: 1100 })
  await simulation.runFor(2 * sessionTimeoutMs)
  expect(states).toEqual(['closed'])
})

test('an aborted open names the fault of each server', async () => {
  const { simulation, host, open, states } = await setUp()
  const answers = ['HTTP/1.1 400 Bad Request', '\0\0\0\x01x', '']
  for (const [i, answer] of answers.entries()) {
    const listening = simulation
      .host('other')
      .platform.network.listen({ host: 'other', port: i + 1 }, (socket) =>
        socket.start({ onData: () => answer && socket.write([Buffer.from(answer)]), onClose: () => undefined }),
      )
    await simulation.run(listening)
  }
  const abort = new AbortController()
  host.platform.timers.set(10_000, () => abort.abort())
  const opening = simulation.run(
    open({ servers: [1, 2, 3, 4].map((port) => ({ host: 'other', port })), signal: abort.signal }),
  )
  for (const fault of ['other:1 does not speak', 'Malformed', 'other:3 did not respond', 'ECONNREFUSED'])
    await expect(opening).rejects.toThrow(fault)
  expect(states).toEqual([])
})

test('the other addresses of a name are tried if its first server hangs', async () => {
  const { simulation, ensemble, host, open } = await setUp()
  const { port } = ensemble.servers[0]!
  await simulation.run(simulation.host('hung').platform.network.listen({ host: 'hung', port }, () => {}))
  const network = { ...host.platform.network, addressesOf: async () => ['hung', 'zk'] }
  const opening = open({ platform: { ...host.platform, network }, servers: [{ host: 'hung', port }] })
  const zk = await simulation.run(opening, { maxVirtualMs: sessionTimeoutMs })
  // The next turn is the hung server's, which must leave time to keep the session.
  ensemble.dropConnections()
  await simulation.runFor(2 * sessionTimeoutMs)
  expect(zk.state).toBe('connected')
})
