import { readdir } from 'node:fs/promises'
import { expect } from 'vitest'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { readJournal } from '../../../src/storage/log/index.ts'
import { BrokerProcess } from '../processes/broker-process.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { testThreadCount } from '../vitest/test-threads.ts'

/** A real client's ways to write and read the topic `orders`. A record is `key:value`. */
export interface KeyedClient {
  /** Resolves when all records are acknowledged. */
  produce(address: string, records: readonly string[]): Promise<void>
  consumeInGroup(address: string, count: number): Promise<string[]>
}

/** Keyed records go through the journal of a node with default settings, and a group reads them all after `kill -9`. */
export async function expectKeyedRecordsSurviveKill(client: KeyedClient): Promise<void> {
  await using folder = await temporaryFolder()
  const options = { folder: folder.path, args: ['--topic', 'orders:50'] }
  const records = Array.from({ length: 5000 }, (_, i) => `customer-${i % 500}:order-${i}`)
  await using killed = await BrokerProcess.start(options)
  await client.produce(killed.bootstrapServers, records)
  await killed.kill()
  expect((await readdir(folder.path)).filter((name) => name.endsWith('.wal'))).toHaveLength(2 * testThreadCount)
  expect((await readJournal(createRealPlatform().files, folder.path)).partitions.length).toBeGreaterThan(0)

  await using restarted = await BrokerProcess.start(options)
  const consumed = await client.consumeInGroup(restarted.bootstrapServers, records.length)
  expect(consumed.toSorted()).toEqual(records.toSorted())
}
