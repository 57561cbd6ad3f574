import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, boolean, float64, int8, int16, int32, int64, string, struct } from '../encoding/schema.ts'

export const DescribeClusterRequest = request({
  apiKey: 60,
  name: 'DescribeCluster',
  versions: '0-2',
  flexible: '0+',
  fields: {
    includeClusterAuthorizedOperations: boolean(),
    endpointType: int8({ versions: '1+', default: 1 }),
    includeFencedBrokers: boolean({ versions: '2+' }),
    /** Rookery's own. It asks for the response's `waitingPartitions`. */
    listsWaitingPartitions: boolean({ default: false, ignorable: true, tag: 10_000 }),
    /** Only Rookery has it. Asks for `load`. */
    describesLoad: boolean({ default: false, tag: 10_020 }),
    /** Only Rookery has it. A broker that cannot reach its own address asks another for `reach`. */
    reachesBrokerId: int32({ default: -1, tag: 10_030 }),
    /** Only Rookery has it. Asks for `release`. */
    describesRelease: boolean({ default: false, tag: 10_040 }),
  },
})
export type DescribeClusterRequest = MessageType<typeof DescribeClusterRequest>

export const DescribeClusterResponse = response({
  apiKey: 60,
  name: 'DescribeCluster',
  versions: '0-2',
  flexible: '0+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: true, default: null }),
    endpointType: int8({ versions: '1+', default: 1 }),
    clusterId: string(),
    controllerId: int32({ default: -1 }),
    brokers: array({
      brokerId: int32(),
      host: string(),
      port: int32(),
      rack: string({ nullable: true, default: null }),
      isFenced: boolean({ versions: '2+' }),
    }),
    clusterAuthorizedOperations: int32({ default: -2147483648 }),
    /** Only Rookery has it. The `BrokerCondition`s of the broker that responds. */
    conditions: array({ kind: string(), message: string(), isCritical: boolean() }, { tag: 10_000 }),
    /** Rookery's too. See `WaitingPartition` in `controller/`. */
    waitingPartitions: array(
      {
        topic: string(),
        partition: int32(),
        reason: string(),
        brokerIds: arrayOf(int32()),
        logs: array({ brokerId: int32(), state: string(), endOffset: int64() }),
      },
      { tag: 10_001 },
    ),
    /** Rookery's too: the last rescue of the quorum, if there was one. See `RescueNote` in `metadata/`. */
    rescues: array(
      {
        /** -1 if there was no rescue, but older metadata was restored. */
        timestamp: int64(),
        retentionResumesTimestamp: int64(),
        formerVoterIds: arrayOf(int32()),
        awaitedIds: arrayOf(int32()),
        epoch: int32(),
      },
      { tag: 10_010 },
    ),
    /** Rookery's too. See `BrokerLoad`. It has no loops unless the broker has sent it. */
    load: struct(
      {
        loops: array({ thread: int32(), busyShare: float64(), throttledShare: float64(), clientShare: float64() }),
        lateThreadCount: int32(),
        clients: array({
          user: string(),
          clientId: string(),
          clientIdCount: int32(),
          address: string(),
          software: string(),
          costliestApi: string(),
          connections: int32(),
          requestsPerSecond: float64(),
          bytesInPerSecond: float64(),
          bytesOutPerSecond: float64(),
          loopShare: float64(),
          workerShare: float64({ tag: 0 }),
        }),
        omittedClientCount: int32(),
      },
      { tag: 10_020 },
    ),
    /** Rookery's too. 1 if the broker of `reachesBrokerId` responded at its inter-broker address, and 0 if not. */
    reach: int8({ default: -1, tag: 10_030 }),
    /** Rookery's too: the version of the broker that responds, for a user who may describe the cluster. */
    release: string({ default: '', tag: 10_040 }),
  },
})
export type DescribeClusterResponse = MessageType<typeof DescribeClusterResponse>
