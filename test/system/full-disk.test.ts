import { statSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { KafkaClient } from '../../src/foundation/network/index.ts'
import { apis, ErrorCode } from '../../src/foundation/protocol/index.ts'
import { connect, readPartition } from '../support/clients/kafka-connection.ts'
import { ProduceError, produceBatch } from '../support/clients/producing.ts'
import { until } from '../support/condition.ts'
import { describeWithSmallDisk, SmallDisk } from '../support/faults/small-disk.ts'
import { watchHeldUp } from '../support/held-up.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { runRunbook } from '../support/manual/runbook.ts'
import { BrokerProcess } from '../support/processes/broker-process.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'

const waitsForRoom = 'disk of the metadata log is full, waiting for free space'

await describeWithSmallDisk('a node whose disk is full', () => {
  test('answers what it can, and serves again by itself when there is room', async () => {
    await using disk = await SmallDisk.make(4)
    await using node = await BrokerProcess.start({ folder: `${disk.path}/data` })
    const client = await connect(node.bootstrapServers)
    await createTopic(client, 'orders')
    const acknowledged = await produceUntilFull(client)
    await disk.fill()
    // The metadata log, too: the last block of its files may yet take some.
    const created = await createTopicsUntilFull(client, node)

    expect(await readPartition(client, 'orders', 0)).toHaveLength(acknowledged)
    const { topics } = await client.request(apis.Metadata, 12, { topics: null })
    expect(topics.map(({ errorCode, partitions }) => [errorCode, partitions[0]?.leaderId])).toContainEqual([0, 1])
    expect(await produce(client)).toBe(ErrorCode.KAFKA_STORAGE_ERROR)

    disk.resize(64)
    await until(async () => (await produce(client)) === ErrorCode.NONE, 'records are taken again')
    expect(await createTopic(client, 'later')).toBe(ErrorCode.NONE)
    expect((await readPartition(client, 'orders', 0)).length).toBeGreaterThan(acknowledged)
    expect(node.logLines().map(({ msg }) => msg)).not.toContain('stopping the node after a fatal error')
    client.close()
    await node.kill()

    // One whose creation was not answered was made all the same, as it may be after any request that timed out.
    await using again = await BrokerProcess.start({ folder: `${disk.path}/data` })
    const after = await connect(again.bootstrapServers)
    const names = (await after.request(apis.Metadata, 12, { topics: null })).topics.map(({ name }) => name)
    expect(names).toEqual(expect.arrayContaining(['orders', 'later', ...created]))
    expect(names.length).toBeGreaterThan(2 + created.length)
    expect((await readPartition(after, 'orders', 0)).length).toBeGreaterThan(acknowledged)
    after.close()
  })

  test.each(['a deleted topic', 'retention'])(
    'the broker gets space from %s, and serves again',
    { tags: 'long' },
    async (source) => {
      await using disk = await SmallDisk.make(64)
      await using node = await BrokerProcess.start({ folder: `${disk.path}/data` })
      const client = await connect(node.bootstrapServers)
      await createTopic(client, 'orders')
      await until(
        () => statSync(`${disk.path}/data/.rookery-reserve`, { throwIfNoEntry: false })?.size === 10 << 20,
        'there is a reserve',
      )
      if (source === 'retention') await produceUntilFull(client)
      else {
        for (let i = 0; i < 400; i++) await produce(client)
        // The metadata log may be the first to notice.
        await disk.fill()
      }
      const free = async () => {
        if (source === 'retention') {
          const configs = [{ name: 'retention.ms', configOperation: 0, value: '1' }]
          const resources = [{ resourceType: 2, resourceName: 'orders', configs }]
          return (await client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })).responses
        }
        return (await client.request(apis.DeleteTopics, 5, { topicNames: ['orders'], timeoutMs: 5000 })).responses
      }
      const done: number[] = [ErrorCode.NONE, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
      await until(async () => done.includes((await free())[0]!.errorCode), 'the change is made', 60_000)
      const exists: unknown[] = [ErrorCode.NONE, ErrorCode.TOPIC_ALREADY_EXISTS]
      await until(async () => exists.includes(await createTopic(client, 'orders')), 'the topic exists')
      await until(async () => (await produce(client)) === ErrorCode.NONE, 'records are taken again', 60_000)
      client.close()
    },
  )

  test('the runbook for a full disk brings a broker of a cluster back', async () => {
    await using disk = await SmallDisk.make(64)
    await using cluster = await ClusterProcesses.prepare({
      nodeCount: 3,
      controllerCount: 1,
      config: { 'log.retention.check.interval.ms': 1000, 'log.initial.task.delay.ms': 1000 },
    })
    const onSmallDisk = { 'log.dirs': `${disk.path}/data`, 'metadata.log.dir': `${cluster.folder}/metadata-3` }
    await Promise.all(cluster.ids.map((id) => cluster.launch(id, id === 3 ? onSmallDisk : {}).whenServing()))
    const client = await cluster.connect(2)
    const assignments = [{ partitionIndex: 0, brokerIds: [2, 3] }]
    const topics = [{ name: 'orders', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
    await client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 })
    await cluster.untilInSync(['orders'])
    await until(
      () => statSync(`${disk.path}/data/.rookery-reserve`, { throwIfNoEntry: false })?.size === 10 << 20,
      'there is a reserve',
    )
    // The runbook keeps one hour. Records that are older than that when they are written would stay for another hour.
    const record = () => ({ timestamp: Date.now() - 3_595_000, key: null, value: Buffer.alloc(500_000, 'x') })
    const write = () => produceBatch(client, 'orders', 0, { records: [record()] })
    for (let i = 0; i < 40; i++) await write()
    await disk.fill()
    await write()
    const patient = { timeout: 60_000, interval: 200 }
    const servers = cluster.address(2)
    await expect
      .poll(() => runRunbook('disk-find', servers), patient)
      .toMatch(/^ +3 .* disk full [\s\S]*^orders .* MiB$/m)
    for (const command of ['doctor', 'cluster']) {
      expect((await rookeryInProcess(command, '-b', servers)).stdout).toContain('Node 3 is fenced: disk full')
    }
    await runRunbook('disk-free', servers)
    await runRunbook('disk-after', servers)
    await cluster.untilInSync(['orders'])
    client.close()
  })

  test.each(['SIGTERM', 'SIGKILL'] as const)(
    'can be ended by %s, says why it does not start, and has all when there is room',
    { tags: 'long' },
    async (signal) => {
      await using disk = await SmallDisk.make(4)
      const folder = `${disk.path}/data`
      let acknowledged = 0
      {
        await using node = await BrokerProcess.start({ folder })
        const client = await connect(node.bootstrapServers)
        await createTopic(client, 'orders')
        acknowledged = await produceUntilFull(client)
        await disk.fill()
        await createTopicsUntilFull(client, node)
        const heldUp = watchHeldUp()
        const endedMs = performance.now()
        if (signal === 'SIGTERM') expect((await node.stop()).exitCode).toBe(0)
        else await node.kill()
        // Before a container would be killed.
        expect(performance.now() - endedMs).toBeLessThan(8000 + heldUp().byMachineMs)
        client.close()
      }
      await using refused = new BrokerProcess({ folder })
      const { exitCode, stderr } = await refused.program.ended()
      expect(exitCode).toBe(1)
      expect(stderr).toMatch(/disk( of the metadata log)? is full|Disk full/i)
      expect(stderr).not.toMatch(/^ {4}at /m)

      disk.resize(64)
      await using node = await BrokerProcess.start({ folder })
      const client = await connect(node.bootstrapServers)
      expect((await readPartition(client, 'orders', 0)).length).toBeGreaterThanOrEqual(acknowledged)
      expect(await produce(client)).toBe(ErrorCode.NONE)
      client.close()
    },
  )
})

