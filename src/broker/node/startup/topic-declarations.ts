import { maxRecordsPerRequest } from '../../../control-plane/controller/index.ts'
import {
  type Admin,
  type CreateTopicRequest,
  type CreateTopicResult,
  untilOutcomeKnown,
} from '../../../control-plane/coordination/index.ts'
import { helpFor, topicNameError } from '../../../foundation/base/index.ts'
import { ConfigError, type ConfigProblem, shortened, validateTopicOverrides } from '../../../foundation/config/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'
import { isTooEarly } from './forming-cluster.ts'

/** A topic to create at the start: 'orders', 'orders:3' for three partitions, or an object. */
export type TopicDeclaration =
  | string
  | {
      readonly name: string
      /** `num.partitions` when left out. */
      readonly partitions?: number
      /** `default.replication.factor` when left out. */
      readonly replicationFactor?: number
      /** Topic configs under Kafka's keys. */
      readonly configs?: Readonly<Record<string, string | number | boolean>>
    }

/** Time limit for creating one portion of topics. */
const createTimeoutMs = 30_000
const maxTopicsPerPortion = 2500
/** A longer list is almost certainly the wrong file, and the topics would outlive the mistake. */
const maxDeclaredTopics = 100_000

/**
 * The topics of a text such as `orders:3,payments,audit:1:cleanup.policy=compact;retention.ms=-1`: names, each with an
 * optional number of partitions and configs. `location` names the text in errors: `ROOKERY_TOPICS`, `--topic`. Throws
 * `ConfigError`.
 */
export function parseTopicList(text: string, location: string): CreateTopicRequest[] {
  const problems: ConfigProblem[] = []
  const parts = text.split(',').map((part) => part.trim())
  const declarations = parts.filter((part) => part !== '').map((part) => parseDeclaration(part, location, problems))
  if (problems.length > 0) throw new ConfigError(problems)
  return topicRequests(declarations, location)
}

/** Parses `name:partitions:configs`. No topic name has a colon. */
function parseDeclaration(
  text: string,
  location: string,
  problems: ConfigProblem[],
): Exclude<TopicDeclaration, string> {
  const [name = '', partitions = '', ...rest] = text.split(':')
  const configs = parseConfigs(rest.join(':'), text, location, problems)
  if (/^\d{1,6}$/.test(partitions)) return { name, partitions: Number(partitions), configs }
  if (partitions !== '')
    problems.push({
      key: undefined,
      message: `${location}: ${text}: the partition count must be a number, as in ${name}:3`,
    })
  return { name, configs }
}

/**
 * The topics of a JSON file: a list of names, or of objects with `name`, `partitions` and `configs`. Throws
 * `ConfigError`.
 */
export function parseTopicsFile(text: string, fileName: string): CreateTopicRequest[] {
  let content: unknown
  try {
    content = parseWithLongs(text)
  } catch (error) {
    throw new ConfigError([{ key: undefined, message: `${fileName} is not JSON: ${(error as Error).message}` }])
  }
  if (!Array.isArray(content)) {
    const message = `${fileName}: expected a list of names, or of objects with name, partitions and configs`
    throw new ConfigError([{ key: undefined, message }])
  }
  return topicRequests(content, fileName)
}

/** Settings such as retention.bytes are 64-bit. A whole number that a double would round becomes text. */
function parseWithLongs(text: string): unknown {
  return JSON.parse(text, (_key, value: unknown, context?: { readonly source?: string }) =>
    !Number.isSafeInteger(value) && /^-?\d+$/.test(context?.source ?? '') ? context?.source : value,
  )
}

/**
 * Validates and converts declarations, which may come from JavaScript or a file. Throws one ConfigError that names
 * every problem.
 */
export function topicRequests(declarations: readonly TopicDeclaration[], location: string): CreateTopicRequest[] {
  if (declarations.length > maxDeclaredTopics) {
    const message = `${location}: ${declarations.length} topics: expected at most ${maxDeclaredTopics}`
    throw new ConfigError([{ key: undefined, message }])
  }
  const problems: ConfigProblem[] = []
  const requests = declarations.flatMap((declaration): CreateTopicRequest[] => {
    if (!isDeclaration(declaration, location, problems)) return []
    const {
      name,
      partitions = -1,
      replicationFactor = -1,
      configs = {},
    } = typeof declaration === 'string' ? parseDeclaration(declaration, location, problems) : declaration
    const texts = new Map(Object.entries(configs).map(([key, value]) => [key, String(value)]))
    const nameError = topicNameError(name)
    if (nameError !== undefined) problems.push({ key: undefined, message: `${location}: ${nameError}` })
    if (1 + Number(partitions) + texts.size > maxRecordsPerRequest) {
      const message = `${location}: topic ${name}: ${partitions} partitions: expected fewer than ${maxRecordsPerRequest}, its configs included`
      problems.push({ key: undefined, message })
    }
    const problem = validateTopicOverrides(texts)
    if (problem !== undefined)
      problems.push({ key: problem.key, message: `${location}: topic ${name}: ${problem.message}` })
    if (partitions !== -1 && (!Number.isInteger(partitions) || partitions < 1)) {
      problems.push({
        key: undefined,
        message: `${location}: topic ${name}: ${JSON.stringify(partitions)} partitions: ${allowedCount(partitions)}`,
      })
    }
    if (replicationFactor !== -1 && !(Number.isInteger(replicationFactor) && replicationFactor >= 1)) {
      const message = `${location}: topic ${name}: ${JSON.stringify(replicationFactor)} replicas: ${allowedCount(replicationFactor)}`
      problems.push({ key: undefined, message })
    }
    return [{ name, partitionCount: partitions, replicationFactor, configs: texts }]
  })
  for (const [name, { length }] of Map.groupBy(requests, (request) => request.name)) {
    if (length > 1) problems.push({ key: undefined, message: `${location}: topic ${name} is declared twice` })
  }
  if (problems.length > 0) throw new ConfigError(problems)
  return requests
}

