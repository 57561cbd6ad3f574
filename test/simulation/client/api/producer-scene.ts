/** A simulated cluster, a client, and a hand between them that can change any request or response. */
import { onTestFinished } from 'vitest'
import { connectOn } from '../../../../src/client/api/client.ts'
import { BrokerConnection, connectCluster } from '../../../../src/client/engine/index.ts'
import type { ClientOptions } from '../../../../src/client.ts'
import { pause } from '../../../../src/foundation/platform/index.ts'
import {
  type Api,
  type ApiMessage,
  apis,
  BatchView,
  type MessageType,
  type ProduceRequest,
} from '../../../../src/foundation/protocol/index.ts'
import { storedRecords } from '../../../support/clients/stored-records.ts'
import { HandRunCluster } from '../../simulator/cluster/hand-run-cluster.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'

export const topic = 'orders'

/** `topic` has one partition for each node. */
export async function startScene(nodeCount: 1 | 3, options: Partial<ClientOptions> = {}) {
  const brokerIds = [1, 2, 3].slice(0, nodeCount)
  const settings = ['transaction.state.log.num.partitions=1', 'offsets.topic.num.partitions=1']
  const nodes = await HandRunCluster.start({ brokerIds, settings })
  const { simulation } = nodes
  const { platform } = simulation.host('client')
  const bootstrapServers = brokerIds.map((id) => `n${id}:9092`)
  const run = <T>(work: Promise<T>) => simulation.run(work, { maxVirtualMs: 200_000 })
  const connect = () => run(connectOn(platform, { bootstrapServers, ...options }))
  const kafka = await connect()
  await run(kafka.createTopic(topic, { partitions: nodeCount, replicationFactor: nodeCount }))
  await simulation.runFor(500)
  const inspect = () => run(connectCluster(simulation.host('inspector').platform, { bootstrapServers }, 'inspector'))
  return {
    nodes,
    simulation,
    kafka,
    connect,
    inspect,
    run,
    sleep: (delayMs: number) => pause(platform.timers, delayMs),
    leaderOf: (partition: number) =>
      nodes.parts.coordination.image.topics.byName(topic)!.partitions[partition]!.leader as number,
    /** The committed values, parsed as JSON. */
    values: async () => (await run(storedRecords(await inspect(), topic))).map(({ value }) => JSON.parse(`${value}`)),
    /** The machine vanishes: it sends nothing more, not even a reset. */
    silence(nodeId: number) {
      for (const other of ['client', 'inspector', ...brokerIds.map((id) => `n${id}`)]) {
        simulation.network.cut(`n${nodeId}`, other)
        simulation.network.cut(other, `n${nodeId}`)
      }
    },
  }
}

/** Until the test ends, `hand` answers the client's calls of one API. `pass` sends the request to the broker. */
export function intercept<Request extends ApiMessage, Response extends ApiMessage>(
  api: Api<Request, Response>,
  hand: (
    request: MessageType<Request>,
    pass: () => Promise<MessageType<Response>>,
    connection: BrokerConnection,
  ) => Promise<unknown>,
): void {
  const undo = replacing(BrokerConnection, 'call', (call, args, connection) =>
    (args[0] as unknown) === api ? hand(args[1] as never, () => call(...args) as never, connection) : call(...args),
  )
  undos.unshift(undo)
  onTestFinished(() => {
    for (const each of undos.splice(0)) each()
  })
}

/** The newest first. */
const undos: (() => void)[] = []

/** The response of a broker that refuses every partition of the request. */
export function refusal({ topicData }: ProduceRequest, errorCode: number) {
  const responses = topicData.map(({ name, partitionData }) => ({
    name,
    partitionResponses: partitionData.map(({ index }) => ({ index, errorCode, recordErrors: [] })),
  }))
  return { responses, throttleTimeMs: 0 }
}

export function firstBatchOf({ topicData }: ProduceRequest): BatchView {
  return new BatchView(topicData[0]!.partitionData[0]!.records!)
}

/** Lets the client see no features, so that it follows transaction version 1. */
export function useTransactionVersion1(): void {
  intercept(apis.ApiVersions, async (_, pass) => ({ ...(await pass()), finalizedFeatures: [] }))
}
