/** Compares `counts`, `list` and `find` with each other and with the history of each id, once things are quiet. */
import { isDeepStrictEqual } from 'node:util'
import type { Queue, TrackedQueue } from '../../../../../src/client/queue/index.ts'
import { jobListLimits } from '../../../../../src/foundation/jobs/index.ts'
import type { Deed, Operation, SharedId } from './model.ts'

/**
 * Throws the first violation. The result does the same for one id, and resolves with the view that the model must explain.
 * `jobOf` turns a job's value into its number.
 */
export async function judgeViews(queue: TrackedQueue, jobOf: (serial: number) => number) {
  const lists = {
    waiting: (await queue.list('waiting')).jobs,
    running: (await queue.list('running')).jobs,
    scheduled: (await queue.list('scheduled')).jobs,
    failed: (await queue.list('failed')).jobs,
  }
  const counts = await queue.counts()
  const listed = { waiting: 0, running: 0, scheduled: lists.scheduled.length, failed: lists.failed.length }
  if (!isDeepStrictEqual(counts, listed) || lists.waiting.length + lists.running.length > 0)
    throw new Error(`counts agree: ${JSON.stringify(counts)}, and these jobs are listed: ${JSON.stringify(lists)}`)

  return async ({ id, operations }: SharedId, clears: readonly Operation[]): Promise<Deed> => {
    const jobsIn = (state: keyof typeof lists) =>
      lists[state].flatMap((job) => (job.id === id ? jobOf(job.json() as number) : []))
    const [delayed, failed] = [jobsIn('scheduled'), jobsIn('failed')]
    const [found, status] = [await queue.find(id), await queue.get(id)]
    const fail = (property: string, detail: string): never => {
      const history = operations.map((each) => JSON.stringify(each)).join('\n')
      throw new Error(`${property}: ${id}: ${detail}\n${history}`)
    }
    judgeFailedList([...operations, ...clears], failed, fail)
    const states = found.jobs.map(({ state }) => state)
    const expected = [...failed.map(() => 'failed'), ...delayed.map(() => 'scheduled')]
    if (status !== undefined && !expected.includes(status.state)) expected.push(status.state)
    if (!isDeepStrictEqual(states.sort(), expected.sort()) || found.problems.length > 0)
      fail('find agrees', `it has ${JSON.stringify(found)}, but list and get have ${expected}`)
    return { kind: 'rest', isHeld: found.heldUntil !== undefined, delayed: delayed[0] }
  }
}

function judgeFailedList(
  operations: readonly Operation[],
  listed: readonly number[],
  fail: (property: string, detail: string) => never,
): void {
  const stepsOf = (kind: Deed['kind'], job: number) =>
    operations.filter((each) => each.kind === kind && 'job' in each && each.job === job)
  for (const job of listed) {
    const failures = stepsOf('fail', job)
    // A job that has failed twice, as after a lost lock, may have been listed again after its retry.
    const isRetried = failures.length === 1 && stepsOf('retry', job).some(({ answer }) => answer === 'retried')
    if (failures.length === 0 || isRetried) fail('no done job reads as failed', `job ${job} is listed as failed`)
  }
  for (const operation of operations) {
    if (operation.kind !== 'fail' || listed.includes(operation.job)) continue
    const addedMs = stepsOf('add', operation.job)[0]!.startMs
    const mayBeStopped = operations.some(({ kind, endMs }) => /^(cancel|clear)/.test(kind) && endMs >= addedMs)
    if (!mayBeStopped && stepsOf('retry', operation.job).length === 0)
      fail('a failed job is listed', `job ${operation.job} is not`)
  }
}

/**
 * Leaves the group paused, with a backlog in which some jobs are cancelled. The second of those lies behind all that a leader
 * lists. Resolves with the number of counts that were marked as bounds.
 */
export async function judgeBacklog(queue: TrackedQueue, plain: Queue, group: string): Promise<number> {
  let [waitingCount, boundCount] = [0, 0]
  await queue.pause(group)
  for (const count of [2, jobListLimits.jobs]) {
    const id = `behind-${count}`
    await plain.addMany(Array.from({ length: count }, () => ({ value: 0 })))
    await queue.add(0, { id, unique: { for: '1h' } })
    // It waits until the job has reached the queue.
    await queue.forget(id)
    await queue.cancel(id)
    waitingCount += count
    const { waiting, upperBounds = [] } = await queue.counts()
    const { jobs } = await queue.list('waiting', { limit: 3 })
    const text = `${waitingCount} jobs wait, ${waiting} are counted, and ${jobs.length} are on the first page`
    if (!(waiting! >= waitingCount) || jobs.length !== Math.min(waitingCount, 3))
      throw new Error(`counts agree: ${text}`)
    if (upperBounds.includes('waiting')) boundCount++
    else if (waiting !== waitingCount) throw new Error(`a bound is marked: ${text}`)
  }
  return boundCount
}