/** The error code. */
async function createTopic(client: KafkaClient, name: string, timeoutMs = 10_000): Promise<number | undefined> {
  const { topics } = await client.request(apis.CreateTopics, 7, {
    topics: [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
    timeoutMs,
  })
  return topics[0]?.errorCode
}

/** Until the metadata log waits for room; the names of the topics whose creation was answered. */
async function createTopicsUntilFull(client: KafkaClient, { program }: BrokerProcess): Promise<string[]> {
  const created: string[] = []
  for (let i = 0; !program.stdout.includes(waitsForRoom); i++) {
    // No answer in time may also be that of a machine which stood still.
    if ((await createTopic(client, `topic${i}`, 300)) === ErrorCode.NONE) created.push(`topic${i}`)
  }
  return created
}

/** The error code. */
async function produce(client: KafkaClient): Promise<number> {
  try {
    const value = Buffer.alloc(50_000, 'x')
    await produceBatch(client, 'orders', 0, { records: [{ timestamp: Date.now(), key: null, value, headers: [] }] })
    return ErrorCode.NONE
  } catch (error) {
    if (error instanceof ProduceError) return error.errorCode
    throw error
  }
}

/** How many batches were acknowledged. */
async function produceUntilFull(client: KafkaClient): Promise<number> {
  for (let acknowledged = 0; ; acknowledged++) {
    const errorCode = await produce(client)
    if (errorCode === ErrorCode.NONE) continue
    expect(errorCode).toBe(ErrorCode.KAFKA_STORAGE_ERROR)
    return acknowledged
  }
}
