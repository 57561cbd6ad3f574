/** Rookery's own APIs for the logs that a broker has set aside. */
import { request, response } from '../encoding/message.ts'
import { array, bytes, int16, int32, int64, string, uuid } from '../encoding/schema.ts'

const outcome = { errorCode: int16(), errorMessage: string({ nullable: true, default: null }) }

const list = { apiKey: 19_094, name: 'ListStrayLogs', versions: '0', flexible: '0+' }

export const ListStrayLogsRequest = request({ ...list, fields: {} })

export const ListStrayLogsResponse = response({
  ...list,
  fields: {
    ...outcome,
    /** See `StoredLog`. An unknown topic id is all zeros. */
    logs: array({
      path: string(),
      topic: string(),
      partition: int32(),
      topicId: uuid(),
      sizeBytes: int64(),
      timeMs: int64(),
      reason: string(),
      logStartOffset: int64(),
      highWatermark: int64(),
      recoveryPoint: int64(),
      tieringGeneration: int32(),
      epochs: array({ epoch: int32(), startOffset: int64() }),
      segments: array({ fileName: string(), baseOffset: int64(), sizeBytes: int64() }),
      tailPosition: int64(),
      kind: string({ default: 'log', tag: 0 }),
    }),
    /** Log directories that are offline, and so are not listed. */
    offlineDirectories: array({ path: string() }),
  },
})

const read = { apiKey: 19_095, name: 'ReadStrayLog', versions: '0', flexible: '0+' }

export const ReadStrayLogRequest = request({
  ...read,
  fields: { path: string(), fileName: string(), position: int64(), maxBytes: int32() },
})

export const ReadStrayLogResponse = response({ ...read, fields: { ...outcome, content: bytes() } })

const discard = { apiKey: 19_096, name: 'DiscardStrayLog', versions: '0', flexible: '0+' }

export const DiscardStrayLogRequest = request({ ...discard, fields: { path: string() } })

export const DiscardStrayLogResponse = response({ ...discard, fields: outcome })
