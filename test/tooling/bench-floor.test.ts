import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { encodeBatch } from '../../bench/load/frames.ts'
import { Load } from '../../bench/load/load.ts'
import { createTopic } from '../../bench/rig/create-topic.ts'
import { MeteredCluster } from '../../bench/rig/metered-cluster.ts'
import { BatchView, checkBatch } from '../../src/foundation/protocol/index.ts'

test("the benchmark's floor stores the batches that it acknowledges, also after its ring has wrapped", {
  tags: 'long',
}, async () => {
  await using floor = await MeteredCluster.floor()
  const port = await createTopic(floor.port, 'a', 4, {})
  const shape = { recordBytes: 1000, batchBytes: 30_000 }
  const produce = { ...shape, acks: -1, connections: 2, inFlight: 3, partitionsPerRequest: 2, maxBytes: 100e6 }
  await new Load({ port, topic: 'a', partitions: 4, produce, warmUpMs: 0 }).run()
  const read = () => readFile(join(floor.nodes[0]!.logDirectory, 'a-3'))
  await vi.waitFor(async () => expect((await read()).length).toBeGreaterThan(22e6), 20_000)
  const content = await read()
  const { bytes, records } = encodeBatch(shape)
  for (let i = 0; i * bytes.length < 20e6; i++) {
    expect(checkBatch(content, i * bytes.length, content.length)).toBe('ok')
    expect(new BatchView(content, i * bytes.length).baseOffset).toBe(i * records)
  }
})
