import { apiByKey, apis } from '../../protocol/index.ts'

/** The scheduler shares time equally among kinds of work. It compares them by identity, so each must be a constant. */
export interface WorkKind {
  /** Reported as `costliestApi`. */
  readonly name: string
  readonly isAppend?: boolean
  readonly isBulk?: boolean
  /** The kind of such a request once it has slept. A fetch that has records at last must not wait behind those that never sleep. */
  readonly woken?: WorkKind
  /**
   * A client's first bulk request is expected to cost as much as those of `smaller`: a producer that has had
   * to wait sends a larger batch, and must not count as one of a crowd for that.
   */
  readonly smaller?: WorkKind
}

/** All requests of a connection that has yet to log in. */
export const loginKind: WorkKind = { name: 'Login' }
export const unknownKind: WorkKind = { name: 'Unknown' }

export const bulkBytes = 8 * 1024
const kindsByApiKey = new Map<number, Readonly<Record<'bulk' | 'untrusted' | 'other', WorkKind>>>()

/**
 * An API has three kinds. A request is *bulk* if its connection holds `bulkBytes` of unanswered requests, be it one large
 * request or a pipeline of small ones. Bulk requests and untrusted readers each have their own kind, so that an application
 * does not wait behind a crowd of those, even if the crowd has its user and client id.
 */
export function requestKindOf(apiKey: number, heldBytes: number, isTrusted = true): WorkKind {
  let kinds = kindsByApiKey.get(apiKey)
  if (kinds === undefined) {
    const name = apiByKey(apiKey)?.name
    if (name === undefined) return unknownKind
    const isAppend = apiKey === apis.Produce.key
    const other = { name, isAppend, woken: { name } }
    kinds = { bulk: { name, isAppend, isBulk: true, smaller: other }, untrusted: { name, isAppend }, other }
    kindsByApiKey.set(apiKey, kinds)
  }
  if (heldBytes >= bulkBytes) return kinds.bulk
  return isTrusted ? kinds.other : kinds.untrusted
}
