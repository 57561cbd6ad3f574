import { type JobOptions, parseJobOptions } from './job-options.ts'
import { jobHeaders } from './schedule-format.ts'

/** A unique or tracked job. `jobOptions.track` is set only if it names the group in question. */
export interface JobWithOptions {
  readonly id: string
  readonly jobOptions: JobOptions
  /** The time from which its hold and its state count. NaN if its record doesn't tell. */
  readonly queuedAtMs: number
}

/** Undefined unless the headers are those of a unique job of `topic`, or of one that is tracked for the group. With a null group, any will do. */
export function jobWithOptionsIn(
  header: (name: string) => string | undefined,
  topic: string,
  groupId: string | null,
): JobWithOptions | undefined {
  const text = header(jobHeaders.jobOptions)
  if (text === undefined) return undefined
  const [id, jobOptions] = [header(jobHeaders.id), parseJobOptions(text)]
  if (id === undefined || jobOptions?.topic !== topic) return undefined
  const track = groupId === null || jobOptions.track?.group === groupId ? jobOptions.track : undefined
  const queuedAtMs = Number(header(jobHeaders.queuedAt))
  return track || jobOptions.unique ? { id, jobOptions: { ...jobOptions, track }, queuedAtMs } : undefined
}
