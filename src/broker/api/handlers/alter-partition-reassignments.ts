import type { ReassignmentRequest, ReassignmentResult } from '../../../control-plane/coordination/index.ts'
import type { BrokerId } from '../../../foundation/base/index.ts'
import {
  type AlterPartitionReassignmentsRequest,
  type AlterPartitionReassignmentsResponse,
  apis,
  ErrorCode,
  type MessageInput,
} from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { errorCodeOf, errorMessageOf } from '../errors.ts'

/**
 * AlterPartitionReassignments, 0 to 1.
 *
 *   1  the client says whether the number of replicas may change
 *
 * Any broker takes it; it answers when the reassignments have begun, not when they are done. Null replicas cancel a running
 * reassignment. Asking for the current assignment is not an error.
 */
export const alterPartitionReassignments = defineApi({
  api: apis.AlterPartitionReassignments,
  versions: { min: 0, max: 1 },
  access: { list: { kind: 'topic', requestFields: ['topics'], responseField: 'responses' }, cluster: 'alter' },
  async handle(request, context) {
    if (request.topics.length === 0) {
      return { body: { ...top(request, ErrorCode.NONE, context.apiVersion), errorMessage: '', responses: [] } }
    }
    const requests = request.topics.flatMap(({ name, partitions }) =>
      partitions.map(
        ({ partitionIndex, replicas }): ReassignmentRequest => ({
          topic: name,
          partition: partitionIndex,
          replicas: replicas as readonly BrokerId[] | null,
        }),
      ),
    )
    const { allowReplicationFactorChange } = request
    const options = { timeoutMs: Math.max(0, request.timeoutMs) }
    const { admin } = context.services.coordination
    const results = await admin.alterPartitionReassignments({ requests, allowReplicationFactorChange }, options)
    let next = 0
    return {
      body: {
        ...top(request, ErrorCode.NONE, context.apiVersion),
        responses: request.topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partitionIndex }) => responseOf(partitionIndex, results[next++]!)),
        })),
      },
    }
  },
  errorResponse: (request, errorCode, apiVersion) => ({
    ...top(request, errorCode, apiVersion),
    responses: request.topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({
        partitionIndex,
        errorCode,
        errorMessage: errorMessageOf(errorCode),
      })),
    })),
  }),
})

type Body = MessageInput<typeof AlterPartitionReassignmentsResponse>
type PartitionResponse = Body['responses'][number]['partitions'][number]

function responseOf(partitionIndex: number, result: ReassignmentResult): PartitionResponse {
  if (result.ok) return { partitionIndex, errorCode: ErrorCode.NONE, errorMessage: null }
  return { partitionIndex, errorCode: errorCodeOf(result.reason), errorMessage: result.message }
}

function top(
  { allowReplicationFactorChange }: AlterPartitionReassignmentsRequest,
  errorCode: ErrorCode,
  apiVersion: number,
) {
  const echo = apiVersion >= 1 ? { allowReplicationFactorChange } : {}
  return { ...echo, errorCode, errorMessage: errorMessageOf(errorCode) }
}
