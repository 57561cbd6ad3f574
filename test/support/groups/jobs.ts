/** Workers of a share group whose every step a test decides. */
import { onTestFinished } from 'vitest'
import { Cluster, fetchShareOffsets } from '../../../src/client/engine/index.ts'
import { ShareConsumer } from '../../../src/client/engine/share/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { until } from '../condition.ts'

interface Address {
  readonly bootstrapServers: string
}

/** A member of the group `workers` on the topic `jobs`. It finishes the jobs that `accepts` allows, and holds the others. */
export async function startWorker({ bootstrapServers }: Address, accepts: (value: string) => boolean = () => true) {
  const cluster = await Cluster.connect({ platform: createRealPlatform(), bootstrapServers, timeoutMs: 60_000 })
  const seen: string[] = []
  const held: (() => void)[] = []
  let isStopping = false
  const consumer = new ShareConsumer(cluster, {
    groupId: 'workers',
    topics: ['jobs'],
    capacity: 100,
    maxOutageMs: 60_000,
    onProblem: () => {},
    onDeliveries: (deliveries) => {
      for (const delivery of deliveries) {
        const value = String(delivery.record.value)
        seen.push(value)
        if (accepts(value)) delivery.settle('accept')
        else if (isStopping) delivery.settle('release')
        else held.push(() => delivery.settle('release'))
      }
    },
  })
  await consumer.join()
  const ended = consumer.run()
  const stop = async () => {
    isStopping = true
    consumer.stop()
    for (const release of held.splice(0)) release()
    await ended.finally(() => cluster.close())
  }
  onTestFinished(stop)
  const untilOpen = (count: number) =>
    until(
      async () => (await fetchShareOffsets(cluster, 'workers'))[0]?.lag === count,
      `${count} jobs are open`,
      60_000,
      20,
    )
  return { seen, stop, untilOpen }
}

/** Works off all open jobs, and returns their values. */
export async function workOff(broker: Address): Promise<string[]> {
  const worker = await startWorker(broker)
  await worker.untilOpen(0)
  await worker.stop()
  return worker.seen.sort()
}
