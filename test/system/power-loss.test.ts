import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import type { KafkaClient } from '../../src/foundation/network/index.ts'
import { apis } from '../../src/foundation/protocol/index.ts'
import { connect, readPartition } from '../support/clients/kafka-connection.ts'
import { produceBatch } from '../support/clients/producing.ts'
import { until } from '../support/condition.ts'
import { losePower, VolatileDisk } from '../support/faults/volatile-disk.ts'
import { runRunbook } from '../support/manual/runbook.ts'
import { BrokerProcess } from '../support/processes/broker-process.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'
import { skipOrFail } from '../support/processes/peers.ts'
import { scaled } from '../support/scale.ts'

const rounds = scaled(1, 'ROOKERY_POWER_ROUNDS')
const partitions = [0, 1, 2, 3]

/** The values that were acknowledged, by partition and offset. */
class Ledger {
  readonly #values = partitions.map(() => new Map<number, string>())
  #count = 0

  get count(): number {
    return this.#values.reduce((sum, { size }) => sum + size, 0)
  }

  async write(client: KafkaClient, partition: number, sizeBytes: number, text = 'value'): Promise<void> {
    const value = `${text}-${this.#count++}.`.repeat(sizeBytes).slice(0, sizeBytes)
    const records = [{ timestamp: Date.now(), key: null, value: Buffer.from(value) }]
    this.#values[partition]!.set(await produceBatch(client, 'orders', partition, { records }), value)
  }

  /** Offsets of acknowledged records that the partition lacks. */
  async missingIn(client: KafkaClient, partition: number): Promise<number[]> {
    const records = (await readPartition(client, 'orders', partition)).flatMap((batch) => batch.records)
    const found = new Map(records.map(({ offset, value }) => [offset, value?.toString()]))
    return [...this.#values[partition]!].filter(([offset, value]) => found.get(offset) !== value).map(([at]) => at)
  }
}

async function createOrders(client: KafkaClient, brokerIds: number[]): Promise<void> {
  const assignments = partitions.map((partitionIndex) => ({ partitionIndex, brokerIds }))
  const topics = [{ name: 'orders', numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
  await client.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 })
}

const title = 'under a real file system'
const obstacle = await VolatileDisk.make().then(
  async (disk) => void (await disk[Symbol.asyncDispose]()),
  (error: Error) => error.message,
)

if (obstacle !== undefined) skipOrFail(title, obstacle)
else {
  describe(title, { timeout: 180_000 * rounds }, () => {
    test('a single node keeps what it acknowledged through a failed sync, a restart and power losses', async () => {
      await using disk = await VolatileDisk.make()
      await using nodes = new AsyncDisposableStack()
      const folder = `${disk.path}/data`
      const start = async () => {
        const node = nodes.use(await BrokerProcess.start({ folder }))
        return { node, client: await connect(node.bootstrapServers) }
      }
      const ledger = new Ledger()
      let { node, client } = await start()
      await createOrders(client, [1])
      await expect.poll(() => ledger.write(client, 0, 100_000).then(() => true), { timeout: 30_000 }).toBe(true)

      await disk.tell('fail doomed')
      await expect(ledger.write(client, 0, 100_000, 'doomed')).rejects.toThrow()
      await disk.tell('ok')
      await node.kill()
      client.close()
      ;({ node, client } = await start())

      for (let round = 0; round < rounds; round++) {
        const enough = ledger.count + 200
        // Large batches sync their segment, and small ones go through the journal.
        const load = partitions.map(async (partition) => {
          for (;;) await ledger.write(client, partition, partition === 0 ? 100_000 : 100)
        })
        const stopped = Promise.allSettled(load)
        const hasJournal = () => readdirSync(folder).some((name) => name.endsWith('.wal'))
        await until(() => ledger.count >= enough && hasJournal(), 'records are acknowledged')
        await losePower([disk], () => node.kill(), [50, 0, 90][round % 3]!)
        await stopped
        client.close()
        ;({ node, client } = await start())
        for (const partition of partitions) expect(await ledger.missingIn(client, partition)).toEqual([])
      }
      client.close()
    })

    test('two of three nodes serve after a power loss of all, and the third repairs a flipped bit', async () => {
      await using disks = new AsyncDisposableStack()
      const all: VolatileDisk[] = []
      for (let i = 0; i < 3; i++) all.push(disks.use(await VolatileDisk.make()))
      await using cluster = await ClusterProcesses.prepare({ config: { 'min.insync.replicas': 2 } })
      const folderOf = (id: number) => `${all[id - 1]!.path}/data`
      const start = (ids: readonly number[]) =>
        Promise.all(ids.map((id) => cluster.launch(id, { 'log.dirs': folderOf(id) }).whenServing()))
      const onLeader = async <T>(partition: number, use: (client: KafkaClient) => Promise<T>) =>
        await cluster.with((await cluster.partitions(2, 'orders'))[partition]!.leader, use)
      const patient = { timeout: 60_000, interval: 100 }
      const ledger = new Ledger()
      const write = (partition: number) =>
        expect.poll(() => onLeader(partition, (c) => ledger.write(c, partition, 70_000)), patient).toBeUndefined()
      await start(cluster.ids)
      await cluster.with(1, (client) => createOrders(client, [1, 2, 3]))

      for (let round = 0; round < rounds; round++) {
        for (let i = 0; i < 3; i++) for (const partition of partitions) await write(partition)
        await cluster.untilInSync(['orders'])
        await losePower(all, () => Promise.all(cluster.ids.map((id) => cluster.node(id).kill())), 0)
        flipBit(`${folderOf(1)}/orders-0/${'0'.repeat(20)}.log`, 100_000)
        await start([2, 3])
        for (const partition of partitions) await write(partition)
        await start([1])
        expect(await runRunbook('power', cluster.bootstrapServers)).not.toContain('damaged')
        for (const partition of partitions) {
          await expect.poll(() => onLeader(partition, (c) => ledger.missingIn(c, partition)), patient).toEqual([])
        }
        const segmentOf = (id: number) => readFileSync(`${folderOf(id)}/orders-0/${'0'.repeat(20)}.log`)
        await until(() => segmentOf(1).equals(segmentOf(2)), 'the damaged replica is a copy again')
      }
    })
  })
}

function flipBit(path: string, position: number): void {
  const bytes = readFileSync(path)
  bytes[position]! ^= 4
  writeFileSync(path, bytes, { flush: true })
}
