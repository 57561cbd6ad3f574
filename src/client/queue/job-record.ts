import { types } from 'node:util'
import { isObject, messageOf, type ParsedTime, parseDelay } from '../../foundation/base/index.ts'
import {
  immediateKey,
  type JobOptions,
  jobHeaders,
  maxJobIdBytes,
  parseTime,
  scheduleHeaders,
} from '../../foundation/jobs/index.ts'
import type { RecordInput } from '../../foundation/protocol/index.ts'
import { check, retryProblems, unknownNames } from '../engine/index.ts'
import { backoffText } from './backoff.ts'
import { durationMsOf, durationProblems, invalid } from './options.ts'
import type { AddOptions } from './types.ts'

/** A job as it is produced. */
export interface JobRecord {
  readonly id: string
  readonly record: RecordInput
  /** The record belongs in the schedule topic. */
  readonly isScheduled: boolean
  /** The job is unique or tracked. */
  readonly hasJobOptions?: boolean
}

/** The parts of a job that come from its queue. */
interface Defaults extends Pick<JobOptions, 'topic' | 'track'> {
  newId(): string
  now(): number
}

const optionNames = [
  'key',
  'headers',
  'id',
  'unique',
  'delay',
  'at',
  'repeat',
  'zone',
  'missed',
  'attempts',
  'backoff',
] satisfies (keyof AddOptions)[]
/** The headers that an option writes. */
const optionOfHeader: ReadonlyMap<string, keyof AddOptions> = new Map([
  [scheduleHeaders.at, 'at'],
  [scheduleHeaders.after, 'delay'],
  [scheduleHeaders.key, 'key'],
  [jobHeaders.id, 'id'],
])

/** A handler may pass its job's headers on to a new job, which has times and options of its own. */
const uninherited: ReadonlySet<string> = new Set([
  jobHeaders.dueAt,
  jobHeaders.nextAt,
  jobHeaders.jobOptions,
  jobHeaders.queuedAt,
  jobHeaders.retry,
])

/** Throws a `QueueError` that names every problem. `owner` names the call in it. */
export function jobRecordOf(value: unknown, given: unknown, owner: string, defaults: Defaults): JobRecord {
  if (given !== undefined) checkAddOptions(given, owner)
  const options: AddOptions = given ?? {}
  const { key, id = defaults.newId(), delay, at, repeat, zone, missed = 'skip', attempts, backoff } = options
  const texts = {
    ...options.headers,
    ...(attempts !== undefined && { [jobHeaders.attempts]: `${attempts}` }),
    ...(backoff !== undefined && { [jobHeaders.backoff]: backoffText(backoff) }),
    ...(repeat !== undefined && { [scheduleHeaders.repeat]: repeat, [jobHeaders.missed]: missed }),
    ...(zone !== undefined && { [scheduleHeaders.zone]: zone }),
  }
  const headers = Object.entries(texts)
    .filter(([name]) => !uninherited.has(name))
    .map(([name, text]) => ({ key: name, value: Buffer.from(text) }))
  const add = (name: string, text: string | Uint8Array) => headers.push({ key: name, value: Buffer.from(text) })
  add(jobHeaders.id, id)
  const record = { timestamp: defaults.now(), value: bytesOf(value, owner), headers }
  const isRepeated = scheduleHeaders.repeat in texts
  const jobOptions = isRepeated ? undefined : jobOptionsOf(options, defaults)
  if (delay === undefined && at === undefined && !isRepeated && jobOptions === undefined) {
    return { id, record: { ...record, key: key === undefined ? null : Buffer.from(key) }, isScheduled: false }
  }
  if (key !== undefined) add(scheduleHeaders.key, key)
  if (jobOptions !== undefined) add(jobHeaders.jobOptions, JSON.stringify(jobOptions))
  const unstatedMs = jobOptions !== undefined && at === undefined ? 0 : undefined
  const delayMs = delay === undefined ? unstatedMs : millisecondsOf('delay', notPast(delay), parseDelay)
  if (delayMs !== undefined) add(scheduleHeaders.after, `${delayMs}`)
  if (at !== undefined) add(scheduleHeaders.at, new Date(millisecondsOf('at', at, parseTime)).toISOString())
  const pendingKey = jobOptions?.unique !== undefined && delayMs === 0 ? immediateKey(id) : Buffer.from(id)
  return { id, record: { ...record, key: pendingKey }, isScheduled: true, hasJobOptions: jobOptions !== undefined }
}

/** Undefined unless the job is unique or tracked. */
function jobOptionsOf(
  { id, unique, delay, at }: AddOptions,
  { topic, track, newId }: Defaults,
): JobOptions | undefined {
  if (unique === undefined && track === undefined) return undefined
  if (id !== undefined && Buffer.byteLength(id) > maxJobIdBytes) {
    throw invalid(check('The id of a unique or tracked job', id, false, `at most ${maxJobIdBytes} bytes long`))
  }
  if (id !== undefined && unique === undefined && delay === undefined && at === undefined) {
    const choices =
      "Pass unique: { for: '24h' } to drop the later job, or delay: 0 to let it replace one that is still pending"
    throw invalid([`id requires unique, delay or at in a tracked queue, because two jobs may have that id. ${choices}`])
  }
  return { topic, token: newId(), unique: unique && { forMs: durationMsOf(unique.for)!, until: unique.until }, track }
}

