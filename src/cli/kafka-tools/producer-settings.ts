import type { Codec } from '../../foundation/protocol/index.ts'
import { UsageError } from '../exit.ts'
import type { Properties } from '../settings.ts'

export const codecs: readonly Codec[] = ['none', 'gzip', 'snappy', 'lz4', 'zstd']

/** The client settings `compression.type` and `acks`. A tool's own flags win over them. */
export function producerSettings(
  client: Properties,
  codecName = client.get('compression.type')?.trim() ?? 'none',
  acksText = client.get('acks')?.trim() ?? 'all',
): { readonly codec: Codec; readonly acks: -1 | 0 | 1 } {
  const codec = codecs.find((each) => each === codecName)
  if (codec === undefined) throw new UsageError(`Compression ${codecName}: expected ${codecs.join(', ')}`)
  const acks = acksText === 'all' ? -1 : Number(acksText)
  if (acks !== -1 && acks !== 0 && acks !== 1) throw new UsageError(`acks=${acksText}: expected all, -1, 0 or 1`)
  return { codec, acks }
}
