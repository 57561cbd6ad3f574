import { describe, expect, onTestFinished, test } from 'vitest'
import { FencedWriter } from '../../src/control-plane/zookeeper/fenced-writer.ts'
import { replacing } from './cluster/replacing.ts'
import { runCluster } from './cluster/run.ts'
import { hasThreads } from './node/threads.ts'

const seedCount = Number(process.env.ROOKERY_ZOOKEEPER_SEEDS ?? 5)

describe('a simulated cluster with ZooKeeper', () => {
  // Replay: npm run simulate -- --zookeeper --seeds 1 --from SEED, with --threads for an even seed
  test.each(Array.from({ length: seedCount }, (_, i) => i + 1))('loses nothing under faults, seed %i', async (seed) => {
    const { acked } = await runCluster({ seed, zookeeper: true, threads: hasThreads(seed) })
    expect(acked).toBeGreaterThan(0)
  })

  test('keeps transactions whole under faults', async () => {
    const { transactionsCommitted } = await runCluster({ seed: 2, zookeeper: true, transactions: true })
    expect(transactionsCommitted).toBeGreaterThan(0)
  })

  test('fails when writes are not fenced', { timeout: 3_600_000 }, async () => {
    onTestFinished(
      replacing(FencedWriter, 'fence', { get: () => ({ type: 'check', path: '/controller_epoch', version: -1 }) }),
    )
    const search = async () => {
      for (let seed = 1; seed <= 120; seed++) await runCluster({ seed, zookeeper: true, faults: [] })
    }
    await expect(search()).rejects.toThrow('A replaced controller wrote')
  })
})
