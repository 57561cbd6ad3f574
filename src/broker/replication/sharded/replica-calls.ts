import { asBuffer, type SharedArena } from '../../../foundation/base/index.ts'
import type { Clock } from '../../../foundation/platform/index.ts'
import type { FetchPart } from '../reads/fetch-part.ts'
import type { ReplicaManager } from '../replica-manager.ts'
import type { AppendOutcome, AppendRequest, ReplicaService } from '../service.ts'
import { ServedWatches, type WatchCalls } from './remote-watches.ts'
import { receivedAppends, type SentAppends, type SentOutcomes, sentOutcomes } from './sent-appends.ts'
import { receivedFetch, type SentFetch, type SentRead, sentRead } from './sent-fetch.ts'
import { type PushCalls, pushCalls } from './sent-push.ts'
import { type Charged, ThreadAccount } from './thread-account.ts'

/** The calls with which one thread reaches the replicas of another. */
export interface ReplicaCalls
  extends Pick<
      ReplicaService,
      'appendMarker' | 'listOffset' | 'deleteRecords' | 'endOffsetForEpoch' | 'activeProducers' | 'tier'
    >,
    WatchCalls,
    PushCalls {
  appendAll(sent: SentAppends): Promise<Charged<SentOutcomes>>
  append(request: Omit<AppendRequest, 'records'> & { readonly records: Uint8Array }): Promise<AppendOutcome>
  /** These three are those of `FetchPart`. The caller chooses `id`, and only the first read has `sent`. */
  readFetch(id: number, limitBytes: number, sent: SentFetch | undefined): Promise<Charged<SentRead>>
  waitFetch(id: number, missingBytes: number, maxWaitMs: number): Promise<void>
  closeFetch(id: number): void
}

interface ServedPart {
  readonly part: FetchPart
  /** The copy of the last read. */
  piece: Buffer | undefined
}

/** Serves one other thread, whose arena is `theirs`. */
export function replicaCalls(
  replicas: ReplicaManager,
  arena: SharedArena,
  theirs: SharedArrayBuffer,
  clock: Clock,
): ReplicaCalls {
  const watches = new ServedWatches()
  const parts = new Map<number, ServedPart>()
  const released = (id: number): ServedPart => {
    const served = parts.get(id)!
    if (served.piece !== undefined) arena.giveBack(served.piece)
    served.piece = undefined
    return served
  }
  return {
    ...watches.calls,
    ...pushCalls(replicas, arena),
    appendAll(sent) {
      const account = new ThreadAccount(clock)
      const appended = account.time(() => replicas.appendAll({ ...receivedAppends(sent, theirs), account }))
      return appended.then((outcomes) => account.attachTo(sentOutcomes(outcomes)))
    },
    append: (request) => replicas.append({ ...request, records: asBuffer(request.records) }),
    appendMarker: (request) => replicas.appendMarker(request),
    listOffset: (request) => replicas.listOffset(request),
    deleteRecords: (request) => replicas.deleteRecords(request),
    endOffsetForEpoch: (...input) => replicas.endOffsetForEpoch(...input),
    activeProducers: (partition) => replicas.activeProducers(partition),
    tier: (partition) => replicas.tier(partition),
    async readFetch(id, limitBytes, sent) {
      if (sent !== undefined)
        parts.set(id, { part: replicas.openFetchPart(receivedFetch(sent, watches)), piece: undefined })
      const served = released(id)
      const account = new ThreadAccount(clock)
      const read = await account.time(() => served.part.read(limitBytes))
      served.piece = read.sizeBytes === 0 ? undefined : arena.take(read.sizeBytes)
      const copy = account.time(() => sentRead(read, served.piece))
      served.part.close()
      return account.attachTo(copy)
    },
    waitFetch: (id, missingBytes, maxWaitMs) =>
      new Promise((resolve) => released(id).part.wait(missingBytes, maxWaitMs, resolve)),
    closeFetch(id) {
      released(id).part.close()
      parts.delete(id)
    },
  }
}