/** A delay is often computed as `due - Date.now()`, and a time that has just passed means now. */
function notPast(delay: number | string): number | string {
  return typeof delay === 'number' && Number.isFinite(delay) ? Math.max(0, delay) : delay
}

/** The job with other headers of the application, as a subscriber of the tracing channel has set them. */
export function withHeaders(job: JobRecord, before: object, after: unknown): JobRecord {
  const problems = headerProblems(after, true)
  if (problems.length > 0) throw invalid(problems)
  const kept = [...job.record.headers!].filter(({ key }) => !Object.hasOwn(before, key))
  const added = Object.entries(after as NonNullable<AddOptions['headers']>)
    .filter(([key]) => !uninherited.has(key))
    .map(([key, text]) => ({ key, value: Buffer.from(text) }))
  return { ...job, record: { ...job.record, headers: [...added, ...kept] } }
}

export function checkId(id: unknown): void {
  const problems = idProblems(id)
  if (problems.length > 0) throw invalid(problems)
}

function checkAddOptions(options: unknown, owner: string): asserts options is AddOptions {
  if (!isObject(options)) throw invalid(check(`The options of ${owner}`, options, false, 'an object'))
  const { key, headers = {}, id, delay, at } = options
  const problems = [
    ...unknownNames(options, optionNames, owner),
    ...check('key', key, key === undefined || isBytes(key), 'a string or a Buffer'),
    ...headerProblems(headers, delay !== undefined || at !== undefined || id !== undefined),
    ...retryProblems(options),
    ...repeatProblems(options),
    ...uniqueProblems(options),
    ...(id === undefined ? [] : idProblems(id)),
    ...(delay !== undefined && at !== undefined ? ['delay and at cannot be set together'] : []),
  ]
  if (problems.length > 0) throw invalid(problems)
}

function repeatProblems({ repeat, zone, missed, id, delay, at }: Record<string, unknown>): string[] {
  if (repeat === undefined) {
    return Object.entries({ zone, missed }).flatMap(([name, value]) =>
      value === undefined ? [] : `${name} requires repeat`,
    )
  }
  return [
    ...check('repeat', repeat, typeof repeat === 'string', "a cron expression such as '0 9 * * MON-FRI'"),
    ...check('zone', zone, zone === undefined || typeof zone === 'string', "a time zone such as 'Europe/Berlin'"),
    ...check('missed', missed, missed === undefined || missed === 'skip' || missed === 'run', "'skip' or 'run'"),
    ...(id === undefined
      ? ['repeat requires an id, so that the next start replaces the job and adds no second one']
      : []),
    ...(delay === undefined && at === undefined
      ? []
      : ['repeat cannot be set with delay or at: each start would add a run']),
  ]
}

function uniqueProblems({ unique, id, repeat, headers }: Record<string, unknown>): string[] {
  if (unique === undefined) return []
  if (!isObject(unique)) return check('unique', unique, false, "an object such as { for: '24h' }")
  const { until } = unique
  const isRepeated = repeat !== undefined || (isObject(headers) && scheduleHeaders.repeat in headers)
  return [
    ...unknownNames(unique, ['for', 'until'], 'unique'),
    ...durationProblems('unique.for', unique.for),
    ...check(
      'unique.until',
      until,
      [undefined, 'started', 'finished'].includes(until as string),
      "'started' or 'finished'",
    ),
    ...(id === undefined ? ['unique requires an id, which tells which jobs are duplicates'] : []),
    ...(isRepeated ? ['unique cannot be set with repeat: the id of a repeated job prevents duplicates already'] : []),
  ]
}

function idProblems(id: unknown): string[] {
  return check('id', id, typeof id === 'string' && id !== '', 'a string that is not empty')
}

function headerProblems(headers: unknown, mayRepeat: boolean): string[] {
  if (!isObject(headers) || Symbol.iterator in headers) return check('headers', headers, false, 'an object of strings')
  return Object.entries(headers).flatMap(([name, value]) => {
    if (optionOfHeader.has(name)) return `headers.${name} cannot be set: use the option ${optionOfHeader.get(name)}`
    if (name === scheduleHeaders.repeat && !mayRepeat)
      return `headers.${name} requires id, delay or at: use the option repeat`
    return check(`headers.${name}`, value, isBytes(value), 'a string or a Buffer')
  })
}

function millisecondsOf(name: string, value: unknown, parse: (text: string) => ParsedTime): number {
  const plain = name === 'at' && types.isDate(value) ? value.getTime() : value
  const parsed = parse(typeof plain === 'number' ? `${Math.ceil(plain)}` : typeof plain === 'string' ? plain : '')
  if (parsed.ok) return parsed.ms
  throw invalid([`${name} is ${String(value)}: ${parsed.error}`])
}

/** Bytes are copied, because the caller may change them before the batch is sent. */
function bytesOf(value: unknown, owner: string): Buffer {
  if (types.isUint8Array(value)) return Buffer.from(value)
  let text: string | undefined
  try {
    text = JSON.stringify(value)
  } catch (error) {
    throw invalid([`The value of ${owner} cannot be written as JSON: ${messageOf(error)}`])
  }
  if (text === undefined) throw invalid(check(`The value of ${owner}`, value, false, 'a JSON value or a Buffer'))
  return Buffer.from(text)
}

function isBytes(value: unknown): boolean {
  return typeof value === 'string' || types.isUint8Array(value)
}
