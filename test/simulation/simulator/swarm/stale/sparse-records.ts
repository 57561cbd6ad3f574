import type { Workload } from '../../cluster/workloads.ts'
import { createTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import { KeptRecords } from './kept-records.ts'
import { planOf, type Stage, writeOnce } from './stage.ts'

const topic = 'sparse'
const retentionMs = 400
/** The timestamps that each partition gets in turn. */
const stamps = [['none'], ['none'], ['none'], ['none', 'now'], ['old', 'now']] as const
const maxWrites = 30

/** Records come about as often as they expire, so retention keeps deleting the segment that takes the appends. */
export function sparseWorkload({ world, random, name }: Stage): Workload {
  const kept = new KeptRecords(world)

  async function write(kinds: (typeof stamps)[number], partition: number): Promise<void> {
    const client = new Client(world, name, 1000)
    for (let count = 0; count < maxWrites && !world.isDraining; count++) {
      const kind = kinds[count % kinds.length]!
      const [nowMs, untilMs] = [client.platform.clock.now(), world.simulation.nowMs + retentionMs - 1]
      const offset = await writeOnce(client, topic, partition, { none: -1, old: nowMs - 60_000, now: nowMs }[kind])
      // A segment expires by the time of its last write only if none of its records has a timestamp.
      if (offset !== undefined && (kind === 'now' || kinds.length === 1))
        kept.add({ topic, partition, offset, untilMs })
      await client.sleep((kind === 'old' ? 0 : retentionMs) + random.int(retentionMs))
    }
  }

  return {
    async create(admin) {
      await createTopic(admin, planOf(topic, stamps.length, { 'retention.ms': `${retentionMs}` }))
      return { clients: [{ name, run: async () => void (await Promise.all(stamps.map(write))) }] }
    },
    async verify() {
      kept.clear()
      return { sparseRecords: kept.count }
    },
  }
}