/**
 * Creates what isn't there yet; a topic that is there stays as it is. Throws `ConfigError` when one can't be created.
 */
export async function createDeclaredTopics(
  admin: Admin,
  requests: readonly CreateTopicRequest[],
  logger: Logger,
): Promise<void> {
  const refused: { readonly name: string; readonly message: string }[] = []
  const results = await createInPortions(admin, requests)
  for (const result of results.filter((each) => !isTooEarly(each))) {
    if (result.ok) logger.info({ topic: result.name, partitions: result.partitionCount }, 'declared topic created')
    else if (result.reason !== 'topic-exists') refused.push(result)
  }
  const problems = [...Map.groupBy(refused, ({ message }) => message)].map(([message, topics]) => {
    const more = topics.length > 1 ? ` and ${topics.length - 1} more` : ''
    return { key: undefined, message: `Declared topic ${topics[0]!.name}${more}: ${message}` }
  })
  if (problems.length > 0) throw new ConfigError(problems)
  const early = results.find(isTooEarly)
  if (early?.ok !== false) return
  logger.warn({ reason: early.message }, 'declared topics wait for more brokers')
  const left = requests.filter((_request, i) => isTooEarly(results[i]!))
  await createDeclaredTopics(admin, left, logger)
}

/** Halves the list until the controller accepts its size, which depends on the controller's `num.partitions`. */
async function createInPortions(
  admin: Admin,
  requests: readonly CreateTopicRequest[],
): Promise<readonly CreateTopicResult[]> {
  if (requests.length === 0) return []
  if (requests.length <= maxTopicsPerPortion) {
    const results = await untilOutcomeKnown(() => admin.createTopics(requests, { timeoutMs: createTimeoutMs }))
    const isTooLarge = results.every((result) => !result.ok && result.reason === 'policy-violation')
    if (!isTooLarge || requests.length === 1) return results
  }
  const half = requests.length >> 1
  const first = await createInPortions(admin, requests.slice(0, half))
  return first.concat(await createInPortions(admin, requests.slice(half)))
}

function allowedCount(given: unknown): string {
  return `expected 1 or more${typeof given === 'string' ? ', as a number without quotes' : ''}`
}

function parseConfigs(text: string, part: string, location: string, problems: ConfigProblem[]): Record<string, string> {
  const configs: Record<string, string> = {}
  for (const setting of text.split(';').map((setting) => setting.trim())) {
    if (setting === '') continue
    const equals = setting.indexOf('=')
    if (equals < 1) {
      problems.push({ key: undefined, message: `${location}: ${part}: configs are key=value, separated by semicolons` })
    } else {
      configs[setting.slice(0, equals)] = setting.slice(equals + 1)
    }
  }
  return configs
}

const fieldNames: ReadonlySet<string> = new Set(['name', 'partitions', 'replicationFactor', 'configs'])

/** True if `value` is usable as a declaration. Adds its problems and unknown fields to `problems`. */
function isDeclaration(value: unknown, location: string, problems: ConfigProblem[]): value is TopicDeclaration {
  if (typeof value === 'string') return true
  const report = (message: string) => problems.push({ key: undefined, message: `${location}: ${message}` })
  const allowed = [...fieldNames].join(', ')
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    report(`${shortened(JSON.stringify(value) ?? String(value))}: expected a name, or an object with ${allowed}`)
    return false
  }
  const { name, configs } = value as Readonly<Record<string, unknown>>
  const title = typeof name === 'string' ? `topic ${name}` : shortened(JSON.stringify(value))
  for (const field of Object.keys(value)) {
    if (fieldNames.has(field)) continue
    report(`${title}: ${shortened(field)} is not a topic field: ${helpFor(field, fieldNames)}`)
  }
  const hasConfigs =
    configs === undefined || (typeof configs === 'object' && configs !== null && !Array.isArray(configs))
  if (typeof name !== 'string') report(`${title}: name: expected a string`)
  if (!hasConfigs) report(`${title}: configs: expected an object such as {"retention.ms": 60000}`)
  return typeof name === 'string' && hasConfigs
}
