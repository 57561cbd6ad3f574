/**
 * schemas/topic: the records of the topic `_schemas`, and the state that they add up to. The format is that of Confluent's
 * registry, so either can continue the other's topic. Keys and values are JSON. A null value removes the key's entry.
 *
 * | keytype        | key has          | value has                                                     |
 * |----------------|------------------|---------------------------------------------------------------|
 * | SCHEMA         | subject, version | subject, version, id, schemaType, references, schema, deleted |
 * | CONFIG         | subject or null  | compatibilityLevel, normalize                                 |
 * | MODE           | subject or null  | mode                                                          |
 * | DELETE_SUBJECT | subject          | version: this one and all before it are soft-deleted          |
 * | CLEAR_SUBJECT  | subject or null  | nothing of use: the soft-deleted versions are dropped         |
 * | NOOP           | `__last_id`      | id: the highest id ever given. Only Rookery reads it          |
 *
 * Invariants:
 * - A compacted topic gives the same state as the whole one.
 * - Compaction compares the bytes of keys, and registries have spelled one key in several ways. So a change is written
 *   under every spelling that was read.
 */
export {
  guidOf,
  type SchemaContent,
  type SchemasRecord,
  type SchemaVersion,
  type Scope,
  type StoredFields,
} from './records.ts'
export { SchemaState } from './schema-state.ts'
export { configOf, type Level, levels, modeOf, modes, oneOf } from './settings.ts'
