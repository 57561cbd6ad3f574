import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { connect } from 'node:net'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  type NodeOptions,
  type NodeView,
  parseTopicList,
  raftStorageOnDisk,
} from '../../../../src/broker/node/index.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { openConsole } from '../../../../src/http/index.ts'
import { until } from '../../../support/condition.ts'
import { startNode } from '../../../support/in-process/start-node.ts'
import { inlineDataThreads } from '../../../support/in-process/threaded-node.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { RookeryProcess, rookery } from '../../../support/processes/rookery-process.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { replaceFiles } from '../../../unit/storage/log/support.ts'

/** Status and body. */
async function get(address: string, path: string, init?: RequestInit): Promise<string> {
  const response = await fetch(`http://${address}${path}`, { headers: { connection: 'close' }, ...init })
  return `${response.status} ${(await response.text()).trim()}`
}

function optionsFor(folder: string): NodeOptions {
  return {
    config: parseConfig({ overrides: { 'log.dirs': folder, listeners: 'PLAINTEXT://127.0.0.1:0' } }),
    platform: createRealPlatform(),
    logger: silentLogger,
    openRaftStorage: raftStorageOnDisk,
    topics: parseTopicList('orders:1', 'the test'),
  }
}

async function nodeWithConsole() {
  const folder = await temporaryFolder()
  let address = ''
  const running = await startNode({
    ...optionsFor(folder.path),
    openConsole: async (node) => {
      const listener = await openConsole({ node, host: '127.0.0.1', port: 0, logger: silentLogger })
      address = listener.address
      return listener
    },
  })
  onTestFinished(async () => {
    await running.stop()
    await folder[Symbol.asyncDispose]()
  })
  return { running, address, port: address.split(':')[1]!, folder: folder.path }
}

