import { inspect } from 'node:util'
import { isObject, maxTimerMs, topicNameError } from '../base/index.ts'
import { parseBootstrapServers } from '../client/index.ts'
import type { ClientSecurity } from '../network/index.ts'
import { loadTlsIdentity, type NamedText, type Platform, type TlsConfig, TlsError } from '../platform/index.ts'
import { QueueError } from './errors.ts'
import type { ConnectOptions, QueueOptions, WorkOptions } from './types.ts'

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
const tlsNames = ['ca', 'cert', 'key', 'passphrase']
const mechanisms = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER']

/** The names that other Kafka clients and BullMQ use. */
const foreignNames: ReadonlyMap<string, string> = new Map([
  ['brokers', 'bootstrapServers'],
  ['bootstrapBrokers', 'bootstrapServers'],
  ['topics', 'topic'],
  ['groupId', 'group'],
  ['fromBeginning', 'from'],
  ['ssl', 'tls'],
  ['limiter', 'rate'],
  ['jobId', 'id'],
  ['cron', 'repeat'],
  ['tz', 'zone'],
  ['timezone', 'zone'],
])

export const defaultTimeoutMs = 30_000
const maxConcurrency = 100_000
const maxAttempts = 1_000_000
/** Kafka's strings have a 16-bit length. */
const maxNameBytes = 32_767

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

/** Reads the keys and certificates of checked options. Throws `QueueError`. */
export async function securityOf(options: ConnectOptions, { files, clock, timers }: Platform): Promise<ClientSecurity> {
  const { tls, sasl, timeoutMs = defaultTimeoutMs } = options
  const login =
    sasl?.mechanism === 'OAUTHBEARER' ? { ...sasl, token: () => tokenWithin(timeoutMs, sasl, timers) } : sasl
  if (tls === undefined || tls === false) return { login }
  try {
    const surroundings = { files, nowMs: clock.now(), listens: false }
    const identity = await loadTlsIdentity(tlsConfigOf(tls === true ? {} : tls), surroundings)
    return { tls: () => identity, login }
  } catch (error) {
    throw error instanceof TlsError ? invalid([error.message.replace('ssl.key.password', 'tls.passphrase')]) : error
  }
}

/** Every request of a connection waits for its login. A call that never returns would stall the worker for good. */
async function tokenWithin(
  timeoutMs: number,
  source: { token(): string | Promise<string> },
  timers: Platform['timers'],
): Promise<string> {
  const timeout = Promise.withResolvers<never>()
  const giveUp = () => timeout.reject(new Error(`sasl.token has not returned within ${timeoutMs} ms`))
  const timer = timers.set(timeoutMs, giveUp, { keepsAlive: true })
  try {
    return await Promise.race([source.token(), timeout.promise])
  } finally {
    timer.cancel()
  }
}

function tlsConfigOf({ ca, cert, key, passphrase }: Exclude<WorkOptions['tls'], boolean | undefined>): TlsConfig {
  const named = (name: string, pem: unknown): NamedText => ({ key: `tls.${name}`, text: [pem].flat().join('\n') })
  const keyStore = {
    location: undefined,
    privateKey: named('key', key),
    certificateChain: named('cert', cert),
    keyPassword: passphrase === undefined ? undefined : named('passphrase', passphrase),
  }
  return {
    keyStore: key === undefined ? undefined : keyStore,
    trustStore: ca === undefined ? undefined : { location: undefined, certificates: named('ca', ca) },
    clientAuth: 'none',
    checksHostNames: true,
    versions: ['TLSv1.2', 'TLSv1.3'],
  }
}

function connectProblems({ bootstrapServers, tls, sasl, clientId, timeoutMs }: ConnectOptions): string[] {
  return [
    ...serverProblems(bootstrapServers),
    ...tlsProblems(tls),
    ...saslProblems(sasl),
    ...check('clientId', clientId, clientId === undefined || isName(clientId), 'a string'),
    ...integerProblems('timeoutMs', timeoutMs, 1, maxTimerMs),
  ]
}

export function retryProblems({ attempts, backoff }: { attempts?: unknown; backoff?: unknown }): string[] {
  return [...integerProblems('attempts', attempts, 1, maxAttempts), ...backoffProblems(backoff)]
}

