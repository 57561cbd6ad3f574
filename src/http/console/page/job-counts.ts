import type { Responses } from './calls.ts'
import { numberText } from './format.ts'

/** The jobs of one group in one topic. */
export type Counts = Responses['queue']['topics'][number]

export const stateTitles = {
  waiting: 'Waiting',
  running: 'Running',
  scheduled: 'Scheduled',
  failed: 'Failed',
  done: 'Done',
} as const
export type JobState = keyof typeof stateTitles
export const jobStates = Object.keys(stateTitles) as JobState[]

/** The default duration of a lock. A job that runs longer is kept only by its worker's renewals. */
export const stuckMs = 30_000

/** The sum over some topics; null if a part is unknown. */
export function countOf(topics: readonly Counts[], state: JobState): number | null {
  let sum = 0
  for (const counts of topics) {
    // Only the leaders count done jobs, and failed ones that leave no dead letter.
    const ended = state === 'done' || state === 'failed' ? counts.progress?.[state] : undefined
    const count = state === 'done' ? ended : (counts[state] ?? ended)
    if (count === undefined) return null
    sum += count
  }
  return sum
}

export function countText(topics: readonly Counts[], state: JobState): string {
  const count = countOf(topics, state)
  const isUpperBound = count && topics.some(({ upperBounds }) => upperBounds.some((each) => each === state))
  return (isUpperBound ? 'up to ' : '') + numberText(count)
}

export function longestRunMs(topics: readonly Counts[]): number {
  return Math.max(0, ...topics.map(({ progress }) => progress?.longestLockMs ?? 0))
}
