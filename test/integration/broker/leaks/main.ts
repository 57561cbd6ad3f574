// usage: main.ts DIRECTORY WORKLOAD [PLANTED_LEAK]
// Runs a broker and a client, repeats a workload in rounds, and writes the heap's holders after each round to DIRECTORY/N.json.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import { ReplicaManager } from '../../../../src/broker/replication/index.ts'
import { connect } from '../../../../src/client.ts'
import { KafkaClient } from '../../../../src/foundation/network/index.ts'
import { startBroker } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { bytesByHolder } from './holders.ts'

const [directory, workload, planted] = process.argv.slice(2)
const plantedLeak: unknown[] = []

/** Keeps a small object for each call. */
function plant<Name extends string>(prototype: Record<Name, (...input: never[]) => unknown>, name: Name) {
  const original = prototype[name]
  prototype[name] = function (...input) {
    plantedLeak.push({ name, count: input.length })
    return original.apply(this, input)
  }
}
if (planted === 'broker') plant(ReplicaManager.prototype, 'appendAll')
if (planted === 'client') plant(KafkaClient.prototype, 'request')

const { bootstrapServers } = await startBroker({
  storage: join(directory!, 'data'),
  topics: ['in', 'out'],
  config: { 'log.segment.delete.delay.ms': 0 },
})
const kafka = await connect({ bootstrapServers })
let openCount = 0
const finish = () => void openCount--

/** Each gives the number of steps in a round, and the step. A step leaves no state behind. */
const workloads: Record<string, () => Promise<[number, (index: number) => Promise<unknown>]>> = {
  async records() {
    await kafka.consume({ topics: 'in', group: 'plain', from: 'earliest' }, finish)
    await kafka.consume({ topics: 'in', group: 'once', from: 'earliest', exactlyOnce: true }, (record, { send }) => {
      void send('out', { value: record.value })
      finish()
    })
    return [
      600,
      async (index) => {
        openCount += 2
        await kafka.send('in', { key: `k${index}`, value: { index } })
        await kafka.transaction(({ send }) => send('out', { value: { index } }))
      },
    ]
  },
  async jobs() {
    const jobs = { bootstrapServers, topic: 'in' }
    const queue = await openQueue(jobs)
    await work({ ...jobs, group: 'workers', from: 'earliest', concurrency: 8 }, finish)
    await queue.add({}, { delay: '7d' })
    return [
      600,
      async (index) => {
        openCount++
        await queue.add({}, index % 10 === 0 ? { delay: 1 } : {})
        await queue.cancel((await queue.add({}, { delay: '7d' })).id)
      },
    ]
  },
  connections: async () => [
    300,
    async () => {
      await using other = await connect({ bootstrapServers })
      for await (const _ of other.read('in', { until: 'end' }));
    },
  ],
}

const [stepCount, step] = await workloads[workload!]!()
for (let round = 0; round < 4; round++) {
  for (let index = 0; index < stepCount; index++) await step(round * stepCount + index)
  while (openCount > 0) await setTimeout(20)
  writeFileSync(join(directory!, `${round}.json`), JSON.stringify(await bytesByHolder()))
}
process.exit(0)
