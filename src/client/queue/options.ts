import { isObject, maxDelayMs, maxTimerMs, parseDelay, topicNameError } from '../../foundation/base/index.ts'
import { jobListLimits, minGroupRate } from '../../foundation/jobs/index.ts'
import {
  check,
  connectProblems,
  integerProblems,
  isName,
  problemsText,
  retryProblems,
  unknownNames,
} from '../engine/index.ts'
import { type ClearedState, clearedStates } from '../jobs/index.ts'
import { QueueError } from './errors.ts'
import type {
  ClearOptions,
  Limits,
  ListOptions,
  QueueOptions,
  RetryJobsOptions,
  TrackedQueueOptions,
  WaitOptions,
  WorkOptions,
} from './types.ts'

const optionNames = [
  'bootstrapServers',
  'topic',
  'createTopic',
  'partitions',
  'group',
  'concurrency',
  'from',
  'tls',
  'sasl',
  'clientId',
  'timeoutMs',
  'onError',
  'attempts',
  'backoff',
  'slowdown',
  'jobTimeoutMs',
  'rate',
  'deadLetters',
] satisfies (keyof WorkOptions)[]
const queueNames = [
  'bootstrapServers',
  'topic',
  'partitions',
  'tls',
  'sasl',
  'clientId',
  'timeoutMs',
  'track',
] satisfies (keyof TrackedQueueOptions)[]

/** The options of `work`, with the name of the group filled in. */
export type WorkerOptions = WorkOptions & { readonly group: string }

const maxConcurrency = 100_000
/** Throws a `QueueError` that names every problem. */
export function checkOptions(options: WorkOptions, handler: unknown): void {
  if (!isObject(options)) throw invalid([`work: expected an object with bootstrapServers and topic`])
  const { topic, group, concurrency, from, onError, slowdown, jobTimeoutMs, rate, deadLetters, createTopic } = options
  const problems = [
    ...unknownNames(options, optionNames, 'work'),
    ...connectProblems(options),
    ...topicProblems(topic),
    ...check('createTopic', createTopic, [undefined, true, false].includes(createTopic), 'true or false'),
    ...integerProblems('partitions', options.partitions, 1, 2 ** 31 - 1),
    ...groupProblems('group', group),
    ...(group === undefined && new Set([topic].flat()).size > 1 ? ['A worker with several topics needs a group'] : []),
    ...integerProblems('concurrency', concurrency, 1, maxConcurrency),
    ...check('from', from, [undefined, 'earliest', 'latest'].includes(from), "'earliest' or 'latest'"),
    ...retryProblems(options),
    ...check('slowdown', slowdown, [undefined, true, false].includes(slowdown), 'true or false'),
    ...integerProblems('jobTimeoutMs', jobTimeoutMs, 1, maxTimerMs),
    ...check(
      'rate',
      rate,
      rate === undefined || (Number.isFinite(rate) && Number(rate) > 0),
      'jobs per second, above 0',
    ),
    ...check('deadLetters', deadLetters, [undefined, true, false].includes(deadLetters), 'true or false'),
    ...check('onError', onError, onError === undefined || typeof onError === 'function', 'a function'),
    ...check('The handler', handler, typeof handler === 'function', 'a function'),
  ]
  if (problems.length > 0) throw invalid(problems)
}

export function checkQueueOptions(options: QueueOptions & Partial<TrackedQueueOptions>): void {
  if (!isObject(options)) throw invalid(['openQueue: expected an object with bootstrapServers and topic'])
  const { topic, track } = options
  const problems = [
    ...unknownNames(options, queueNames, 'openQueue'),
    ...connectProblems(options),
    ...(typeof topic === 'string' ? topicProblems(topic) : check('topic', topic, false, 'a topic name')),
    ...integerProblems('partitions', options.partitions, 1, 2 ** 31 - 1),
    ...(track === undefined ? [] : trackProblems(track)),
  ]
  if (problems.length > 0) throw invalid(problems)
}

export function checkGroup(group: unknown): asserts group is string | undefined {
  const problems = groupProblems('group', group)
  if (problems.length > 0) throw invalid(problems)
}

export function checkLimits(limits: unknown): asserts limits is Limits {
  if (!isObject(limits)) throw invalid(check('The limits', limits, false, 'an object with rate or running'))
  const { rate, running, perPartition, newGroup } = limits as Limits
  const isRate = rate === undefined || rate === null || (Number.isFinite(rate) && Number(rate) >= minGroupRate)
  const problems = [
    ...unknownNames(limits, ['rate', 'running', 'perPartition', 'newGroup'], 'setLimits'),
    ...check('newGroup', newGroup, [undefined, true, false].includes(newGroup), 'true or false'),
    ...check('rate', rate, isRate, `jobs per second, at least ${minGroupRate}, or null to remove the limit`),
    ...integerProblems('running', running ?? undefined, 1, 2 ** 31 - 1),
    ...check('perPartition', perPartition, [undefined, true, false].includes(perPartition), 'true or false'),
  ]
  if (problems.length === 0 && rate === undefined && running === undefined)
    problems.push('setLimits needs rate or running')
  if (problems.length > 0) throw invalid(problems)
}

