import { type ObjectStore, ObjectStoreError, type Platform } from '../../../../src/foundation/platform/index.ts'
import { type SliceName, sliceNameOf } from '../../../../src/storage/tiered/slices/index.ts'
import { faultyStore, type Objects } from '../../operations/copies/faulty-store.ts'
import type { Prng } from '../../simulator/platform/prng.ts'

interface BucketListener {
  onPut(brokerId: number, key: string, content: Buffer): void
  onDelete(brokerId: number, key: string): void
}

/** The share of the calls to a faulty store that never end. */
const hangs = 0.002

export function tieringSettings(random: Prng, intervalMs: number): string[] {
  return [
    'log.local.min.free.percent=0',
    `log.retention.check.interval.ms=${intervalMs}`,
    'remote.log.storage.system.enable=true',
    'remote.log.storage.url=/bucket',
    `remote.log.manager.task.interval.ms=${intervalMs}`,
    `remote.log.copy.interval.ms=${random.pick([1000, 3_600_000])}`,
    `follower.fetch.last.tiered.offset.enable=${random.pick([true, true, false])}`,
  ]
}

export function sliceOf(key: string): SliceName | undefined {
  return sliceNameOf(key.split('/').slice(2).join('/'))
}

/** The store that all brokers share. */
export class Bucket {
  readonly objects: Objects = new Map()
  /** Calls are slow, fail, hang, or take effect and then fail. */
  isProblemy = false
  listener: BucketListener | undefined
  #outage: { readonly kind: 'fails' | 'hangs'; readonly ended: PromiseWithResolvers<void> } | undefined
  /** Uploads that are stuck on their way. They outlive their broker. */
  #held: Objects | undefined

  storeOf(brokerId: number, platform: Platform): ObjectStore {
    const store = faultyStore(this.objects, platform, () => this.isProblemy, hangs)
    const call = async <T>(work: () => Promise<T>): Promise<T> => {
      const outage = this.#outage
      if (outage === undefined) return await work()
      if (outage.kind === 'hangs') await outage.ended.promise
      // A broker that was killed meanwhile gets no timer.
      await new Promise<void>((resolve) => platform.timers.set(5, resolve))
      throw new ObjectStoreError('The store is down', { retriable: true })
    }
    return {
      ...store,
      put: (key, chunks) => {
        const content = Buffer.concat(chunks)
        this.listener?.onPut(brokerId, key, content)
        if (this.#held === undefined || sliceOf(key) === undefined) return call(() => store.put(key, [content]))
        this.#held.set(key, { content, modifiedMs: platform.clock.now() })
        return call(() => Promise.reject(new ObjectStoreError('The connection was lost', { retriable: true })))
      },
      get: (key, range) => call(() => store.get(key, range)),
      list: (prefix, options) => call(() => store.list(prefix, options)),
      delete: (key) => {
        this.listener?.onDelete(brokerId, key)
        return call(() => store.delete(key))
      },
    }
  }

  /** The result ends the outage. */
  goDown(kind: 'fails' | 'hangs'): () => void {
    const ended = Promise.withResolvers<void>()
    this.#outage = { kind, ended }
    return () => {
      this.#outage = undefined
      ended.resolve()
    }
  }

  holdUploads(): void {
    this.#held = new Map()
  }

  /** New uploads pass again. The result lets the held ones arrive. */
  stopHolding(): () => void {
    const held = this.#held ?? []
    this.#held = undefined
    return () => {
      for (const [key, object] of held) this.objects.set(key, object)
    }
  }

  slicesOf(partition: number, generation: number): SliceName[] {
    const slices = [...this.objects.keys()].sort().flatMap((key) => sliceOf(key) ?? [])
    return slices.filter((slice) => slice.partition === partition && slice.generation === generation)
  }
}
