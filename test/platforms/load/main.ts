// Usage: main.ts BOOTSTRAP. The load of chart.test.ts, which runs it in a pod. It echoes each line of its input once
// every producer and the group have made progress. At the end of the input, it checks all acknowledged records.
import { createInterface } from 'node:readline'
import { ClusterWorkload } from '../../support/workloads/cluster-workload.ts'

const addresses = [process.argv[2]!]
const workload = await ClusterWorkload.start({ addresses, topic: 'orders', partitionCount: 4, groupId: 'billing' })
for await (const line of createInterface({ input: process.stdin })) {
  await workload.untilAllProgress()
  console.log(line)
}
await workload.stop()
await workload.verify()
console.log(`nothing acknowledged is lost: ${workload.progress().join(' ')}`)
process.exit(0)
