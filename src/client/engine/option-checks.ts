/** Checks of the options of `rookery/client` and `rookery/queue`. Each returns one sentence for each problem. */
import { inspect } from 'node:util'
import { isObject, maxTimerMs } from '../../foundation/base/index.ts'
import { ClientError } from './client-error.ts'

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
  ['deduplication', 'unique'],
  ['ttl', 'for'],
  ['concurrency', 'running'],
  ['cron', 'repeat'],
  ['tz', 'zone'],
  ['timezone', 'zone'],
])

const maxAttempts = 1_000_000
/** Kafka's strings have a 16-bit length. */
const maxNameBytes = 32_767

/** Throws one `ClientError` that names all problems, if there are any. */
export function requireValid(problems: readonly string[]): void {
  if (problems.length > 0) throw new ClientError('CONFIG_INVALID', problemsText(problems))
}

export function problemsText(problems: readonly string[]): string {
  return problems.length === 1
    ? problems[0]!
    : [`${problems.length} options cannot be used:`, ...problems].join('\n  - ')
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

export function integerProblems(name: string, value: unknown, min: number, max: number): string[] {
  const isValid = value === undefined || (Number.isInteger(value) && Number(value) >= min && Number(value) <= max)
  return check(name, value, isValid, `a whole number between ${min} and ${max}`)
}

export function check(name: string, value: unknown, isValid: boolean, expected: string): string[] {
  return isValid ? [] : [`${name} must be ${expected}, got ${inspect(value, { depth: 0, maxStringLength: 100 })}`]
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

export function isName(value: unknown): value is string {
  return typeof value === 'string' && Buffer.byteLength(value) <= maxNameBytes
}
