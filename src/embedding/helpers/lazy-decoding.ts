import { schemasTopic } from '../../foundation/config/index.ts'
import { timeoutOf } from './arguments.ts'
import type { BrokerRecord } from './broker-record.ts'
import type { FixtureRecord } from './fixture-records.ts'
import type { Observation } from './observation.ts'
import type { RecordSchemas } from './record-schemas.ts'
import type { ProduceOptions } from './types.ts'

/** Returns a function that decodes records for one call of a helper. A broker without `_schemas` loads no code for it. */
export function lazyDecoding(
  observation: Observation,
  timeoutMs: number,
): (records: readonly BrokerRecord[]) => Promise<void> {
  let decoding: RecordSchemas | undefined
  return async (records) => {
    if (records.length === 0 || observation.image.topics.byName(schemasTopic) === undefined) return
    decoding ??= new (await import('./record-schemas.ts')).RecordSchemas(observation, schemasTopic, timeoutMs)
    await decoding.decode(records)
  }
}

/** Writes keys and values with the schemas that `options` name, if any. Throws `ObservationError`. */
export async function lazyEncoding(
  observation: Observation,
  topic: string,
  records: readonly FixtureRecord[],
  options: ProduceOptions,
): Promise<readonly FixtureRecord[]> {
  const { keySchema, keyMessage, valueSchema, valueMessage } = options
  if ((keySchema ?? keyMessage ?? valueSchema ?? valueMessage) === undefined) return records
  const schemas = new (await import('./record-schemas.ts')).RecordSchemas(observation, schemasTopic, timeoutOf(options))
  const encodeKey = await schemas.encoderOf(topic, 'key', keySchema, keyMessage)
  const encodeValue = await schemas.encoderOf(topic, 'value', valueSchema, valueMessage)
  return records.map((record) => ({
    ...record,
    key: record.key && encodeKey(record.key),
    value: record.value && encodeValue(record.value),
  }))
}
