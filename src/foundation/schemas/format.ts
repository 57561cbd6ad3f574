import type { MessageChoice, SchemaExample, SchemaSource } from './types.ts'

/** The operations of one schema type. `Schema` is its parsed form. Each throws `RefusalError` for bad input. */
export interface SchemaFormat<Schema> {
  /** Makes only the checks that the other operations need, because another registry may have stored the text. */
  read(source: SchemaSource): Schema
  /**
   * Makes the remaining checks of a new schema, which Confluent's registry omits. `onFlaw` gets each problem, and by default
   * throws. A message names no line, so a flaw has the same message in the schema's next version.
   */
  check(schema: Schema, onFlaw?: (message: string) => void): void
  /** Two schemas are the same if their `canonicalText` is equal. `bareText` gives `ParsedSchema.bareIdentity`. */
  store(
    schema: Schema,
    normalize: boolean,
  ): {
    readonly storedText: string
    readonly canonicalText: string
    readonly bareText?: string
    readonly isFromDescriptor?: boolean
  }
  incompatibilities(reader: Schema, writer: Schema): readonly string[]
  decode(schema: Schema, payload: Buffer): string
  encode(schema: Schema, json: string, messageName: string | undefined): Uint8Array
  example(schema: Schema, choice: MessageChoice): SchemaExample
}
