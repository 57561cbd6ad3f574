import { assert, type TopicPartition } from '../../../foundation/base/index.ts'
import type { AppendRules } from '../../../foundation/config/index.ts'
import { type ChargedAccount, nextTurn, offloadFor, type Timers } from '../../../foundation/platform/index.ts'
import {
  BatchView,
  codecById,
  type KafkaRecord,
  maxUnpackedBytes,
  openRecordBytesOff,
  readRecords,
} from '../../../foundation/protocol/index.ts'
import type { LogEnvironment, RecordValidator } from '../environment.ts'
import type { AppendOptions, AppendRefusal, Refused } from '../types.ts'
import { refusalOfUnreadable, type Validation } from './batch-validator.ts'

const maxRecordErrors = 100

/** Applies a topic's `AppendRules` to a client's batch, after `validateBatch`. Synchronous unless it has to wait. */
export function checkAppendRules(
  validation: Validation | Promise<Validation>,
  log: TopicPartition,
  rules: AppendRules,
  options: AppendOptions,
  environment: LogEnvironment,
): Validation | Promise<Validation> {
  if (validation instanceof Promise) {
    return validation.then((settled) => checkAppendRules(settled, log, rules, options, environment))
  }
  if (!(validation instanceof BatchView)) return validation
  const { topic } = log
  if (rules.needsCondition && options.expectedEndOffset === undefined) {
    const reason = "holds the data of Rookery's schema registry, and no other producer or registry may write to it"
    return refused('policy-violation', `Topic ${topic} ${reason} (schema.registry.store=true)`)
  }
  if (rules.isSchedule) {
    const rest = { ...rules, isSchedule: false }
    return checkAppendRules(checkScheduled(validation, log, options, environment), log, rest, options, environment)
  }
  if (rules.validatedParts.length === 0) return validation
  if (environment.checkSchemas === undefined)
    return checkSchemas(validation, topic, rules, environment, options.account)
  return environment.checkSchemas(validation.bytes, topic, rules).then((refusal) => refusal ?? validation)
}

async function checkScheduled(
  view: BatchView,
  log: TopicPartition,
  { client, account }: AppendOptions,
  environment: LogEnvironment,
): Promise<Validation> {
  assert(environment.checkScheduled !== undefined, 'a log that takes appends has a check for scheduled records')
  try {
    const recordBytes = await openRecordBytesOff(
      view,
      maxUnpackedBytes,
      offloadFor(environment.platform.offload, account),
    )
    return (await environment.checkScheduled(log.topic, log.partition, readRecords(view, recordBytes), client)) ?? view
  } catch (error) {
    return refusalOfUnreadable(error)
  }
}

type RegistryEnvironment = Pick<LogEnvironment, 'platform' | 'recordValidator'>

/** Validates the schema ids of a valid batch for a log of another thread. */
export async function schemaRefusalOf(
  batch: Buffer,
  topic: string,
  rules: AppendRules,
  environment: RegistryEnvironment,
): Promise<Refused | undefined> {
  const validation = await checkSchemas(new BatchView(batch), topic, rules, environment)
  return validation instanceof BatchView ? undefined : validation
}

function checkSchemas(
  validation: BatchView,
  topic: string,
  rules: AppendRules,
  environment: RegistryEnvironment,
  account?: ChargedAccount,
): Validation | Promise<Validation> {
  const validator = environment.recordValidator?.()
  if (validator === undefined) {
    const remedy = 'set schema.registry.listeners on every broker'
    return refused('invalid-record', `Topic ${topic} asks for schema validation, but the registry is off: ${remedy}`)
  }
  const check = new SchemaCheck(validation, topic, rules, validator, environment.platform.timers)
  if (codecById(validation.codecId) === 'none') return check.run(validation.recordBytes)
  return openRecordBytesOff(validation, maxUnpackedBytes, offloadFor(environment.platform.offload, account)).then(
    (recordBytes) => check.run(recordBytes),
    refusalOfUnreadable,
  )
}

/** A compressed batch can have millions of records. One with more than these is checked over several turns of the event loop. */
const recordsPerTurn = 10_000

class SchemaCheck {
  readonly #view: BatchView
  readonly #errorOf: (record: KafkaRecord) => string | undefined
  readonly #validator: RecordValidator
  readonly #timers: Timers

  constructor(
    view: BatchView,
    topic: string,
    { validatedParts }: AppendRules,
    validator: RecordValidator,
    timers: Timers,
  ) {
    this.#timers = timers
    this.#view = view
    this.#validator = validator
    this.#errorOf = (record) => validator.errorOf(topic, validatedParts, record)
  }

  /** A schema that another broker has just registered is unknown here at first, so an error is checked again. */
  run(recordBytes: Buffer): Validation | Promise<Validation> {
    const refusal = this.#refusal(readRecords(this.#view, recordBytes), 1)
    const conclude = (found: Refused | undefined) => (found === undefined ? this.#view : this.#checkAgain(recordBytes))
    return refusal instanceof Promise ? refusal.then(conclude) : conclude(refusal)
  }

  async #checkAgain(recordBytes: Buffer): Promise<Validation> {
    if (!(await this.#validator.refresh()))
      return refused('schemas-unavailable', 'The schema registry cannot validate records at the moment')
    const refusal = await this.#refusal(readRecords(this.#view, recordBytes), maxRecordErrors)
    if (refusal !== undefined) this.#validator.onRejected()
    return refusal ?? this.#view
  }

  /** Goes on with `records` at `batchIndex`. */
  #refusal(
    records: Iterator<KafkaRecord, void>,
    maxErrors: number,
    recordErrors: { batchIndex: number; message: string }[] = [],
    batchIndex = 0,
  ): Refused | undefined | Promise<Refused | undefined> {
    try {
      for (let step = records.next(); step.done !== true; step = records.next()) {
        const message = this.#errorOf(step.value)
        if (message !== undefined && recordErrors.push({ batchIndex, message }) === maxErrors) break
        if (++batchIndex % recordsPerTurn === 0)
          return nextTurn(this.#timers).then(() => this.#refusal(records, maxErrors, recordErrors, batchIndex))
      }
    } catch (error) {
      return refusalOfUnreadable(error)
    }
    const [first] = recordErrors
    return first && { ...refused('invalid-record', `Record ${first.batchIndex}: ${first.message}`), recordErrors }
  }
}

function refused(reason: AppendRefusal, message: string): Refused {
  return { ok: false, reason, message }
}
