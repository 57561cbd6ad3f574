/** `main.ts FAULT FOLDER`: one fault on a new cluster. It needs namespaces of its own, and prints a `FaultOutcome`. */
import { connectCluster } from '../../../src/client/engine/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { until } from '../../support/condition.ts'
import { type Fault, type FaultName, faults } from './faults.ts'
import { bootstrapServers, Machines, nodeIds } from './machines.ts'
import type { FaultOutcome } from './run.ts'
import { Service, topics } from './service.ts'

const [name, folder] = process.argv.slice(2)
const fault: Fault = faults[name as FaultName]
const machines = await Machines.create(folder!)
await machines.untilInSync()

const { controllerId } = await machines.view(1)
const [first, third] = nodeIds.filter((id) => id !== controllerId) as [number, number]
const [victim, peer] = fault.victim === 'is also the controller' ? [controllerId, first] : [first, controllerId]
const onlyFollows = fault.victim === 'only follows'
const assignments = [
  onlyFollows ? [peer, third, victim] : [victim, third, peer],
  [peer, victim, third],
  [third, victim, peer],
]
for (const topic of topics) await machines.createTopic(topic, assignments)

const admin = await connectCluster(createRealPlatform(), { bootstrapServers }, 'admin')
const coordinatorId = onlyFollows ? third : victim
const service = await Service.start(await coordinatedName('group'), await coordinatedName('transaction'))
admin.close()
// A peer that has just started is only observed, so its death would take the whole session timeout to notice.
const settledMs = performance.now() + 4000
while (performance.now() < settledMs) await service.progress()
await machines.untilInSync()

const beganMs = performance.now()
await fault.begin({ machines, victim, peer, third, progress: () => service.progress() })
if (!fault.mayStayInSync) await until(async () => !(await machines.view(peer)).isInSync, 'the fault has an effect')
await service.progress()
const gapsMs = {
  writes: service.longestGapMs('writes', beganMs),
  reads: service.longestGapMs('reads', beganMs),
  transactions: service.longestGapMs('transactions', beganMs),
}

await machines.repair()
await machines.untilInSync()
await service.progress()
const differences = await service.finish()
console.log(JSON.stringify({ gapsMs, errors: service.errors, differences } satisfies FaultOutcome))
// The nodes end with the first process of their namespace.
process.exit()

/** A group id or transactional id that `coordinatorId` coordinates. */
async function coordinatedName(kind: 'group' | 'transaction'): Promise<string> {
  for (let number = 0; number < 100; number++) {
    const id = `${kind}-${number}`
    if ((await admin.retrying(() => admin.coordinatorIdOf(id, kind))) === coordinatorId) return id
  }
  throw new Error(`Node ${coordinatorId} coordinates no ${kind}`)
}