export function checkListOptions(state: unknown, options: ListOptions): void {
  if (!isObject(options))
    throw invalid(check('The options of list', options, false, 'an object such as { group, limit }'))
  const { group, limit, after } = options
  const isState = ['failed', 'waiting', 'running', 'scheduled'].includes(state as string)
  const isCursor = after === undefined || (typeof after === 'string' && /^-?[\d.]+:\d+:-?\d+$/.test(after))
  const problems = [
    ...check('The state', state, isState, "'failed', 'waiting', 'running' or 'scheduled'"),
    ...unknownNames(options, ['group', 'limit', 'after'], 'list'),
    ...groupProblems('group', group),
    ...integerProblems('limit', limit, 1, jobListLimits.jobs),
    ...check('after', after, isCursor, 'the next of an earlier page'),
  ]
  if (problems.length > 0) throw invalid(problems)
}

export function checkClearOptions(state: unknown, options: ClearOptions): void {
  if (!isObject(options)) throw invalid(check('The options of clear', options, false, 'an object such as { group }'))
  const problems = [
    ...check('The state', state, clearedStates.includes(state as ClearedState), "'waiting', 'scheduled' or 'failed'"),
    ...unknownNames(options, ['group'], 'clear'),
    ...groupProblems('group', options.group),
  ]
  if (problems.length > 0) throw invalid(problems)
}

export function checkRetryOptions(options: RetryJobsOptions): void {
  if (!isObject(options)) throw invalid(check('The options of retry', options, false, 'an object such as { forGroup }'))
  const problems = [...unknownNames(options, ['forGroup'], 'retry'), ...groupProblems('forGroup', options.forGroup)]
  if (problems.length > 0) throw invalid(problems)
}

export function checkJobNames(jobs: unknown, method: string): void {
  const isName = (job: unknown) => isObject(job) && typeof job.name === 'string' && typeof job.group === 'string'
  if (Array.isArray(jobs) && jobs.every(isName)) return
  throw invalid([`${method}: expected a list of jobs from list('failed'), or of objects with their name and group`])
}

export function checkWaitOptions(options: WaitOptions): void {
  if (!isObject(options)) throw invalid(check('The options of wait', options, false, 'an object such as { timeoutMs }'))
  const { timeoutMs, signal } = options as WaitOptions
  const problems = [
    ...unknownNames(options, ['timeoutMs', 'signal'], 'wait'),
    ...(timeoutMs === Number.POSITIVE_INFINITY ? [] : integerProblems('timeoutMs', timeoutMs, 1, maxTimerMs)),
    ...check(
      'signal',
      signal,
      signal === undefined || typeof signal?.addEventListener === 'function',
      'an AbortSignal',
    ),
  ]
  if (problems.length > 0) throw invalid(problems)
}

/** The milliseconds of an option `for`. Undefined if it is invalid. */
export function durationMsOf(value: unknown): number | undefined {
  const parsed =
    typeof value === 'string' ? parseDelay(value) : { ok: typeof value === 'number', ms: Math.ceil(Number(value)) }
  return parsed.ok && parsed.ms > 0 && parsed.ms <= maxDelayMs ? parsed.ms : undefined
}

export function durationProblems(name: string, value: unknown): string[] {
  return check(name, value, durationMsOf(value) !== undefined, "milliseconds above 0, or a duration such as '24h'")
}

function trackProblems(track: unknown): string[] {
  if (!isObject(track)) return check('track', track, false, "an object such as { for: '24h' }")
  return [
    ...unknownNames(track, ['group', 'for'], 'track'),
    ...groupProblems('track.group', track.group),
    ...durationProblems('track.for', track.for),
  ]
}

function groupProblems(name: string, group: unknown): string[] {
  return check(name, group, group === undefined || (isName(group) && group.trim() !== ''), 'the id of a share group')
}

export function checkStopTimeout(timeoutMs: unknown): void {
  const problems = timeoutMs === Number.POSITIVE_INFINITY ? [] : integerProblems('timeoutMs', timeoutMs, 0, maxTimerMs)
  if (problems.length > 0) throw invalid(problems)
}

function topicProblems(topic: unknown): string[] {
  const names = [topic].flat()
  if (names.length === 0 || !names.every((name) => typeof name === 'string')) {
    return check('topic', topic, false, 'a topic name, or a list of them')
  }
  return names.flatMap((name) => topicNameError(name) ?? []).map((problem) => `topic: ${problem}`)
}

export function invalid(problems: readonly string[]): QueueError {
  return new QueueError('CONFIG_INVALID', problemsText(problems))
}