describe('the HTTP listener', () => {
  test('answers the three checks, and names what is wrong with other requests', async () => {
    const { address } = await nodeWithConsole()
    expect(await get(address, '/livez')).toBe('200 ok')
    expect(await get(address, '/readyz')).toBe('200 ok')
    expect(await get(address, '/readyz', { method: 'HEAD' })).toBe('200 ')
    expect(await get(address, '/readyz?rolling')).toMatch(/^200 ok\nWarning: A quorum of 1.*\nWarning: .*orders-0$/)
    expect(await get(address, '/readyz?roling')).toBe('400 Unknown parameter roling: expected rolling')
    expect(await get(address, '/health')).toMatch(/^404 .*\/livez, \/readyz/)
    expect(await get(address, '/livez', { method: 'POST' })).toMatch(/^405 /)
  })

  test('answers and stops while silent connections pile up', async () => {
    const { address, port, running } = await nodeWithConsole()
    const sockets = Array.from({ length: 100 }, () => connect(Number(port), '127.0.0.1').on('error', () => undefined))
    await Promise.all(sockets.map((socket) => once(socket, 'connect')))
    await until(() => sockets.filter(({ closed }) => !closed).length === 32, 'the oldest connections are closed')
    expect(await get(address, '/livez')).toBe('200 ok')
    await running.stop()
  })

  test('fails the start if its port is taken', async () => {
    const { port, folder } = await nodeWithConsole()
    const args = ['start', '--port', '0', '--http-port', port, '-o', 'http.host=127.0.0.1']
    const { code, stderr } = await rookery(args, { cwd: folder })
    expect(stderr).toMatch(/^rookery: Cannot listen for HTTP on 127.0.0.1:\d+ \(in use .*--http-port.*\n$/)
    expect(code).toBe(1)
  })
})

test('rookery health exits with 0 only while the node serves', async () => {
  const { port, running } = await nodeWithConsole()
  const ready = await rookery(['health', '--json'], { env: { ROOKERY_HTTP_PORT: port } })
  expect(JSON.parse(ready.stdout)).toEqual({
    ok: true,
    nodeId: 1,
    state: 'running',
    problems: [],
    warnings: [],
    codes: [],
  })
  expect(ready.code).toBe(0)
  const kafkaPort = running.bootstrapServers.split(':')[1]!
  const wrong = await rookery(['health', '--http-port', kafkaPort])
  expect(wrong).toMatchObject({ code: 1, stdout: expect.stringContaining(`localhost:${kafkaPort}`) })
})

test('rookery health without a port finds a node on port 9640, and prefers one on 9644', { tags: 'long' }, async () => {
  await using folder = await temporaryFolder()
  // On a loopback address of their own, the default ports are free of other tests.
  const host = `127.96.${randomInt(256)}.${randomInt(1, 255)}`
  const nodes: RookeryProcess[] = []
  const start = async (id: number, ...args: string[]) => {
    const settings = [`node.id=${id}`, `log.dirs=data-${id}`, `http.host=${host}`].flatMap((each) => ['-o', each])
    nodes.push(new RookeryProcess(['start', '--port', '0', ...settings, ...args], { cwd: folder.path }))
    await nodes.at(-1)!.untilSays('"serving"')
  }
  const health = async (env = {}) => JSON.parse((await rookery(['health', '--json', '--host', host], { env })).stdout)
  try {
    await start(1)
    expect(await health()).toMatchObject({ ok: true, nodeId: 1 })
    // A container on the host's network must not take the host's node for its own.
    expect(await health({ ROOKERY_IMAGE_LOG_DIRS: '/data' })).toMatchObject({ ok: false })
    expect(await health({ ROOKERY_HTTP_PORT: '9644' })).toMatchObject({ ok: false })
    await start(2, '--http-port', '9644')
    expect(await health()).toMatchObject({ ok: true, nodeId: 2 })
  } finally {
    await Promise.all(nodes.map((node) => node.signal('SIGTERM')))
  }
})

test('a node reports the partitions and segments that it still has to recover', async () => {
  const { running, folder } = await nodeWithConsole()
  expect((await rookery(['produce', 'orders', '-b', running.bootstrapServers], { input: 'a\n' })).code).toBe(0)
  await running.stop()
  await rm(join(folder, '.kafka_cleanshutdown'))
  const options = optionsFor(folder)
  let view!: NodeView
  const seen: unknown[] = []
  const files = replaceFiles(options.platform.files, {}, (handle) => ({
    read: async (...args) => {
      seen.push((await view.health('ready')).recovery)
      return await handle.read(...args)
    },
  }))
  const again = await startNode({
    ...options,
    platform: { ...options.platform, files },
    // Other threads report their progress at intervals, not at each read. metrics-threads.test.ts covers them.
    ...inlineDataThreads(1),
    openConsole: async (node) => {
      view = node
      return undefined
    },
  })
  await again.stop()
  expect(seen).toContainEqual({ partitionsLeft: 1, segmentsLeft: 1 })
  expect(again.metrics.snapshot()).toMatchObject({ remainingLogsToRecover: 0, remainingSegmentsToRecover: 0 })
})

test('a broker is ready once it has reached its controller, and then only warns while that is away', async () => {
  await using cluster = await ClusterProcesses.prepare({ nodeCount: 2, controllerCount: 1 })
  const [controllerPort, brokerPort] = await freePorts(2)
  const health = (port: unknown, ...args: string[]) => rookery(['health', '--http-port', `${port}`, ...args])
  cluster.launch(2, { 'http.port': brokerPort! })
  expect((await health(brokerPort, '--live', '--wait', '60')).code).toBe(0)
  expect((await health(brokerPort)).code).toBe(1)
  cluster.launch(1, { 'http.port': controllerPort! })
  expect((await health(controllerPort, '--rolling', '--wait', '60')).code).toBe(0)
  expect((await health(brokerPort, '--rolling', '--wait', '60')).code).toBe(0)
  await cluster.node(1).kill()
  const address = `localhost:${brokerPort}`
  await until(async () => /^200 .*no controller/s.test(await get(address, '/readyz')), 'the ready broker warns')
  expect(await get(address, '/livez')).toBe('200 ok')
})
