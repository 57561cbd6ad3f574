import type { Workload } from '../../cluster/workloads.ts'
import { createTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import { KeptRecords } from './kept-records.ts'
import { planOf, type Stage, writeOnce } from './stage.ts'

const topic = 'imported'
const retentionMs = 5000
const dayMs = 86_400_000
const maxWrites = 20

/** An import of last month's events. They must stay for the topic's retention from their write, on each replica that may lead. */
export function oldRecordsWorkload(stage: Stage): Workload {
  const { world, random, name } = stage
  const kept = new KeptRecords(world)

  /** One partition gets the same timestamp each time. The other's advance, and so roll its segments. */
  async function write(partition: number): Promise<void> {
    const client = new Client(world, name, 1000)
    const firstMs = client.platform.clock.now() - 30 * dayMs
    for (let count = 0; count < maxWrites && !world.isDraining; count++) {
      const untilMs = world.simulation.nowMs + retentionMs - 1
      const offset = await writeOnce(client, topic, partition, firstMs + partition * count * 1000)
      if (offset !== undefined) kept.add({ topic, partition, offset, untilMs })
      await stage.rest(random.pick([200, 1000, retentionMs]))
    }
  }

  return {
    async create(admin) {
      await createTopic(admin, planOf(topic, 2, { 'retention.ms': `${retentionMs}`, 'segment.ms': '1500' }))
      return { clients: [{ name, run: async () => void (await Promise.all([0, 1].map(write))) }] }
    },
    async verify() {
      kept.clear()
      return { oldRecords: kept.count }
    },
  }
}
