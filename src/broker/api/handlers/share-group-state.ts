import type { Uuid } from '../../../foundation/base/index.ts'
import type { Api, ErrorCode } from '../../../foundation/protocol/index.ts'
import { type StateCall, stateApis } from '../../coordinators/share/index.ts'
import { defineApi, type ServedApi } from '../api.ts'
import { errorFieldsOf } from '../errors.ts'
import { resultFieldsOf, shareFeatureProblem } from '../groups/share-requests.ts'
import { groupsInTurns, writeInTurns } from '../limits/in-turns.ts'

/**
 * The share coordinator's APIs, which only brokers send: InitializeShareGroupState, ReadShareGroupState and
 * DeleteShareGroupState, 0; WriteShareGroupState and ReadShareGroupStateSummary, 0 to 1.
 *
 *   1  the count of finished records, for the lag (KIP-1226)
 *
 * A response is in the order of its request. Differs from Kafka: a write needs the stored state epoch and an earlier
 * read, and an Initialize that repeats the state epoch keeps the state.
 */
export const shareGroupStateApis: readonly ServedApi[] = Object.entries(stateApis).map(([call, api]) =>
  stateApi(call as StateCall, api),
)

interface StateRequest {
  readonly groupId: string
  readonly asksShards?: boolean
  readonly topics: readonly { readonly topicId: Uuid; readonly partitions: readonly { readonly partition: number }[] }[]
}

/** The fields that the two reads have even with an error. */
const noState = { stateEpoch: 0, leaderEpoch: 0, startOffset: 0, stateBatches: [] }

function stateApi(call: StateCall, api: Api): ServedApi {
  return defineApi({
    api,
    versions: api.request.versions,
    access: { cluster: 'clusterAction' },
    brief: call !== 'read',
    // A leader sends the writes of all its share partitions on one connection.
    overlaps: true,
    async handle(request, context) {
      const { groupId, topics, asksShards } = request as unknown as StateRequest
      const { share } = context.services
      const message = shareFeatureProblem(context)
      const isEmpty = groupId === '' || topics.some(({ partitions }) => partitions.length === 0)
      const asked = isEmpty ? [] : topics
      const responses = await groupsInTurns(
        writeInTurns,
        asked,
        ({ partitions }) => partitions,
        context,
        async ({ topicId }, input) => {
          const { partition } = input
          const result =
            message === undefined
              ? await share.coordinate(call, { groupId, topicId, partition }, input)
              : ({ ok: false, error: 'UNSUPPORTED_VERSION', message } as const)
          return { ...noState, ...result, partition, ...resultFieldsOf(result) }
        },
      )
      const results = asked.map(({ topicId }, index) => ({ topicId, partitions: responses[index]! }))
      const shards = asksShards === true ? await share.shardStarts() : null
      return { body: { results, shards } }
    },
    errorResponse: (request, errorCode) => refused(request as unknown as StateRequest, errorCode),
  })
}

function refused({ topics, asksShards }: StateRequest, errorCode: ErrorCode) {
  return {
    shards: asksShards === true ? [] : null,
    results: topics.map(({ topicId, partitions }) => ({
      topicId,
      partitions: partitions.map(({ partition }) => ({ ...noState, partition, ...errorFieldsOf(errorCode) })),
    })),
  }
}
