import { topicPartitionsOf, type Workload } from '../../cluster/workloads.ts'
import { createTopic } from '../../node/admin.ts'
import { Client } from '../../node/client.ts'
import type { SimulatedTopic } from '../../node/history.ts'
import { Producer } from '../../node/producer.ts'
import { readAll } from '../../node/reading.ts'
import { numbered } from '../../node/run-clients.ts'
import type { ProducerPlan } from '../../node/scenario.ts'
import { planOf, type Stage } from './stage.ts'

/** Older than a producer's expiration, and younger than the retention. */
const ageMs = 2 * 86_400_000

/** Short-lived idempotent producers that pipeline from their first batch, with old timestamps or none. */
export function hastyWorkload({ world, random }: Stage): Workload {
  let topic: SimulatedTopic
  const drawPlan = (): ProducerPlan => ({
    isIdempotent: true,
    acks: -1,
    codec: random.pick(['none', 'lz4'] as const),
    window: random.between(2, 4),
    thinkMs: 100,
    maxRecords: 2,
    maxRecordBytes: 50,
    patienceMs: random.pick([300, 4000]),
    mischief: 0,
    pipelinesFirstBatch: true,
    restartShare: 0.5,
    timestampAt: random.pick([(nowMs: number) => nowMs - ageMs, () => -1]),
  })
  return {
    async create(admin) {
      topic = await createTopic(admin, planOf('hasty', 1))
      return {
        clients: numbered('hasty', 2, (name) => new Producer(world, name, drawPlan(), [topic])),
        topicPartitions: topicPartitionsOf(topic),
      }
    },
    verify: async () => void (await readAll(new Client(world, 'hasty0'), topic, 0, world.watch.hasDamage)),
  }
}
