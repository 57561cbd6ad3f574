/**
 * schemas: Avro, JSON Schema and Protobuf schemas, and the records that they describe. It has no I/O; the REST API is in
 * `broker/schema-registry/`.
 *
 * In reading order: `SchemaSource` is a schema with its references; `SchemaEngine` parses, compares, decodes and encodes;
 * `frameOf` finds the schema that a key or value names; `RecordDecoder` decodes records from `_schemas` alone.
 * Each type has a directory that implements `SchemaFormat`, and `topic/` has the records of `_schemas`.
 *
 * Schemas and records come from users. So all work on them runs in an offload worker within `limits.ts`, and bad input
 * is a result, never a rejection. Nothing opens a URL or a file that a schema names. The parsers and their libraries
 * load with the first task.
 *
 * The parsers, comparisons and codecs are our own. A registry must store exact forms and bound its work, and the libraries
 * that were tried do neither.
 *
 * | bytes of a key or value | meaning                                                        |
 * |-------------------------|----------------------------------------------------------------|
 * | 0                       | 0 if an id follows, 1 if a guid follows                        |
 * | 1 to 4, or 1 to 16      | the id, big-endian, or the guid                                |
 * | the rest                | the data; for Protobuf, the indexes of its message come first  |
 */
export { createEncoder, createSchemaEngine } from './engine.ts'
export { framed, frameOf, type RecordPart } from './framing.ts'
export { withoutComments } from './json-text.ts'
export { schemaLimits } from './limits.ts'
export { type Decoded, type DecodedParts, RecordDecoder } from './record-decoder.ts'
export {
  type ParsedSchema,
  type SchemaEngine,
  type SchemaExample,
  type SchemaReference,
  type SchemaSource,
  type SchemaTaskResult,
  type SchemaType,
  schemaTypes,
} from './types.ts'
