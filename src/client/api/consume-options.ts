import { types } from 'node:util'
import { isObject, maxTimerMs, partitionName, type TopicPartition } from '../../foundation/base/index.ts'
import {
  check,
  deadLetterTopicOf,
  integerProblems,
  isName,
  requireValid,
  retryProblems,
  type StartOptions,
  unknownNames,
} from '../engine/index.ts'
import type { ConsumeBatchesOptions, ConsumeOptions, ReadOptions } from './consume-types.ts'
import { signalProblems, topicProblems } from './options.ts'

const sharedNames = [
  'group',
  'topics',
  'from',
  'concurrency',
  'exactlyOnce',
  'atMostOnce',
  'startOffset',
  'attempts',
  'backoff',
  'instanceId',
  'onLostPosition',
  'onError',
  'signal',
] satisfies (keyof ConsumeOptions)[]
const namesByCall = {
  consume: [...sharedNames, 'deadLetters'] satisfies (keyof ConsumeOptions)[],
  consumeBatches: [...sharedNames, 'maxRecords', 'maxWaitMs'] satisfies (keyof ConsumeBatchesOptions)[],
}
const readNames = ['partition', 'from', 'until', 'signal'] satisfies (keyof ReadOptions)[]
const maxConcurrency = 100_000

export type ConsumeCall = keyof typeof namesByCall
export type AnyConsumeOptions = ConsumeOptions & ConsumeBatchesOptions

/** Throws a `ClientError` that names every problem. */
export function checkConsumeOptions(call: ConsumeCall, options: AnyConsumeOptions, handler: unknown): void {
  if (!isObject(options as unknown)) requireValid([`${call}: expected an object with group and topics`])
  const { group, from, instanceId, onLostPosition, exactlyOnce, atMostOnce, deadLetters, startOffset, onError } =
    options
  const isId = (id: unknown) => isName(id) && id.trim() !== ''
  const isOneOf = (value: unknown, ...allowed: unknown[]) => value === undefined || allowed.includes(value)
  requireValid([
    ...unknownNames(options, namesByCall[call], call),
    ...check('group', group, isId(group), 'the id of a consumer group'),
    ...topicsProblems(options.topics),
    ...check('from', from, isOneOf(from, 'earliest', 'latest'), "'earliest' or 'latest'"),
    ...integerProblems('concurrency', options.concurrency, 1, maxConcurrency),
    ...integerProblems('maxRecords', options.maxRecords, 1, 2 ** 31 - 1),
    ...integerProblems('maxWaitMs', options.maxWaitMs, 0, maxTimerMs),
    ...retryProblems(options),
    ...check('instanceId', instanceId, instanceId === undefined || isId(instanceId), 'a string that is not empty'),
    ...check(
      'onLostPosition',
      onLostPosition,
      isOneOf(onLostPosition, 'stop', 'earliest', 'latest'),
      "'stop', 'earliest' or 'latest'",
    ),
    ...Object.entries({ exactlyOnce, atMostOnce, deadLetters }).flatMap(([name, value]) =>
      check(name, value, isOneOf(value, true, false), 'true or false'),
    ),
    ...Object.entries({ startOffset, onError }).flatMap(([name, value]) =>
      check(name, value, value === undefined || typeof value === 'function', 'a function'),
    ),
    ...signalProblems(options.signal),
    ...check('The handler', handler, typeof handler === 'function', 'a function'),
    ...conflicts(options),
  ])
}

export function checkReadOptions(topic: unknown, options: ReadOptions): void {
  if (!isObject(options as unknown)) requireValid(check('The options of read', options, false, 'an object'))
  const { partition, from = 'earliest', until, signal } = options
  const isFrom = types.isDate(from) ? from.getTime() >= 0 : isOffset(from) || from === 'earliest' || from === 'latest'
  requireValid([
    ...topicProblems(topic),
    ...unknownNames(options, readNames, 'read'),
    ...integerProblems('partition', partition, 0, 2 ** 31 - 1),
    ...check('from', from, isFrom, "'earliest', 'latest', an offset or a Date"),
    ...(typeof from === 'number' && partition === undefined ? ['from is an offset, which requires partition'] : []),
    ...check('until', until, until === undefined || until === 'end', "'end'"),
    ...signalProblems(signal),
  ])
}

export function checkStopTimeout(timeoutMs: unknown): void {
  if (timeoutMs !== Number.POSITIVE_INFINITY) requireValid(integerProblems('timeoutMs', timeoutMs, 0, maxTimerMs))
}

export function startOptionsOf({ group, from, startOffset }: ConsumeOptions): StartOptions {
  const checked = async (topicPartition: TopicPartition) => {
    const stored = await startOffset?.(topicPartition)
    const subject = `The result of startOffset for ${partitionName(topicPartition)}`
    if (stored !== undefined) requireValid(check(subject, stored, isOffset(stored), 'an offset or undefined'))
    return stored
  }
  const choices = { earliest: "from: 'earliest'", latest: "from: 'latest'" }
  return { group, from, startOffset: startOffset && checked, choices }
}

export function isOffset(value: unknown): value is number {
  return Number.isSafeInteger(value) && Number(value) >= 0
}

function topicsProblems(topics: unknown): string[] {
  if (types.isRegExp(topics)) return []
  const names = [topics].flat()
  if (names.length > 0 && names.every((name) => typeof name === 'string')) return names.flatMap(topicProblems)
  return check('topics', topics, false, 'a topic name, a list of them, or a RegExp')
}

function conflicts(options: AnyConsumeOptions): string[] {
  const { group, topics, exactlyOnce, atMostOnce, deadLetters, attempts, backoff, startOffset } = options
  const letters = deadLetterTopicOf(group)
  const rules: [boolean | undefined, string][] = [
    [atMostOnce && exactlyOnce, 'atMostOnce and exactlyOnce cannot be set together'],
    [
      atMostOnce && (attempts !== undefined || backoff !== undefined),
      'attempts and backoff cannot be set with atMostOnce, which never retries',
    ],
    [
      (atMostOnce || exactlyOnce) && startOffset !== undefined,
      "startOffset cannot be set with atMostOnce or exactlyOnce, which rely on the group's offsets",
    ],
    [deadLetters && [topics].flat().includes(letters), `deadLetters: the group would read its own topic ${letters}`],
  ]
  return rules.filter(([applies]) => applies === true).map(([, problem]) => problem)
}
