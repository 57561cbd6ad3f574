import { type Offset, type ProducerId, Slots } from '../../../foundation/base/index.ts'
import {
  type HeapBudget,
  type Offload,
  Pacer,
  pause,
  type Time,
  type Timers,
} from '../../../foundation/platform/index.ts'
import {
  BatchView,
  codecById,
  maxUnpackedBytes,
  openRecordBytesOff,
  readMarker,
  readRecords,
} from '../../../foundation/protocol/index.ts'
import type { PartitionStore, StoreBounds } from './ports.ts'
import type { Shard } from './shard.ts'
import type { RecordCodec, StateMachine } from './state-machine.ts'
import { findSuperseded, isPlain } from './superseded.ts'

/** Bytes asked of the store at once. */
const readBytes = 1 << 20
/** Polling interval while the high watermark is below the log end at the start of the load. */
const commitPollMs = 10
/** Records between two clock reads. */
const recordsPerLook = 64

interface LoadTools<R> {
  readonly store: PartitionStore
  readonly codec: RecordCodec<R>
  readonly timers: Timers
  readonly offload: Offload
  readonly heap?: { readonly budget: HeapBudget } | undefined
}

/** Shared by all loads. They run in arrival order, so that some partitions become available early. */
export interface LoadTurns {
  readonly slots: Slots
  readonly pacer: Pacer
}

/** Four loads are enough that one reads while another replays, and each keeps a chunk of its log in memory. */
export function loadTurns(time: Time): LoadTurns {
  return { slots: new Slots(4), pacer: new Pacer(time) }
}

/**
 * Replays a partition into the shard's machine, up to the log's end as it was at the call. Gives up quietly when the shard
 * is closed. Rejects when the log cannot be read or holds what the codec cannot, or when the state does not fit
 * into the heap.
 */
export async function loadShard<M extends StateMachine<R, E, K>, R, E, K>(
  shard: Shard<M, R, E, K>,
  tools: LoadTools<R>,
  turns: LoadTurns,
): Promise<'not-leader' | Loaded> {
  const { store } = tools
  const bounds = store.bounds(shard.partition, shard.leaderEpoch)
  if (bounds === undefined) return 'not-leader'
  if (bounds.startOffset === bounds.logEndOffset) return { records: 0, bytes: 0 }
  await turns.slots.enter()
  try {
    return await replayUpTo(bounds, shard, tools, turns)
  } finally {
    turns.slots.leave()
  }
}

interface Loaded {
  readonly records: number
  readonly bytes: number
}

async function replayUpTo<M extends StateMachine<R, E, K>, R, E, K>(
  bounds: StoreBounds,
  shard: Shard<M, R, E, K>,
  tools: LoadTools<R>,
  turns: LoadTurns,
): Promise<'not-leader' | Loaded> {
  const { partition, leaderEpoch } = shard
  const { store, timers } = tools
  const loaded = { records: 0, bytes: 0 }
  let position = bounds.startOffset
  while (position < bounds.logEndOffset && shard.phase === 'loading') {
    // Taken before the read: an empty response then means that nothing is left below this offset (compaction leaves gaps).
    const committed = store.bounds(partition, leaderEpoch)
    if (committed === undefined) return 'not-leader'
    const chunks = await store.read(partition, leaderEpoch, position, readBytes)
    if (chunks === 'not-leader') return 'not-leader'
    for (const chunk of chunks) {
      const read = await replayChunk(shard, chunk, tools, turns.pacer)
      loaded.records += read.records
      loaded.bytes += chunk.length
      position = read.nextOffset
      shard.measure()
      const leftRatio = Math.max(0, bounds.logEndOffset - position) / (position - bounds.startOffset)
      tools.heap?.budget.checkFit(leftRatio * (shard.machine.sizeBytes ?? 0))
    }
    if (chunks.length > 0) continue
    if (store.bounds(partition, leaderEpoch) === undefined) return 'not-leader'
    if (committed.highWatermark >= bounds.logEndOffset) break
    turns.slots.leave()
    await pause(timers, commitPollMs)
    await turns.slots.enter()
  }
  return loaded
}

/** The batches of a chunk share time slices. One turn of a busy event loop for each small batch would take minutes. */
async function replayChunk<M extends StateMachine<R, E, K>, R, E, K>(
  shard: Shard<M, R, E, K>,
  chunk: Buffer,
  { codec, offload }: LoadTools<R>,
  pacer: Pacer,
): Promise<{ readonly records: number; readonly nextOffset: Offset }> {
  let records = 0
  await pacer.nextTurn()
  const superseded = findSuperseded(chunk, codec)
  let plainCount = 0
  const batch = new BatchView(chunk)
  for (let position = 0; position < chunk.length; position += batch.sizeBytes) {
    batch.moveTo(chunk, position)
    if (batch.isControl) {
      const marker = readMarker(batch)
      if (marker !== undefined) shard.machine.transactional?.end(marker.producerId, marker.result)
      continue
    }
    const mayBeSuperseded = isPlain(batch)
    if (mayBeSuperseded && areAllSet(superseded, plainCount, batch.recordCount)) {
      plainCount += batch.recordCount
      records += batch.recordCount
      continue
    }
    const producerId = batch.isTransactional ? (batch.producerId as ProducerId) : undefined
    let { recordBytes } = batch
    if (codecById(batch.codecId) !== 'none') {
      recordBytes = await openRecordBytesOff(batch, maxUnpackedBytes, offload)
      await pacer.nextTurn()
    }
    for (const { key, value } of readRecords(batch, recordBytes)) {
      if (shard.phase !== 'loading') break
      const isSuperseded = mayBeSuperseded && superseded[plainCount++] === 1
      const record = key === null || isSuperseded ? undefined : codec.decode(key, value)
      if (record !== undefined) shard.replay(record, producerId)
      records++
      if (records % recordsPerLook === 0 && pacer.isSpent) await pacer.nextTurn()
    }
  }
  return { records, nextOffset: batch.lastOffset + 1 }
}

function areAllSet(flags: Uint8Array, start: number, count: number): boolean {
  for (let i = start; i < start + count; i++) if (flags[i] !== 1) return false
  return count > 0
}
