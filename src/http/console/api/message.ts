import { ClusterUnreachableError, type FetchedRecord } from '../../../client/engine/index.ts'
import { UsageError } from '../../../foundation/base/index.ts'
import type { CallContext } from './call.ts'
import { decodingFor } from './decoding.ts'
import { readGently, recordBytes } from './gentle-reader.ts'
import { requireSameTopic } from './image.ts'
import type { Input } from './input.ts'
import { type Message, maxShownHeaders, shortened } from './preview.ts'
import { readableRanges } from './ranges.ts'

const maxWholeBytes = 4 * 1024 * 1024
const wholeLimits = { valueBytes: maxWholeBytes, fieldBytes: maxWholeBytes, headers: maxShownHeaders }
const beginningLimits = { valueBytes: 16 * 1024, fieldBytes: 4096, headers: 200 }

/** One record: whole, or the beginning of each of its parts if it is large. */
export async function message(input: Input, context: CallContext): Promise<Message & { readonly topicId: string }> {
  const { record, topicId } = await readRecord(input, context, true)
  return { ...shortened(record, recordBytes(record) <= maxWholeBytes ? wholeLimits : beginningLimits), topicId }
}

/** The exact bytes of a record's key or value. */
export async function download(input: Input, context: CallContext): Promise<Buffer> {
  const part = input.oneOf('part', ['key', 'value'])
  return (await readRecord(input, context, false)).record[part] ?? Buffer.alloc(0)
}

function readRecord(
  input: Input,
  context: CallContext,
  decodes: boolean,
): Promise<{ record: FetchedRecord; topicId: string }> {
  const { withClient, platform } = context
  const partition = input.number('partition')
  const offset = input.offset('offset')
  return withClient(async (cluster) => {
    const topicId = await requireSameTopic(cluster, input)
    const [range] = (await readableRanges(cluster, [input.text('topic')], partition)).ranges
    if (range === undefined)
      throw new ClusterUnreachableError(`Partition ${partition} cannot be read now`, { retriable: true })
    const missing = (reason: string) =>
      new UsageError(`Partition ${partition} has no readable message at offset ${offset}: ${reason}`)
    if (offset < range.nextOffset) throw missing(`the messages before offset ${range.nextOffset} were deleted`)
    if (offset >= range.endOffset) throw missing(`the next message will get offset ${range.endOffset}`)
    let found: FetchedRecord | undefined
    const { oversized } = await readGently(
      cluster,
      platform,
      [{ ...range, nextOffset: offset, endOffset: offset + 1 }],
      {
        take: ([record]) => {
          found = record
        },
        decode: decodes ? await decodingFor(context, cluster) : undefined,
        mayGoOn: () => true,
      },
    )
    if (found !== undefined) return { record: found, topicId }
    throw missing(
      oversized === undefined
        ? 'it was compacted away, or it is a transaction marker'
        : 'its batch is too large to decompress here. rookery consume reads it',
    )
  })
}
