import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import {
  handshakeFrame,
  JuteWriter,
  maxRequestBytes,
  OpCode,
} from '../../src/control-plane/coordination/zookeeper/client/jute.ts'
import { ServerConnection } from '../../src/control-plane/coordination/zookeeper/client/server-connection.ts'
import type { SessionState, Watcher } from '../../src/control-plane/coordination/zookeeper/client/session.ts'
import { openZooKeeperSession } from '../../src/control-plane/coordination/zookeeper/client/zookeeper-client.ts'
import { createRealPlatform, type Network, NetworkError, type Socket } from '../../src/foundation/platform/index.ts'
import { silentLogger } from '../../src/foundation/telemetry/index.ts'
import { until } from '../support/condition.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { type MemoryEnsemble, startMemoryEnsemble } from '../support/zookeeper/memory-ensemble.ts'
import { type Ensemble, startEnsemble } from '../support/zookeeper/real-ensemble.ts'

const platform = createRealPlatform()
const tickMs = 1000
const bytes = (text: string) => Buffer.from(text)
const expectFailure = (request: Promise<unknown>, reason: string, operationIndex?: number) =>
  expect(request).rejects.toMatchObject({ reason, operationIndex })

describe('the client on the in-memory ensemble', () => suite(() => startMemoryEnsemble({ platform, tickMs })))
// The gate's case of a real ensemble is in coordination.test.ts.
describeWithPeer('zookeeper', 'the client on a real ensemble', () => suite(() => startEnsemble({ tickMs })), {
  tags: 'long',
})

/** The real network, which a test can take away from one client. */
function breakableNetwork() {
  let socket: Socket | undefined
  let isCut = false
  const network: Network = {
    listen: () => Promise.reject(new Error('A client does not listen')),
    connect: async (options) => {
      if (isCut) throw new NetworkError('connect', options.host, options.port, 'ENETUNREACH')
      socket = await platform.network.connect(options)
      return socket
    },
  }
  const cut = () => {
    isCut = true
    socket?.destroy()
  }
  const heal = () => {
    isCut = false
  }
  return { network, cut, heal, stopReading: () => socket?.pause() }
}

