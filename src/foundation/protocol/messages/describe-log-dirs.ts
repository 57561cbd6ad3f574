import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, boolean, int16, int32, int64, string, struct } from '../encoding/schema.ts'

export const DescribeLogDirsRequest = request({
  apiKey: 35,
  name: 'DescribeLogDirs',
  versions: '1-5',
  flexible: '2+',
  fields: {
    topics: array(
      {
        topic: string(),
        partitions: arrayOf(int32()),
      },
      { nullable: true },
    ),
    /** Rookery's own. It asks for the `error` and `unknownTopicIds` of the response's `store`. */
    listsStore: boolean({ versions: '2+', default: false, ignorable: true, tag: 10_000 }),
    /** Rookery's own. It asks for the `strayLogCount` of each directory. */
    countsStrayLogs: boolean({ versions: '2+', default: false, ignorable: true, tag: 10_001 }),
  },
})
export type DescribeLogDirsRequest = MessageType<typeof DescribeLogDirsRequest>

export const DescribeLogDirsResponse = response({
  apiKey: 35,
  name: 'DescribeLogDirs',
  versions: '1-5',
  flexible: '2+',
  fields: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16({ versions: '3+', ignorable: true }),
    results: array({
      errorCode: int16(),
      logDir: string(),
      topics: array({
        name: string(),
        partitions: array({
          partitionIndex: int32(),
          partitionSize: int64(),
          offsetLag: int64(),
          isFutureKey: boolean(),
        }),
      }),
      totalBytes: int64({ versions: '4+', default: -1, ignorable: true }),
      usableBytes: int64({ versions: '4+', default: -1, ignorable: true }),
      isCordoned: boolean({ versions: '5+', default: false, ignorable: true }),
      /** This field and the next two are Rookery's. Other clients skip them. */
      isFull: boolean({ versions: '2+', default: false, ignorable: true, tag: 10_000 }),
      damaged: array(
        { name: string(), message: string(), isOffline: boolean() },
        { versions: '2+', ignorable: true, tag: 10_001 },
      ),
      /** The logs that are set aside there; -1 if that was not asked, or the directory is offline. */
      strayLogCount: int32({ versions: '2+', default: -1, ignorable: true, tag: 10_002 }),
    }),
    /** This field and the next are Rookery's too. Both are empty on a broker without tiered storage. */
    tieredReplicas: array(
      {
        topic: string(),
        partition: int32(),
        isLeader: boolean(),
        remoteSize: int64(),
        copyLagBytes: int64(),
        newReplicaSize: int64(),
        overdueMs: int64(),
        error: string(),
        deleteOverdueMs: int64({ default: 0, tag: 0 }),
        holeStartOffset: int64({ default: -1, tag: 1 }),
        holeEndOffset: int64({ default: -1, tag: 2 }),
      },
      { versions: '2+', ignorable: true, tag: 10_000 },
    ),
    store: struct(
      {
        url: string({ default: '' }),
        error: string({ default: '' }),
        unknownTopicIds: arrayOf(string()),
        wrongStore: string({ default: '', tag: 0 }),
        keepsDeleted: boolean({ default: false, tag: 1 }),
      },
      { versions: '2+', ignorable: true, tag: 10_001 },
    ),
  },
})
export type DescribeLogDirsResponse = MessageType<typeof DescribeLogDirsResponse>
