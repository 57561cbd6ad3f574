import { apis } from '../../src/foundation/protocol/index.ts'
import { connect } from '../../test/support/clients/requests.ts'

/**
 * Creates a topic over the protocol, so that any broker can be asked. Resolves, when all its replicas are in sync, with the ports of
 * the leaders by partition. `replicas` is their number, or the brokers of every partition with the leader first.
 */
export async function createTopic(
  port: number,
  name: string,
  partitions: number,
  configs: Readonly<Record<string, string>>,
  replicas: number | readonly number[] = 1,
): Promise<number[]> {
  const replicationFactor = typeof replicas === 'number' ? replicas : replicas.length
  const client = await connect(port)
  const topic = {
    name,
    ...(typeof replicas === 'number'
      ? { numPartitions: partitions, replicationFactor, assignments: [] }
      : {
          numPartitions: -1,
          replicationFactor: -1,
          assignments: Array.from({ length: partitions }, (_, partitionIndex) => ({
            partitionIndex,
            brokerIds: replicas,
          })),
        }),
    configs: Object.entries(configs).map(([key, value]) => ({ name: key, value })),
  }
  const { topics } = await client.request(apis.CreateTopics, 5, { topics: [topic], timeoutMs: 30_000 })
  const created = topics[0]
  if (created?.errorCode !== 0) {
    throw new Error(`Topic ${name} was not created: error ${created?.errorCode} ${created?.errorMessage ?? ''}`)
  }
  // A peer may answer before its leaders are known.
  for (;;) {
    const { topics: seen, brokers } = await client.request(apis.Metadata, 4, {
      topics: [{ name }],
      allowAutoTopicCreation: false,
    })
    const ports = new Map(brokers.map((broker) => [broker.nodeId, broker.port]))
    const led = (seen[0]?.partitions ?? [])
      .filter(({ errorCode, isrNodes }) => errorCode === 0 && isrNodes.length === replicationFactor)
      .sort((a, b) => a.partitionIndex - b.partitionIndex)
      .flatMap(({ leaderId }) => ports.get(leaderId) ?? [])
    if (led.length === partitions && (await leadersServe(name, led))) {
      client.close()
      return led
    }
    await new Promise((resolve) => setTimeout(resolve, 20))
  }
}

/** Kafka names a leader in its metadata before that leader has opened the log. */
async function leadersServe(name: string, leaderPorts: readonly number[]): Promise<boolean> {
  for (const port of new Set(leaderPorts)) {
    const partitions = leaderPorts.flatMap((each, partitionIndex) =>
      each === port ? [{ partitionIndex, timestamp: -1n }] : [],
    )
    const client = await connect(port)
    const { topics } = await client.request(apis.ListOffsets, 2, {
      replicaId: -1,
      isolationLevel: 0,
      topics: [{ name, partitions }],
    })
    client.close()
    if (topics[0]?.partitions.some(({ errorCode }) => errorCode !== 0) !== false) return false
  }
  return true
}
