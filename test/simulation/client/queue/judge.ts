/** The kinds of jobs in the simulation of a queue's whole life, and the end that each deserves. */
import type { AddOptions } from '../../../../src/client/queue/index.ts'

export const kinds = {
  healthy: { options: {}, end: 'done' },
  delayed: { options: { delay: 3000 }, end: 'done' },
  /** It gets `runNow`. */
  hurried: { options: { delay: '1h' }, end: 'done' },
  flaky: { options: { attempts: 8, backoff: { initialMs: 50, maxMs: 1000 } }, end: 'done' },
  throttled: { options: { attempts: 1 }, end: 'done' },
  /** It fails until an operator retries it. */
  mendable: { options: {}, end: 'done' },
  broken: { options: { attempts: 3, backoff: { initialMs: 1000 } }, end: 'failed' },
  cancelled: { options: { delay: '1h' }, end: 'cancelled' },
  poison: { options: {}, end: 'failed' },
} as const satisfies Record<string, { options: AddOptions; end: string }>
export type Kind = keyof typeof kinds

/** All that the application knows of one job. The job's value is its `serial`. */
export interface JobHistory {
  readonly serial: number
  readonly kind: Kind
  /** Unique jobs may share it. */
  readonly id: string
  readonly isTracked: boolean
  readonly isUnique: boolean
  /** Its `add` has resolved, and so has its `cancel` or `runNow`. */
  isAccepted: boolean
  runCount: number
  successCount: number
  /** The worker whose handler has the job now. */
  worker?: string | undefined
  /** A fault, and not the poison, has killed a worker while it ran the job. */
  wasHit?: true
  /** The result of `wait`, or the code of its error. */
  waited?: unknown
}

const deliveryLimit = 5

/** Throws the first violation. `failed` has the listed jobs by their serials. */
export function judge(jobs: readonly JobHistory[], failed: ReadonlyMap<number, { readonly error: string }>): void {
  for (const job of jobs.filter(({ isAccepted }) => isAccepted)) {
    const { serial, kind, id, runCount, waited } = job
    const hasRival = job.isUnique && jobs.some((other) => other !== job && other.id === id && other.runCount > 0)
    const ends = [
      job.successCount > 0 && 'done',
      failed.has(serial) && 'failed',
      runCount === 0 && kind === 'cancelled' && 'cancelled',
    ]
    const end = ends.filter(Boolean).join(' and ') || (runCount === 0 && hasRival ? 'dropped' : 'vanished')
    if (end === 'dropped') continue
    // A job may share its first three crashes with the poison. It then runs alone, but a kill uses up that last try.
    if (end === 'failed' && job.wasHit && failed.get(serial)!.error.includes('lost its worker')) continue
    if (end !== kinds[kind].end) {
      throw new Error(
        `every job ends: job ${id} has ended as ${end}, and not as ${kinds[kind].end}. Its error: ${failed.get(serial)?.error}`,
      )
    }
    // The worker that was to store the end has died too, so the broker has ended the job. The manual names this limit.
    if (kind === 'poison' && runCount < deliveryLimit && failed.get(serial)!.error.includes('delivery count exceeded'))
      continue
    // A wait may see the failure that comes before a retry.
    const expected = { done: kind === 'mendable' ? [serial, 'JOB_FAILED'] : [serial], failed: ['JOB_FAILED'] }[
      end as string
    ]
    if (job.isTracked && !job.isUnique && expected?.includes(waited as never) === false) {
      throw new Error(`a wait tells the end: job ${id} is ${end}, and its wait has ended with ${waited}`)
    }
  }
}
