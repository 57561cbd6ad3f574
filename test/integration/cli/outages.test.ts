import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { Cluster as ClusterClient } from '../../../src/client/engine/cluster.ts'
import { RequestRefusedError } from '../../../src/client/engine/errors.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { ErrorCode } from '../../../src/foundation/protocol/index.ts'
import { type Cluster, startBroker, startCluster } from '../../../src/index.ts'
import { until } from '../../support/condition.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { freePorts } from '../../support/processes/free-ports.ts'

/** The tests build on each other. */
describe('three nodes', () => {
  let cluster: Cluster
  beforeAll(async () => {
    cluster = await startCluster({ topics: [{ name: 'orders', partitions: 3, replicationFactor: 3 }] })
    await cluster.waitForInSync()
  })
  afterAll(() => cluster.stop())
  const onThird = (...args: string[]) => rookeryInProcess(...args, '-b', `localhost:${cluster.node(3).port}`)

  test('with one down, doctor and cluster name it and count it as registered', async () => {
    await cluster.node(1).stop()
    await until(async () => (await onThird('cluster')).stdout.includes('2 of 3 nodes'), 'node 3 knows')
    const { stdout } = await onThird('doctor')
    expect(stdout).toMatch(/^WARN +nodes +Node 1 is down/m)
    expect(stdout).not.toMatch(/cannot be created|cannot start/)
    expect((await onThird('cluster')).stdout).toContain('Node 1 is down')
  })

  describe('with two killed', () => {
    const noMajority = /No majority: nodes 1 and 2 are unreachable since \d{4}-\S+Z; start one of them/
    beforeAll(async () => {
      await cluster.node(1).start()
      await cluster.waitForInSync()
      await Promise.all([cluster.node(1).kill(), cluster.node(2).kill()])
      await until(() => cluster.controllerId === undefined, 'there is no controller')
    })

    test.each(['quorum status', 'cluster', 'doctor'])('%s says that there is no majority', async (command) => {
      const { code, stdout, stderr } = await onThird(...command.split(' '))
      expect(stdout + stderr).toMatch(noMajority)
      expect(stdout + stderr).not.toMatch(/all their replicas in sync|another program|advertised\.listeners=/)
      expect(code).toBe(1)
    })
  })
})

test('a wrong advertised address is named with its broker', async () => {
  const [port, wrong] = await freePorts(2)
  const config = {
    listeners: `PLAINTEXT://localhost:${port}`,
    'advertised.listeners': `PLAINTEXT://localhost:${wrong}`,
  }
  await using _broker = await startBroker({ config })
  const { code, stderr } = await rookeryInProcess('groups', 'list', '-b', `localhost:${port}`)
  expect(stderr).toContain(`Broker 1 advertises localhost:${wrong}, where nothing is listening`)
  expect(code).toBe(1)
})

test('retries within retries end at the one timeout', async () => {
  await using broker = await startBroker()
  const real = createRealPlatform()
  let nowMs = 0
  const platform = { ...real, clock: { now: () => nowMs, monotonic: () => nowMs } }
  const client = await ClusterClient.connect({ bootstrapServers: broker.bootstrapServers, platform, timeoutMs: 60_000 })
  const attempt = async () => {
    nowMs += 30_000
    throw new RequestRefusedError('Partition', ErrorCode.LEADER_NOT_AVAILABLE)
  }
  await expect(client.retrying(() => client.retrying(attempt))).rejects.toThrow('LEADER_NOT_AVAILABLE')
  client.close()
  expect(nowMs).toBe(30_000 + 60_000)
})
