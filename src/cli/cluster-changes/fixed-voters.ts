import type { Cluster } from '../../client/engine/index.ts'
import { brokersWithFixedVoters } from '../../operations/rebalance/index.ts'
import { note } from '../terminal/output.ts'

/** Call after a change of the voters. It is made by then, so a broker that does not respond is no failure. */
export async function noteFixedVoters(cluster: Cluster): Promise<void> {
  const ids = await cluster.withTimeout(3000, (each) => brokersWithFixedVoters(each, [])).catch(() => [])
  if (ids.length === 0) return
  note(
    `rookery: controller.quorum.voters is out of date on ${ids.join(', ')}. Replace it with controller.quorum.bootstrap.servers before ` +
      'their next restart. Otherwise a node does not start if it runs 0.5 or earlier, or if its list or the quorum has only one voter',
  )
}
