import { suggested } from '../../foundation/base/index.ts'
import type { LeaderResponse } from './job-stats.ts'

/** A limit that a schedule topic is near to, or has reached. */
interface ScheduleFill {
  readonly isFull: boolean
  readonly message: string
  readonly advice: string
}

const warningShare = 0.8
/** A topic lists these settings only if it sets them. */
const defaultLimit = 2_000_000
const limits = [
  {
    key: 'schedule.max.kept',
    field: 'stateRecordCount',
    noun: 'state records',
    jobs: 'unique and tracked jobs',
    other: ', or shorten the option for',
  },
  { key: 'schedule.max.pending', field: 'scheduled', noun: 'pending ids', jobs: 'delayed jobs', other: '' },
] as const

/** `responses` are from the leaders of the topic's partitions. */
export function scheduleFillOf(
  topic: string,
  settingOf: (key: string) => string | null | undefined,
  responses: readonly LeaderResponse[],
): ScheduleFill[] {
  return limits.flatMap(({ key, field, noun, jobs, other }) => {
    const limit = Number(settingOf(key) ?? defaultLimit)
    const count = Math.max(0, ...responses.map((each) => each.jobs?.[field] ?? 0))
    if (count < warningShare * limit) return []
    const isFull = count >= limit
    const message = `${topic} has ${count} ${noun}, and ${key}=${limit}, ${isFull ? 'so it rejects' : 'at which it will reject'} new ${jobs}`
    const command = suggested`rookery configs alter topic ${topic} --set ${`${key}=${Math.min(2 * limit, 10_000_000)}`}`
    return { isFull, message, advice: `Raise the limit with \`${command}\`${other}` }
  })
}
