/** The slices that the former cluster has uploaded for a tiered partition. */
import type { ObjectStore } from '../../foundation/platform/index.ts'
import { decodeFooter, type SliceName, sliceNameOf } from '../../storage/tiered/slices/index.ts'
import type { Segment } from './batch-cursor.ts'
import type { BestReplica } from './best-replica.ts'

/**
 * Returns the slices of the replica's history, and the prefixes of their topic. The cluster id in their keys is not
 * needed, because topic ids are unique.
 */
export async function findUploaded(
  store: ObjectStore,
  topicId: string,
  replica: BestReplica,
): Promise<{ segments: Segment[]; prefixes: string[] }> {
  const slices: (SliceName & { readonly key: string; readonly sizeBytes: number })[] = []
  const prefixes: string[] = []
  for (const clusterId of await store.listTop('tiered/')) {
    const root = `tiered/${clusterId}/`
    const list = () => store.list(`${root}${topicId}/${replica.log.partition}/${replica.tieringGeneration}/`)
    let objects = await list()
    // Offsets that a refill has passed over cannot be filled later, so one empty listing is not enough.
    if (objects.length === 0 && replica.startOffset < replica.localStartOffset) objects = await list()
    const keys = new Set(objects.map(({ key }) => key))
    if (objects.length > 0) prefixes.push(`${root}${topicId}/`)
    for (const { key, sizeBytes } of objects) {
      const name = sliceNameOf(key.slice(root.length))
      if (name !== undefined && !keys.has(`${key}.abandoned`)) slices.push({ ...name, key, sizeBytes })
    }
  }
  const segments: Segment[] = []
  // Two leaders write overlapping slices.
  for (const slice of slices.sort((a, b) => a.firstOffset - b.firstOffset || b.endOffset - a.endOffset)) {
    const maxEndOffset = Math.min(slice.endOffset, replica.endOfEpoch(slice.leaderEpoch))
    if (maxEndOffset <= Math.max(slice.firstOffset, segments.at(-1)?.maxEndOffset ?? 0)) continue
    segments.push({
      baseOffset: slice.firstOffset,
      mayBeginEarlier: true,
      maxEndOffset,
      sizeBytes: slice.sizeBytes,
      async *chunks() {
        // A byte that is no batch reads as damage, and an empty slice would not.
        const content = (await store.get(slice.key)) ?? Buffer.alloc(1)
        yield content.subarray(0, decodeFooter(content)?.position)
      },
    })
  }
  return { segments, prefixes }
}
