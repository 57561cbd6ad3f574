import { apiByKey } from '../../protocol/index.ts'

/** The scheduler shares time equally among kinds of work. It compares them by identity, so each must be a constant. */
export interface WorkKind {
  /** Reported as `costliestApi`. */
  readonly name: string
  /** The kind of such a request once it has slept. A fetch that has records at last must not wait behind those that never sleep. */
  readonly woken?: WorkKind
  /**
   * A client's first request of this kind is expected to cost as much as those of `smaller`. A producer that has had to wait
   * sends a larger batch, and must not count as one of a crowd for that.
   */
  readonly smaller?: WorkKind
}

/** All requests of a connection that has yet to log in. */
export const loginKind: WorkKind = { name: 'Login' }
export const unknownKind: WorkKind = { name: 'Unknown' }

const largeRequestBytes = 8 * 1024
const kindsByApiKey = new Map<number, Readonly<Record<'large' | 'untrusted' | 'other', WorkKind>>>()

/**
 * An API has three kinds. Large requests and untrusted readers each have their own, so that a running application does not
 * wait behind a crowd of those, even if the crowd has its user and client id.
 */
export function requestKindOf(apiKey: number, sizeBytes: number, isTrusted = true): WorkKind {
  let kinds = kindsByApiKey.get(apiKey)
  if (kinds === undefined) {
    const name = apiByKey(apiKey)?.name
    if (name === undefined) return unknownKind
    const other = { name, woken: { name } }
    kinds = { large: { name, smaller: other }, untrusted: { name }, other }
    kindsByApiKey.set(apiKey, kinds)
  }
  if (sizeBytes >= largeRequestBytes) return kinds.large
  return isTrusted ? kinds.other : kinds.untrusted
}