function backoffProblems(backoff: unknown): string[] {
  if (backoff === undefined || backoff === false) return []
  if (!isObject(backoff)) return check('backoff', backoff, false, 'false, or an object with initialMs and maxMs')
  const { initialMs, maxMs } = backoff
  return [
    ...unknownNames(backoff, ['initialMs', 'maxMs'], 'backoff'),
    ...integerProblems('backoff.initialMs', initialMs, 1, maxTimerMs),
    ...integerProblems('backoff.maxMs', maxMs, Number.isInteger(initialMs) ? Number(initialMs) : 1, maxTimerMs),
  ]
}

function serverProblems(servers: unknown): string[] {
  const list = [servers].flat()
  let isValid = list.every((each) => typeof each === 'string')
  try {
    if (isValid) parseBootstrapServers(list.join(','))
  } catch {
    isValid = false
  }
  return check('bootstrapServers', servers, isValid, "host:port of one or more brokers, such as 'localhost:9092'")
}

function topicProblems(topic: unknown): string[] {
  const names = [topic].flat()
  if (names.length === 0 || !names.every((name) => typeof name === 'string')) {
    return check('topic', topic, false, 'a topic name, or a list of them')
  }
  return names.flatMap((name) => topicNameError(name) ?? []).map((problem) => `topic: ${problem}`)
}

/** No value is shown, because it may be a key. */
function tlsProblems(tls: unknown): string[] {
  if (tls === undefined || typeof tls === 'boolean') return []
  if (!isObject(tls)) return [`tls must be true, false or an object with ${tlsNames.join(', ')}`]
  const isPem = (each: unknown) => (typeof each === 'string' || Buffer.isBuffer(each)) && each.includes('-----BEGIN')
  const problems = unknownNames(tls, tlsNames, 'tls')
  for (const name of ['ca', 'cert', 'key']) {
    const isValid = tls[name] === undefined || [tls[name]].flat().every(isPem)
    if (!isValid) problems.push(`tls.${name} must be PEM text: pass the content of the file, not its path`)
  }
  if ((tls.cert === undefined) !== (tls.key === undefined)) problems.push('tls.cert and tls.key must be set together')
  if (tls.passphrase !== undefined && (typeof tls.passphrase !== 'string' || tls.key === undefined)) {
    problems.push('tls.passphrase must be a string, and requires tls.key')
  }
  return problems
}

/** No value but the mechanism is shown. */
function saslProblems(sasl: unknown): string[] {
  if (sasl === undefined) return []
  if (!isObject(sasl)) return ['sasl must be an object with mechanism, username and password']
  const { mechanism } = sasl
  if (!mechanisms.includes(mechanism as string)) {
    return check('sasl.mechanism', mechanism, false, `one of ${mechanisms.join(', ')}`)
  }
  if (mechanism === 'OAUTHBEARER') {
    const problems = typeof sasl.token === 'function' ? [] : ['sasl.token must be a function that returns a token']
    return [...unknownNames(sasl, ['mechanism', 'token'], 'sasl'), ...problems]
  }
  const missing = ['username', 'password'].filter((name) => typeof sasl[name] !== 'string' || sasl[name] === '')
  return [
    ...unknownNames(sasl, ['mechanism', 'username', 'password'], 'sasl'),
    ...missing.map((name) => `sasl.${name} must be a string that is not empty`),
  ]
}

export function unknownNames(object: object, names: readonly string[], owner: string): string[] {
  return Object.keys(object)
    .filter((name) => !names.includes(name))
    .map((name) => {
      const meant = names.find((each) => each === foreignNames.get(name) || each.toLowerCase() === name.toLowerCase())
      const help = meant === undefined ? `expected ${names.join(', ')}` : `did you mean ${meant}?`
      return `${name} is not an option of ${owner}: ${help}`
    })
}

function integerProblems(name: string, value: unknown, min: number, max: number): string[] {
  const isValid = value === undefined || (Number.isInteger(value) && Number(value) >= min && Number(value) <= max)
  return check(name, value, isValid, `a whole number between ${min} and ${max}`)
}

export function check(name: string, value: unknown, isValid: boolean, expected: string): string[] {
  return isValid ? [] : [`${name} must be ${expected}, got ${inspect(value, { depth: 0, maxStringLength: 100 })}`]
}

export function invalid(problems: readonly string[]): QueueError {
  const list = [`${problems.length} options cannot be used:`, ...problems].join('\n  - ')
  return new QueueError('CONFIG_INVALID', problems.length === 1 ? problems[0]! : list)
}

function isName(value: unknown): value is string {
  return typeof value === 'string' && Buffer.byteLength(value) <= maxNameBytes
}
