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
      /** For `revive`: the job's `JobOptions`. */
      jobOptions: optionalText,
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

/** Version 0 is that of 0.15, which freed the ids first. It is declared so that it can be refused with a reason. */
const clear = { apiKey: 19_098, name: 'ClearJobs', versions: '0-1', flexible: '0+' }
/** Both ends are included. A list of these ascends. */
const range = { firstOffset: int64(), lastOffset: int64() }

export const ClearJobsRequest = request({
  ...clear,
  fields: {
    groupId: string(),
    topicId: uuid(),
    partition: int32(),
    /** Ends those of these offsets that wait for a worker, or with `clearsRetries` for a retry. */
    ranges: array(range),
    jobOffsets: arrayOf(int64(), { versions: '0' }),
    fromOffset: int64({ versions: '0' }),
    endOffset: int64({ versions: '0' }),
    clearsRetries: boolean({ default: false }),
    /** The `nextRanges` of an earlier response, whose ids the caller has freed, and the number of jobs in them. */
    releasedRanges: array(range, { versions: '1+' }),
    releasedCount: int64({ versions: '1+', default: 0 }),
    /** Asks for `nextRanges` and their jobs. */
    listsJobs: boolean({ versions: '1+', default: false }),
  },
})
export type ClearJobsRequest = MessageType<typeof ClearJobsRequest>

export const ClearJobsResponse = response({
  ...clear,
  fields: {
    ...outcome,
    endedOffsets: arrayOf(int64(), { versions: '0' }),
    /** The first offsets that are cleared, and whose ids are still to be freed. */
    nextRanges: array(range),
    /** The jobs in them that are unique or tracked, and the number of the others. */
    jobs: array({ id: string(), token: string(), isTracked: boolean() }, { versions: '1+' }),
    plainCount: int64({ versions: '1+', default: 0 }),
    /** The offsets of `ranges` that this request has ended. */
    endedCount: int64({ versions: '1+', default: 0 }),
    /** No earlier request had released all of `releasedRanges`. */
    hasReleased: boolean({ versions: '1+', default: false }),
  },
})
export type ClearJobsResponse = MessageType<typeof ClearJobsResponse>
