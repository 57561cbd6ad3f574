import { maxTimerMs } from '../../foundation/base/index.ts'
import { jobHeaders } from '../../foundation/jobs/index.ts'
import { backoffLimits, backoffMs } from '../engine/index.ts'
import type { Job, RetryOptions } from './types.ts'

const minDefaultMaxMs = 60_000
/** By default a wait may grow to this many times the first. */
const defaultGrowth = 300

/** The wait after a failed attempt. `random` is from 0 to 1. */
export function jobBackoffMs({ backoff = {} }: RetryOptions, attempt: number, random: number): number {
  return backoffMs(limitsOf(backoff), attempt, random)
}

/** The value of the header for a job's own backoff: `initialMs,maxMs`. */
export function backoffText(backoff: NonNullable<RetryOptions['backoff']>): string {
  const { initialMs, maxMs } = limitsOf(backoff)
  return `${initialMs},${maxMs}`
}

function limitsOf(backoff: NonNullable<RetryOptions['backoff']>) {
  const limits = backoffLimits(backoff)
  if (backoff === false || backoff.maxMs !== undefined) return limits
  return { ...limits, maxMs: Math.min(maxTimerMs, Math.max(minDefaultMaxMs, defaultGrowth * limits.initialMs)) }
}

/** A job's own options, or else the worker's. `onInvalid` gets each header that another producer has got wrong. */
export function retryOptionsOf(job: Job, worker: RetryOptions, onInvalid: (problem: string) => void): RetryOptions {
  const numbersOf = (name: string, pattern: RegExp, expected: string) => {
    const text = job.header(name)
    if (text === undefined) return []
    if (pattern.test(text)) return text.split(',').map((each) => Math.min(Number(each), maxTimerMs))
    onInvalid(`${name}=${text.slice(0, 50)}: expected ${expected}`)
    return []
  }
  const [attempts = worker.attempts] = numbersOf(jobHeaders.attempts, /^[1-9]\d{0,9}$/, 'a whole number above 0')
  const [initialMs, maxMs] = numbersOf(jobHeaders.backoff, /^\d{1,10},\d{1,10}$/, 'two waits in ms, such as 200,60000')
  return { attempts, backoff: initialMs === undefined ? worker.backoff : initialMs > 0 && { initialMs, maxMs } }
}
