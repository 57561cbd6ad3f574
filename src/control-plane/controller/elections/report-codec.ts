/**
 * The wire form of a replica's report. It has four states, and writes the other meanings into the numbers.
 * Only this file knows those codes:
 *
 * | meaning             | state   | numbers                                              |
 * |---------------------|---------|------------------------------------------------------|
 * | sound, ahead        | same    | as they are                                          |
 * | incomplete          | damaged | as they are                                          |
 * | damaged             | damaged | the sound end, and an epoch that starts just before  |
 * | unreadable          | damaged | no epoch, end 0, and a high watermark of at least 1  |
 * | offline             | offline | none                                                 |
 * | newer-than-metadata | offline | one epoch                                            |
 */
import { type LeaderEpoch, type Offset, type Shape, shapes } from '../../../foundation/base/index.ts'
import type { ReadableLog, ReplicaReport, ReportedLog } from '../../metadata/index.ts'

interface EncodedLog extends Omit<ReadableLog, 'state'> {
  readonly state: 'sound' | 'damaged' | 'offline' | 'ahead'
  readonly meaning?: string
  /** Text, so that a later release can add causes. */
  readonly cause?: string
  /** Absent if the length of a damaged log is unknown. */
  readonly lastEndOffset?: Offset
  readonly lastEpoch?: LeaderEpoch
}

export type EncodedReport = EncodedLog & Pick<ReplicaReport, 'topicId' | 'partition' | 'leaderEpoch'>

const { arrayOf, oneOf, struct, text, uuid, whole } = shapes

export const encodedReportShape: Shape = struct(
  {
    topicId: uuid,
    partition: whole,
    leaderEpoch: whole,
    state: oneOf('sound', 'damaged', 'offline', 'ahead'),
    endOffset: whole,
    highWatermark: whole,
    epochs: arrayOf(struct({ epoch: whole, startOffset: whole })),
  },
  { meaning: text, cause: text, lastEndOffset: whole, lastEpoch: whole, missingOffsets: whole },
)

const noEpoch = -1 as LeaderEpoch
const nothing = { endOffset: 0, highWatermark: 0, epochs: [] }

export function encodeReport(report: ReplicaReport): EncodedReport {
  const { topicId, partition, leaderEpoch, state: meaning } = report
  return { topicId, partition, leaderEpoch, ...encodeLog(report), meaning }
}

function encodeLog(log: ReportedLog): EncodedLog {
  switch (log.state) {
    case 'sound':
    case 'ahead':
    case 'incomplete': {
      const { state, endOffset, highWatermark, epochs } = log
      return { state: state === 'incomplete' ? 'damaged' : state, endOffset, highWatermark, epochs, ...missingOf(log) }
    }
    case 'damaged': {
      const { soundEndOffset: endOffset, soundEpoch: epoch, highWatermark, lastEpoch } = log
      const epochs = epoch < 0 ? [] : [{ epoch, startOffset: endOffset - 1 }]
      const length = log.endOffset === undefined ? {} : { lastEndOffset: log.endOffset }
      return { state: 'damaged', endOffset, highWatermark, epochs, ...length, lastEpoch }
    }
    case 'unreadable':
      return { ...nothing, state: 'damaged', highWatermark: Math.max(1, log.highWatermark) }
    case 'offline':
      return { ...nothing, state: 'offline', ...(log.cause && { cause: log.cause }) }
    case 'newer-than-metadata':
      return { ...nothing, state: 'offline', epochs: [{ epoch: log.newestEpoch, startOffset: 0 }] }
  }
}

function missingOf({ missingOffsets }: Pick<ReadableLog, 'missingOffsets'>): Pick<ReadableLog, 'missingOffsets'> {
  return missingOffsets === undefined ? {} : { missingOffsets }
}

export function decodeReport(report: EncodedReport): ReplicaReport {
  const { topicId, partition, leaderEpoch } = report
  return { topicId, partition, leaderEpoch, ...decodeLog(report) }
}

function decodeLog(log: EncodedLog): ReportedLog {
  const { state, meaning, endOffset, highWatermark, epochs, lastEndOffset, lastEpoch = noEpoch } = log
  const epoch = epochs.at(-1)?.epoch
  if (state === 'offline') {
    if (epoch !== undefined) return { state: 'newer-than-metadata', newestEpoch: epoch }
    return log.cause === 'full-disk' || log.cause === 'stalled-disk' ? { state, cause: log.cause } : { state }
  }
  if (state !== 'damaged') return { state, endOffset, highWatermark, epochs, ...missingOf(log) }
  if (meaning === 'incomplete') return { state: meaning, endOffset, highWatermark, epochs }
  if (meaning === 'unreadable') return { state: meaning, highWatermark }
  const soundPart = { soundEndOffset: endOffset, soundEpoch: epoch ?? noEpoch }
  return { state, ...soundPart, highWatermark, endOffset: lastEndOffset, lastEpoch }
}
