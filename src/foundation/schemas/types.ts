export const schemaTypes = ['AVRO', 'JSON', 'PROTOBUF'] as const
export type SchemaType = (typeof schemaTypes)[number]

/** A schema's link to another one. `name` is the type name, URL or import path that the text uses. */
export interface SchemaReference {
  readonly name: string
  readonly subject: string
  readonly version: number
}

/** A schema with everything that parsing needs. Plain data, so it can be sent to a worker. */
export interface SchemaSource {
  readonly type: SchemaType
  /** For Protobuf: text, or a file descriptor in base64. */
  readonly text: string
  /** The direct and indirect references, each once, dependencies first. */
  readonly dependencies: readonly { readonly name: string; readonly text: string }[]
}

export interface ParsedSchema {
  /** The text that the registry stores and returns. Parsing it again gives the same text. */
  readonly storedText: string
  /** Two schemas of one type with equal references are the same schema if this is equal. */
  readonly identity: string
  /** For Protobuf with custom options: the identity of the same file without them. */
  readonly bareIdentity?: string
  readonly isFromDescriptor?: boolean
}

/** A starting point for a person who writes a key or value by hand. */
export interface SchemaExample {
  readonly json: string
  /** For Protobuf: the message of `json`, and all messages of the schema. */
  readonly messageName?: string
  readonly messageNames?: readonly string[]
}

/** Chooses a Protobuf message: by its name, or else as the one in `payload`. The default is the first. */
export interface MessageChoice {
  readonly messageName?: string
  readonly payload?: Uint8Array
}

/** Work on schemas. It runs in the offload worker, within the limits of `limits.ts`. */
export interface SchemaTasks {
  /**
   * `lenient` leaves out the checks of a new schema, which another registry may not have made.
   * Without it, a schema may have only the flaws that `previous` has.
   */
  parse(input: {
    readonly source: SchemaSource
    readonly normalize: boolean
    readonly lenient?: boolean
    readonly previous?: SchemaSource
  }): ParsedSchema
  /** The reasons why `reader` cannot read all that `writer` may write. Each names the field and the way out. */
  incompatibilities(input: { readonly reader: SchemaSource; readonly writer: SchemaSource }): readonly string[]
  /** A Protobuf schema as a file descriptor in base64. */
  serialize(input: { readonly source: SchemaSource }): string
  /** `payload` is the part after the schema id. Returns JSON text, which keeps the digits of 64-bit numbers. */
  decode(input: { readonly source: SchemaSource; readonly payload: Uint8Array }): string
  /** `decode` for the first payloads, at least one. It stops early when it has done much work. */
  decodeMany(input: {
    readonly source: SchemaSource
    readonly payloads: readonly Uint8Array[]
  }): readonly SchemaTaskResult<string>[]
  /** The reverse of `decode`. `messageName` chooses a Protobuf message; the default is the first. */
  encode(input: { readonly source: SchemaSource; readonly json: string; readonly messageName?: string }): Uint8Array
  example(input: { readonly source: SchemaSource } & MessageChoice): SchemaExample
}

export type SchemaTaskResult<T> =
  | { readonly ok: true; readonly value: T }
  | {
      readonly ok: false
      readonly reason: 'invalid-schema' | 'invalid-data' | 'limit-exceeded'
      readonly message: string
    }

/** `SchemaTasks` for callers on the event loop. Bad input never rejects. */
export type SchemaEngine = {
  readonly [Name in keyof SchemaTasks]: (
    input: Parameters<SchemaTasks[Name]>[0],
  ) => Promise<SchemaTaskResult<ReturnType<SchemaTasks[Name]>>>
}

/** The look-ups that decoding and encoding need. The state of `_schemas` has them. */
export interface SchemaLookup {
  sourceById(id: number): SchemaSource | undefined
  sourceByGuid(guid: string): SchemaSource | undefined
  /** The id of the subject's newest version that is not deleted. */
  latestId(subject: string): number | undefined
}
