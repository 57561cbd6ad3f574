import type { NodeView } from '../../../broker/node/index.ts'
import type { Cluster, FetchedRecord } from '../../../client/engine/index.ts'
import { RookeryError, type Uuid } from '../../../foundation/base/index.ts'
import { schemasTopic } from '../../../foundation/config/index.ts'
import type { DecodedParts, RecordDecoder } from '../../../foundation/schemas/index.ts'
import { SchemaState } from '../../../foundation/schemas/topic/index.ts'
import type { CallContext } from './call.ts'
import { readGently } from './gentle-reader.ts'
import { readableRanges } from './ranges.ts'

export interface DecodedRecord extends FetchedRecord {
  readonly decoded?: DecodedParts | undefined
}

export type Decode = (records: readonly FetchedRecord[]) => Promise<readonly DecodedRecord[]>

/** Bounds the work and the memory for one slice of records. */
const maxLongTasks = 16
/** One call of the schema screens reads `_schemas` for about this long. */
const maxStepMs = 1500

/** Each console's copy of `_schemas`. It is read when a record first names a schema, or a screen shows schemas. */
const decoders = new WeakMap<
  NodeView,
  { readonly topicId: Uuid; readonly leaderEpoch: number; readonly decoder: RecordDecoder }
>()

/** Returns the function that decodes the records of one call, or undefined if the cluster has no schemas. */
export async function decodingFor(context: CallContext, cluster: Cluster): Promise<Decode | undefined> {
  const decoder = await decoderOf(context)
  if (decoder === undefined) return undefined
  const readSchemas = async () => {
    const { problems } = await readInto(decoder, cluster, context, () => true)
    // The records are still shown, as bytes.
    if (problems.length > 0) context.logger.debug({ reason: problems[0] }, 'schemas cannot be read')
  }

  // Once is enough: a schema is older than its records, and a call reads only records that existed when it began.
  let reading: Promise<void> | undefined
  const catchUp = () => {
    reading ??= readSchemas()
    return reading
  }
  return async (records) => {
    const results = await decoder.decode(records, { catchUp, maxLongTasks })
    return records.map((record, index) => ({ ...record, decoded: results[index] }))
  }
}

export interface SchemasCopy {
  readonly state: SchemaState
  /** Changes whenever `state` does. */
  readonly nextOffset: number
  /** The end of `_schemas` was not reached in time. The next call goes on from there. */
  readonly isLoading: boolean
  /** The reasons why `state` may be out of date. */
  readonly problems: readonly string[]
}

/** Brings the copy of `_schemas` up to date. It is empty if there is no such topic. */
export async function currentSchemas(context: CallContext): Promise<SchemasCopy> {
  const decoder = await decoderOf(context)
  if (decoder === undefined) return { state: new SchemaState(), nextOffset: 0, isLoading: false, problems: [] }
  const { clock } = context.platform
  const endMs = clock.monotonic() + maxStepMs
  const startOffset = decoder.nextOffset
  // Every step makes progress, however slow the node is.
  const mayGoOn = () => decoder.nextOffset === startOffset || clock.monotonic() < endMs
  const progress = await context.withClient((cluster) => readInto(decoder, cluster, context, mayGoOn))
  return { state: decoder.state, nextOffset: decoder.nextOffset, ...progress }
}

async function decoderOf({ node, platform }: CallContext): Promise<RecordDecoder | undefined> {
  const topic = node.image?.topics.byName(schemasTopic)
  if (topic === undefined) return undefined
  const { topicId } = topic
  const { leader, leaderEpoch } = topic.partitions[0]!
  const { createSchemaEngine, RecordDecoder } = await import('../../../foundation/schemas/index.ts')
  const known = decoders.get(node)
  // A new leader may have been elected uncleanly, and have other schemas at the same offsets.
  if (known?.topicId !== topicId || (leader >= 0 && known.leaderEpoch !== leaderEpoch)) {
    decoders.set(node, { topicId, leaderEpoch, decoder: new RecordDecoder(createSchemaEngine(platform.offload)) })
  }
  return decoders.get(node)!.decoder
}

async function readInto(
  decoder: RecordDecoder,
  cluster: Cluster,
  { platform }: CallContext,
  mayGoOn: () => boolean,
): Promise<Pick<SchemasCopy, 'isLoading' | 'problems'>> {
  const failure = (reason: string) => ({
    isLoading: false,
    problems: [`Schemas may be missing or out of date: ${reason}`],
  })
  try {
    const { ranges } = await readableRanges(cluster, [schemasTopic], 0)
    if (ranges.length === 0) return failure(`The topic ${schemasTopic} has no leader`)
    const unread = ranges.map((range) => ({ ...range, nextOffset: Math.max(range.nextOffset, decoder.nextOffset) }))
    const { finished } = await readGently(cluster, platform, unread, {
      take: (records) => decoder.apply(records),
      mayGoOn,
    })
    return { isLoading: finished.size === 0 && !mayGoOn(), problems: [] }
  } catch (error) {
    if (!(error instanceof RookeryError)) throw error
    return failure(error.message)
  }
}
