import { isObject, maxTimerMs, topicNameError } from '../../foundation/base/index.ts'
import {
  check,
  connectProblems,
  integerProblems,
  isName,
  problemsText,
  retryProblems,
  unknownNames,
} from '../engine/index.ts'
import { QueueError } from './errors.ts'
import type { QueueOptions, WorkOptions } from './types.ts'

const optionNames = [
  'bootstrapServers',
  'topic',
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
  'tls',
  'sasl',
  'clientId',
  'timeoutMs',
] satisfies (keyof QueueOptions)[]

const maxConcurrency = 100_000
/** Throws a `QueueError` that names every problem. */
export function checkOptions(options: WorkOptions, handler: unknown): void {
  if (!isObject(options)) throw invalid([`work: expected an object with bootstrapServers, topic and group`])
  const { topic, group, concurrency, from, onError, slowdown, jobTimeoutMs, rate, deadLetters } = options
  const problems = [
    ...unknownNames(options, optionNames, 'work'),
    ...connectProblems(options),
    ...topicProblems(topic),
    ...check('group', group, isName(group) && group.trim() !== '', 'the id of a share group'),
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

export function checkQueueOptions(options: QueueOptions): void {
  if (!isObject(options)) throw invalid(['openQueue: expected an object with bootstrapServers and topic'])
  const { topic } = options
  const problems = [
    ...unknownNames(options, queueNames, 'openQueue'),
    ...connectProblems(options),
    ...(typeof topic === 'string' ? topicProblems(topic) : check('topic', topic, false, 'a topic name')),
  ]
  if (problems.length > 0) throw invalid(problems)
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
