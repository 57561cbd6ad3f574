/** Rookery's own APIs that change the jobs of a queue. `foundation/jobs/job-changes.ts` lists the changes and their outcomes. */
import { type MessageType, request, response } from '../encoding/message.ts'
import { array, arrayOf, boolean, int16, int32, int64, string, uuid } from '../encoding/schema.ts'

const outcome = {
  throttleTimeMs: int32({ default: 0 }),
  errorCode: int16(),
  errorMessage: string({ nullable: true, default: null }),
}
const optionalText = string({ nullable: true, default: null })

const change = { apiKey: 19_097, name: 'ChangeJobs', versions: '0', flexible: '0+' }

export const ChangeJobsRequest = request({
  ...change,
  fields: {
    /** A schedule topic. */
    topicName: string(),
    partition: int32(),
    changes: array({
      kind: string(),
      /** Null for the id of the record at the offset of the first job. */
      id: optionalText,
      /** The jobs that the caller means. A pending one has its offset, and a unique or tracked one its token. */
      jobs: array({ offset: int64({ default: -1 }), token: optionalText, isTracked: boolean({ default: false }) }),
      /** For `revive`: the job's `JobTerms`. */
      terms: optionalText,
      /** For `cancel`: the time for which the cancellation of a job in the queue is kept. */
      keptForMs: int64({ default: -1 }),
      /** The caller knows the log below this offset, and up to this time of the leader. */
      seenOffset: int64({ default: -1 }),
      seenMs: int64({ default: -1 }),
    }),
  },
})
export type ChangeJobsRequest = MessageType<typeof ChangeJobsRequest>

export const ChangeJobsResponse = response({
  ...change,
  fields: {
    ...outcome,
    /** In the order of the request. */
    results: array({
      /** False if nothing was changed, and the caller must ask again. A transaction may be open. */
      isDecided: boolean(),
      /** One for each job. */
      outcomes: arrayOf(string()),
      /** The result of a list. */
      offsets: arrayOf(int64()),
      /** With the outcome `held`, the end of that hold. */
      heldUntilMs: int64(),
      /** The leader's time and the end of its log at the decision. */
      nowMs: int64(),
      endOffset: int64(),
    }),
  },
})
export type ChangeJobsResponse = MessageType<typeof ChangeJobsResponse>

const clear = { apiKey: 19_098, name: 'ClearJobs', versions: '0', flexible: '0+' }
/** Ascending. Both ends are included. */
const ranges = array({ firstOffset: int64(), lastOffset: int64() })

export const ClearJobsRequest = request({
  ...clear,
  fields: {
    groupId: string(),
    topicId: uuid(),
    partition: int32(),
    /** The offsets that the group is to finish, unless a worker has them. */
    ranges,
    /** Those of them that hold a job. */
    jobOffsets: arrayOf(int64()),
    /** Asks for the next offsets in this range, whose end is exclusive: those that wait for a retry, or else for a worker. */
    fromOffset: int64(),
    endOffset: int64(),
    listsRetries: boolean(),
  },
})
export type ClearJobsRequest = MessageType<typeof ClearJobsRequest>

export const ClearJobsResponse = response({
  ...clear,
  fields: {
    ...outcome,
    /** Those of `jobOffsets` that this request has finished. */
    endedOffsets: arrayOf(int64()),
    /** No worker gets them until the next request, or for a few seconds. */
    nextRanges: ranges,
  },
})
