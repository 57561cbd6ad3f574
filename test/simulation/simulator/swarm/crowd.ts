import { apis, buildBatch, ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { requestCosts } from '../cluster/request-costs.ts'
import type { Workload } from '../cluster/workloads.ts'
import type { ClusterWorld } from '../cluster/world.ts'
import { createTopic } from '../node/admin.ts'
import { Client } from '../node/client.ts'
import { named } from '../node/run-clients.ts'
import { Prng } from '../platform/prng.ts'

const topic = 'crowded'
/** The start of every member's client id, and its position in a frame. */
const [prefix, clientIdPosition] = ['careless', 10]

/**
 * Many clients send bursts of costly requests to one leader, and fill its event loop. So the requests of the other
 * workloads go through the scheduler's queues, and must end as they do without a crowd.
 */
export function crowdWorkload(world: ClusterWorld, undos: (() => void)[]): Workload {
  const random = new Prng(world.simulation.seed, 'crowd')
  const [size, costMs, hasOneId] = [random.pick([4, 12]), random.pick([5, 15]), random.chance(0.5)]
  const hosts = world.servers.map(({ host }) => host)
  const isOfCrowd = (frame: Buffer) =>
    frame.toString('latin1', clientIdPosition, clientIdPosition + prefix.length) === prefix
  undos.push(
    requestCosts(
      () => hosts,
      (frame) => (isOfCrowd(frame) ? costMs : 0),
    ),
  )
  world.story.push(`a crowd of ${size}, whose requests cost ${costMs} ms`)
  let crowdAppends = 0

  async function burst(client: Client): Promise<void> {
    const subject = { topic, partition: 0 }
    const records = buildBatch({ records: [{ timestamp: client.platform.clock.now(), value: null }] })
    const request = { acks: -1, timeoutMs: 1000, topicData: [{ name: topic, partitionData: [{ index: 0, records }] }] }
    for (const response of await Promise.all([1, 2].map(() => client.request(apis.Produce, 9, request, subject)))) {
      if (response?.responses[0]?.partitionResponses[0]?.errorCode === ErrorCode.NONE) crowdAppends++
      else client.onRefused(subject)
    }
    await client.request(apis.Metadata, 9, { topics: null }, subject)
  }

  async function run(host: string): Promise<void> {
    const members = Array.from(
      { length: size },
      (_, i) => new Client(world, hasOneId ? prefix : `${prefix}-${i}`, 1000, host),
    )
    for (; !world.isDraining; await members[0]!.think(500)) await Promise.all(members.map(burst))
  }

  return {
    async create(admin) {
      const plan = { name: topic, partitionCount: 1, isDurable: true, hasRetention: false, isCompacted: false }
      await createTopic(admin, { ...plan, configs: {} })
      return { clients: [named('crowd', (host) => ({ run: () => run(host) }))] }
    },
    verify: async () => ({ crowdAppends }),
  }
}
