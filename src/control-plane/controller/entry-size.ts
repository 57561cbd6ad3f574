/**
 * Refuses a client's change that is too large for one Raft entry.
 *
 * The limit on records does not bound their bytes. Quotas for 800 client ids of 30,000 characters make an entry of 72 MB, because
 * each of an id's three records repeats the id. A follower drops every message above 64 MiB. So that entry would never be
 * committed, and no entry after it either. Splitting it would make a request happen in part.
 */
import type { Decision } from './decision.ts'

/** Leaves room for the records' other fields, and for the message around the entry. */
const maxTextBytesPerRequest = 56 * 1024 * 1024

/**
 * `decision` has one result for each element of the request. If its records are too large, every element is refused.
 * The results must allow the refusal 'policy-violation'.
 */
export function withinEntrySize<Results extends readonly object[]>(decision: Decision<Results>): Decision<Results> {
  const sizeBytes = textBytesOf(decision.records)
  if (sizeBytes <= maxTextBytesPerRequest) return decision
  const message = `The request's names and values would take ${sizeBytes} bytes of metadata: expected at most ${maxTextBytesPerRequest}. Split the request`
  const refusals = decision.response.map((result) => ({ ...result, ok: false, reason: 'policy-violation', message }))
  return { records: [], response: refusals as readonly object[] as Results }
}

function textBytesOf(value: unknown): number {
  if (typeof value === 'string') return Buffer.byteLength(value)
  if (typeof value !== 'object' || value === null) return 0
  if (value instanceof Uint8Array) return value.length
  let sizeBytes = 0
  for (const each of Object.values(value)) sizeBytes += textBytesOf(each)
  return sizeBytes
}