function suite(start: () => Promise<Ensemble | MemoryEnsemble>): void {
  let ensemble: Ensemble | MemoryEnsemble
  beforeAll(async () => {
    ensemble = await start()
  })
  afterAll(() => ensemble?.stop())

  /** A session, and a znode of its own as `root`. `events` collects the calls of `watch`, with paths below `root`. */
  async function open(sessionTimeoutMs = 100_000) {
    const { network, ...link } = breakableNetwork()
    const states: SessionState[] = []
    const zk = await openZooKeeperSession({
      platform: { ...platform, network },
      servers: ensemble.servers,
      sessionTimeoutMs,
      logger: silentLogger,
      onState: (state) => states.push(state),
    })
    onTestFinished(() => zk.close())
    const { path: root } = await zk.create('/case-', null, 'persistent-sequential')
    const events: string[] = []
    const watch: Watcher = (event, path) => events.push(`${event} .${path.slice(root.length)}`)
    const untilState = (state: SessionState) => until(() => states.at(-1) === state, `the session is ${state}`)
    return { zk, root, link, states, events, watch, untilState }
  }

  test('create returns the path and the stat that reads return', async () => {
    const { zk, root } = await open()
    const { path, stat } = await zk.create(`${root}/größe`, bytes('one'))
    expect(path).toBe(`${root}/größe`)
    expect(stat).toMatchObject({ mzxid: stat.czxid, version: 0, ephemeralOwner: 0n, childCount: 0 })
    expect(stat.czxid).toBeGreaterThan(2 ** 32)
    expect(Math.abs(stat.mtimeMs - Date.now())).toBeLessThan(100_000)
    expect(await zk.getData(path)).toEqual({ data: bytes('one'), stat })
    expect(await zk.exists(root)).toMatchObject({ childCount: 1, version: 0 })
    expect(await zk.getChildren(root)).toEqual(['größe'])
  })

  test('null data differs from empty data', async () => {
    const { zk, root } = await open()
    expect((await zk.getData(root))?.data).toBeNull()
    await zk.setData(root, bytes(''))
    expect((await zk.getData(root))?.data).toEqual(bytes(''))
  })

  test('a missing znode reads as undefined and cannot be written', async () => {
    const { zk } = await open()
    for (const read of ['exists', 'getData', 'getChildren'] as const) expect(await zk[read]('/none')).toBeUndefined()
    await expectFailure(zk.setData('/none', null), 'no-node')
    await expectFailure(zk.delete('/none'), 'no-node')
    await expectFailure(zk.create('/none/a', null), 'no-node')
  })

  test('create refuses an existing znode, an invalid path and an ephemeral parent', async () => {
    const { zk, root } = await open()
    await expectFailure(zk.create(root, null), 'node-exists')
    for (const path of ['relative', `${root}/`, `${root}/..`])
      await expect(zk.create(path, null)).rejects.toThrow('the path is invalid')
    await zk.create(`${root}/a`, null, 'ephemeral')
    await expect(zk.create(`${root}/a/b`, null)).rejects.toThrow('cannot have children')
  })

  test('setData and delete check the version, also version 0', async () => {
    const { zk, root } = await open()
    const stat = await zk.setData(root, bytes('one'), 0)
    expect(stat.version).toBe(1)
    expect(stat.mzxid).toBeGreaterThan(stat.czxid)
    await expectFailure(zk.setData(root, null, 0), 'bad-version')
    await expectFailure(zk.delete(root, 0), 'bad-version')
    await zk.delete(root, 1)
    expect((await zk.create(root, null)).stat.czxid).toBeGreaterThan(stat.mzxid)
  })

  test('delete refuses a znode with children', async () => {
    const { zk, root } = await open()
    await zk.create(`${root}/a`, null)
    await expectFailure(zk.delete(root), 'not-empty')
  })

  test('a sequential name counts the children ever created', async () => {
    const { zk, root } = await open()
    await zk.create(`${root}/a`, null)
    await zk.delete(`${root}/a`)
    expect((await zk.create(`${root}/n`, null, 'persistent-sequential')).path).toBe(`${root}/n0000000001`)
    expect(await zk.create(`${root}/`, null, 'ephemeral-sequential')).toMatchObject({
      path: `${root}/0000000002`,
      stat: { ephemeralOwner: zk.id },
    })
  })

  test('a multi is one transaction whose operations see each other', async () => {
    const { zk, root } = await open()
    const results = await zk.multi([
      { type: 'check', path: root, version: 0 },
      { type: 'create', path: `${root}/a`, data: null, mode: 'ephemeral' },
      { type: 'setData', path: `${root}/a`, data: bytes('one'), version: 0 },
      { type: 'create', path: `${root}/b`, data: null },
      { type: 'delete', path: `${root}/b` },
    ])
    const stat = await zk.exists(`${root}/a`)
    expect(stat).toMatchObject({ version: 1, mzxid: stat?.czxid, ephemeralOwner: zk.id })
    expect(results).toEqual([undefined, undefined, stat, undefined, undefined])
    expect(await zk.multi([])).toEqual([])
  })

  test('a failed multi names its operation, changes nothing and fires no watch', async () => {
    const { zk, root, watch, events } = await open()
    const before = await zk.setData(root, bytes('one'))
    await zk.getChildren(root, watch)
    const multi = zk.multi([
      { type: 'create', path: `${root}/a`, data: null },
      { type: 'check', path: root, version: 0 },
      { type: 'delete', path: '/none' },
    ])
    await expectFailure(multi, 'bad-version', 1)
    await expectFailure(zk.multi([{ type: 'check', path: '/none', version: 0 }]), 'no-node', 0)
    expect(await zk.exists(root)).toEqual(before)
    expect(await zk.getChildren(root)).toEqual([])
    expect(events).toEqual([])
  })

  test('thousands of pipelined requests run in the order of the calls', async () => {
    const { zk, root } = await open()
    const versions = Array.from({ length: 2000 }, (_, version) => version)
    const answered: number[] = []
    await Promise.all(
      versions.map(async (version) => answered.push((await zk.setData(root, null, version)).version - 1)),
    )
    expect(answered).toEqual(versions)
  })

  test('the largest request passes, and the client refuses a larger one', async () => {
    const { zk, root, states } = await open()
    const size = maxRequestBytes - 20 - root.length
    await zk.setData(root, Buffer.alloc(size))
    await expectFailure(zk.setData(root, Buffer.alloc(size + 1)), 'other')
    expect((await zk.getData(root))?.data?.length).toBe(size)
    expect(states).toEqual([])
  })

  test('a server drops a client that exceeds the request limit', async () => {
    const connection = await ServerConnection.open(platform, ensemble.servers[0]!, 60_000)
    connection.send(handshakeFrame({ id: 0n, password: Buffer.alloc(16), timeoutMs: 100_000 }, 0n))
    await connection.receive()
    const data = Buffer.alloc(maxRequestBytes - 21)
    connection.send(new JuteWriter().int(1).int(OpCode.setData).string('/a').bytes(data).int(-1).frame())
    await expectFailure(connection.receive(), 'connection-loss')
  })

  test('a server drops a client that has seen a newer transaction', async () => {
    const connection = await ServerConnection.open(platform, ensemble.servers[0]!, 60_000)
    connection.send(handshakeFrame({ id: 0n, password: Buffer.alloc(16), timeoutMs: 100_000 }, 1n << 50n))
    await expectFailure(connection.receive(), 'connection-loss')
  })

  test('a watch fires once, after the result of its read', async () => {
    const { zk, root, watch, events } = await open()
    const read = async () => (await Promise.all([zk.getData(root, watch)]))[0]
    await Promise.all([read().then(() => events.push('read')), zk.setData(root, null), zk.setData(root, null)])
    expect(events).toEqual(['read', 'data-changed .'])
  })

  test('only exists watches a missing znode', async () => {
    const { zk, root, watch, events } = await open()
    await Promise.all([
      zk.exists(`${root}/a`, watch),
      zk.getData(`${root}/b`, watch),
      zk.getChildren(`${root}/b`, watch),
    ])
    for (const name of ['a', 'b', 'b/c']) await zk.create(`${root}/${name}`, null)
    expect(events).toEqual(['created ./a'])
  })

  test('a watch on children ignores data, and sees the write of another session', async () => {
    const [{ zk, root, watch, events }, other] = [await open(), await open()]
    await zk.getChildren(root, watch)
    await other.zk.setData(root, null)
    await other.zk.create(`${root}/a`, null)
    await zk.sync(root)
    expect(events).toEqual(['children-changed .'])
  })

  test('a deletion calls each watcher once', async () => {
    const { zk, root, watch, events } = await open()
    await Promise.all([zk.exists(root, watch), zk.getData(root, watch), zk.getChildren(root, watch)])
    await zk.getChildren(root, (event) => events.push(`second ${event}`))
    await zk.delete(root)
    expect(events).toEqual(['deleted .', 'second deleted'])
  })

  test('a reconnect fires the watches whose change was missed, and keeps the others', async () => {
    const [{ zk, root, watch, events, link, untilState }, other] = [await open(), await open()]
    for (const name of ['changed', 'deleted', 'kept']) {
      await zk.create(`${root}/${name}`, null)
      await zk.getData(`${root}/${name}`, watch)
    }
    await Promise.all([zk.exists(`${root}/new`, watch), zk.getChildren(root, watch)])
    link.cut()
    await untilState('disconnected')
    await other.zk.setData(`${root}/changed`, null)
    await other.zk.delete(`${root}/deleted`)
    await other.zk.create(`${root}/new`, null)
    link.heal()
    await zk.sync(root)
    expect(events.splice(0).sort()).toEqual([
      'children-changed .',
      'created ./new',
      'data-changed ./changed',
      'deleted ./deleted',
    ])
    await zk.setData(`${root}/kept`, null)
    expect(events).toEqual(['data-changed ./kept'])
  })

  test('a reconnect restores more watches than fit into one request', async () => {
    const { zk, root, watch, events, link, untilState } = await open()
    const paths = Array.from({ length: 300 }, (_, i) => `${root}/${'x'.repeat(4000)}${i}`)
    await Promise.all(paths.map((path) => zk.exists(path, watch)))
    link.cut()
    await untilState('disconnected')
    link.heal()
    await Promise.all(paths.map((path) => zk.create(path, null)))
    expect(events.length).toBe(paths.length)
  })

  test('a write whose answer is lost fails with connection-loss and is not repeated', async () => {
    const [{ zk, root, link }, other] = [await open(), await open()]
    link.stopReading()
    const write = zk.setData(root, null)
    await until(async () => (await other.zk.exists(root))?.version === 1, 'the write is executed')
    link.cut()
    await expectFailure(write, 'connection-loss')
    link.heal()
    await zk.sync(root)
    expect((await zk.exists(root))?.version).toBe(1)
  })

  test('close removes ephemeral znodes, fires no watch and refuses later requests', async () => {
    const [{ zk, root, watch, events, states }, other] = [await open(), await open()]
    await zk.create(`${root}/a`, null, 'ephemeral')
    await zk.exists(`${root}/a`, watch)
    await Promise.all([zk.close(), zk.close()])
    await until(async () => (await other.zk.exists(root))?.childCount === 0, 'the znode is gone')
    await expectFailure(zk.exists(root), 'session-ended')
    expect({ states, events }).toEqual({ states: ['closed'], events: [] })
  })

  test('the client learns that the ensemble has expired its session', async () => {
    const [{ zk, root, untilState }, other] = [await open(), await open()]
    await zk.create(`${root}/a`, null, 'ephemeral')
    await ensemble.expireSession(zk.id)
    await untilState('expired')
    await expectFailure(zk.exists(root), 'session-ended')
    await other.zk.sync(root)
    expect(await other.zk.getChildren(root)).toEqual([])
  })

  test('a session lasts at least two ticks', async () => {
    const options = { platform, servers: ensemble.servers, logger: silentLogger, onState: () => undefined }
    const zk = await openZooKeeperSession({ ...options, sessionTimeoutMs: tickMs })
    await zk.close()
    expect(zk.timeoutMs).toBe(2 * tickMs)
  })

  test('a cut-off session expires on both sides, while pings keep an idle one alive', async () => {
    const [idle, { zk, root, link, states, untilState }, other] = [await open(4000), await open(4000), await open()]
    await zk.create(`${root}/a`, null, 'ephemeral')
    link.cut()
    await untilState('disconnected')
    await expectFailure(zk.exists(root), 'session-ended')
    expect(states).toEqual(['disconnected', 'expired'])
    await until(async () => (await other.zk.exists(`${root}/a`)) === undefined, 'the znode is gone')
    expect(await idle.zk.exists(root)).toBeDefined()
  })

  test('a session survives the death of its server, and then the loss of the quorum', async () => {
    const { zk, root, watch, events, states, untilState } = await open()
    const untilWritable = () => until(() => zk.setData(root, null).then(Boolean, () => false), 'a write succeeds')
    await zk.create(`${root}/a`, null, 'ephemeral')
    await zk.exists(`${root}/a`, watch)
    const first = (await ensemble.serverOf(zk.id))!
    await ensemble.kill(first)
    await untilWritable()
    expect(states.slice(0, 2)).toEqual(['disconnected', 'connected'])

    // The session's own server stays up, but stops serving.
    const second = (await ensemble.serverOf(zk.id))!
    await ensemble.kill([0, 1, 2].find((index) => index !== first && index !== second)!)
    await untilState('disconnected')
    await ensemble.restart(first)
    await untilWritable()
    await zk.delete(`${root}/a`)
    expect(events).toEqual(['deleted ./a'])
  })
}
