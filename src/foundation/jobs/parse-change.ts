/** The changes of `job-changes.ts` as types. On the wire all kinds share one struct, so the broker parses each once. */
import type { Offset } from '../base/index.ts'
import { changeKinds } from './job-changes.ts'
import { type JobOptions, maxJobIdBytes, parseJobOptions } from './job-options.ts'

/** A pending job has its offset, and any other -1. A unique or tracked one has its token. */
export interface NamedJob {
  readonly offset: Offset
  readonly token: string | null
  readonly isTracked: boolean
}

/** A change of the jobs with one id. That is null for the id of the record at the offset of the first job. */
export type IdChange = { readonly id: string | null; readonly jobs: readonly NamedJob[] } & (
  | { readonly kind: 'cancel'; readonly keptForMs: number }
  | { readonly kind: 'clear'; readonly keptForMs: number; readonly seenMs: number }
  | { readonly kind: 'forget' | 'resume' }
  | { readonly kind: 'revive'; readonly jobOptions: JobOptions; readonly seenOffset: Offset }
)

interface ListChange {
  readonly kind: 'list'
  readonly isDue: boolean
  readonly seenOffset: Offset
  readonly seenMs: number
}

export type Change = IdChange | ListChange

interface WireChange extends Pick<IdChange, 'id' | 'jobs'>, Pick<ListChange, 'seenOffset' | 'seenMs'> {
  readonly kind: string
  readonly jobOptions: string | null
  readonly keptForMs: number
}

/** Returns the reason if the change is not valid. */
export function parseChange({
  kind,
  id,
  jobs,
  jobOptions,
  keptForMs,
  seenOffset,
  seenMs,
}: WireChange): Change | string {
  if ([id, ...jobs.map(({ token }) => token)].some((text) => Buffer.byteLength(text ?? '') > maxJobIdBytes))
    return `An id or a token may have at most ${maxJobIdBytes} bytes`
  const known = changeKinds.find((each) => each === kind)
  switch (known) {
    case 'cancel':
      return { kind: known, id, jobs, keptForMs }
    case 'clear':
      return { kind: known, id, jobs, keptForMs, seenMs }
    case 'forget':
    case 'resume':
      return { kind: known, id, jobs }
    case 'revive': {
      const parsed = parseJobOptions(jobOptions ?? '')
      if (parsed === undefined || parsed.token !== jobs[0]?.token) return 'The change revive needs the terms of its job'
      return { kind: known, id, jobs, jobOptions: parsed, seenOffset }
    }
    case 'due':
    case 'delayed':
      return { kind: 'list', isDue: known === 'due', seenOffset, seenMs }
    case undefined:
      return `A change must be one of ${changeKinds.join(', ')}`
  }
}
