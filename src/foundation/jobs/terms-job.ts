import { type JobTerms, parseJobTerms } from './job-terms.ts'
import { jobHeaders } from './schedule-format.ts'

/** A unique or tracked job. `terms.track` is set only if it names the group in question. */
export interface TermsJob {
  readonly id: string
  readonly terms: JobTerms
  /** The time from which its hold and its state count. NaN if its record doesn't tell. */
  readonly queuedAtMs: number
}

/** Undefined unless the headers are those of a unique job of `topic`, or of one that is tracked for the group. With a null group, any will do. */
export function termsJobIn(
  header: (name: string) => string | undefined,
  topic: string,
  groupId: string | null,
): TermsJob | undefined {
  const text = header(jobHeaders.terms)
  if (text === undefined) return undefined
  const [id, terms] = [header(jobHeaders.id), parseJobTerms(text)]
  if (id === undefined || terms?.topic !== topic) return undefined
  const track = groupId === null || terms.track?.group === groupId ? terms.track : undefined
  const queuedAtMs = Number(header(jobHeaders.queuedAt))
  return track || terms.unique ? { id, terms: { ...terms, track }, queuedAtMs } : undefined
}
