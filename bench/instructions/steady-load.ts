/**
 * The program that `bench -- instructions` counts. Three simulated nodes and a Node service run in one process and in virtual
 * time, so every run does exactly the same work. Callers await one send after the other to twelve partitions, and a consumer
 * parses each message.
 *
 * usage: node steady-load.ts CHECKOUT CALLERS instructions|allocations
 */
import { execFileSync } from 'node:child_process'
import type { HeapProfiler } from 'node:inspector'
import { Session } from 'node:inspector/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promiseHooks } from 'node:v8'
import { countedMessages, warmUpMessagesOf } from './sizes.ts'

const [checkout = '', callers, mode] = process.argv.slice(2)
const load = (path: string) => import(pathToFileURL(join(checkout, path)).href)
const { connectOn }: typeof import('../../src/client/api/client.ts') = await load('src/client/api/client.ts')
const { Site }: typeof import('../../test/simulation/simulator/cluster/site.ts') = await load(
  'test/simulation/simulator/cluster/site.ts',
)
const { History }: typeof import('../../test/simulation/simulator/node/history.ts') = await load(
  'test/simulation/simulator/node/history.ts',
)
const { createSimulation }: typeof import('../../test/simulation/simulator/platform/index.ts') = await load(
  'test/simulation/simulator/platform/index.ts',
)

const patience = { maxVirtualMs: 600_000 }
const text = 'x'.repeat(160)
const simulation = createSimulation({ seed: 1, tracing: 'none' })
const site = new Site(simulation, new History([]), 's', 3)
for (const server of site.servers) server.start()
await simulation.runUntil(() => site.servers.every(({ isUp }) => isUp))
const kafka = await simulation.run(connectOn(simulation.host('app').platform, { bootstrapServers: site.address }))
await simulation.run(kafka.createTopic('orders', { partitions: 12 }))
let [sentCount, readCount] = [0, 0]
const read = (record: { json(): { sequence: number } }) => {
  if (record.json().sequence >= 0) readCount++
}
await simulation.run(kafka.consume({ group: 'readers', topics: 'orders', from: 'earliest' }, read))

await send(warmUpMessagesOf(Number(callers)))
globalThis.gc?.()
if (mode === 'instructions') await countInstructions()
else console.log(JSON.stringify(await countAllocations()))
process.exit(0)

async function send(count: number): Promise<void> {
  const endCount = sentCount + count
  const call = async () => {
    while (sentCount < endCount)
      await kafka.send('orders', { key: `k${sentCount % 1000}`, value: { sequence: sentCount++, text } })
  }
  await simulation.run(Promise.all(Array.from({ length: Number(callers) }, call)), patience)
  await simulation.runUntil(() => readCount === sentCount, patience)
}

/** Valgrind prints the total when the process ends. */
async function countInstructions(): Promise<void> {
  const instrument = (state: string) =>
    execFileSync('callgrind_control', ['-i', state, `${process.pid}`], { stdio: 'ignore' })
  instrument('on')
  await send(countedMessages)
  instrument('off')
}

/** The hook for promises allocates too, so each count has messages of its own. */
async function countAllocations(): Promise<{ bytes: number; promises: number }> {
  const session = new Session()
  session.connect()
  const collected = { includeObjectsCollectedByMajorGC: true, includeObjectsCollectedByMinorGC: true }
  await session.post('HeapProfiler.startSampling', { samplingInterval: 512, ...collected })
  await send(countedMessages)
  const { profile } = await session.post('HeapProfiler.stopSampling')
  let promises = 0
  promiseHooks.onInit(() => promises++)
  await send(countedMessages)
  return { bytes: bytesOfSources(profile.head, false), promises }
}

/** A built-in function has no file, and counts as its caller does. */
function bytesOfSources(node: HeapProfiler.SamplingHeapProfileNode, isCallerOurs: boolean): number {
  const { url } = node.callFrame
  const isOurs = url.startsWith('file:') ? url.startsWith(pathToFileURL(join(checkout, 'src/')).href) : isCallerOurs
  return node.children.reduce((sum, child) => sum + bytesOfSources(child, isOurs), isOurs ? node.selfSize : 0)
}
