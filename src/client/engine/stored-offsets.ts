import { listText, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import { ErrorCode, errorByCode } from '../../foundation/protocol/index.ts'
import { RequestRefusedError } from './errors.ts'

interface OffsetResult extends TopicPartition {
  readonly errorCode: number
  readonly errorMessage?: string | null
}

/**
 * Throws `RequestRefusedError` for the first offset that a coordinator has refused.
 *
 * A coordinator may store the other offsets of the same request, for example if the user may not read one of two topics. The
 * message then names their topics, because a second run of `--shift-by` would shift them again.
 */
export function expectOffsetsStored(groupId: string, results: readonly OffsetResult[]): void {
  const refused = results.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
  if (refused === undefined) return
  const { errorCode, errorMessage } = refused
  const what = `Offset of group ${groupId} in ${partitionName(refused)}`
  const topics = [...new Set(results.filter((each) => each.errorCode === ErrorCode.NONE).map(({ topic }) => topic))]
  if (topics.length === 0) throw new RequestRefusedError(what, errorCode, errorMessage)
  const reason = (errorMessage || errorByCode(errorCode)?.message || 'Refused').replace(/\.$/, '')
  throw new RequestRefusedError(what, errorCode, `${reason}. New offsets were stored in ${listText(topics)}`)
}
