import { type ObjectStore, ObjectStoreError, type Platform } from '../../../../src/foundation/platform/index.ts'
import { sleep } from '../../simulator/node/world.ts'

export type Objects = Map<string, { readonly content: Buffer; readonly modifiedMs: number }>

/** A store in memory, as one process sees it. While `isProblemy`, calls are slow, fail, or take effect and then fail. A share `hangs` of them never ends. */
export function faultyStore(objects: Objects, platform: Platform, isFaulty: () => boolean, hangs = 0): ObjectStore {
  const { random, timers, clock } = platform
  const maybeFail = async (): Promise<void> => {
    await sleep(timers, isFaulty() && random.float() < 0.02 ? random.int(2000) : random.int(10))
    if (hangs > 0 && isFaulty() && random.float() < hangs) await new Promise(() => undefined)
    if (isFaulty() && random.float() < 0.04) throw new ObjectStoreError('The store has failed', { retriable: true })
  }
  const call = async <T>(effect: () => T): Promise<T> => {
    await maybeFail()
    const result = effect()
    await maybeFail()
    return result
  }
  const keys = () => [...objects.keys()].sort()
  const describe = (key: string) => {
    const { content, modifiedMs } = objects.get(key)!
    return { key, sizeBytes: content.length, modifiedMs }
  }
  return {
    url: 'memory',
    put: (key, chunks) =>
      call(() => void objects.set(key, { content: Buffer.concat(chunks), modifiedMs: clock.now() })),
    get: (key, range) =>
      call(() =>
        objects.has(key) ? Buffer.from(objects.get(key)!.content.subarray(range?.start, range?.end)) : undefined,
      ),
    list: (prefix, { after = '' } = {}) =>
      call(() => keys().flatMap((key) => (key.startsWith(prefix) && key > after ? describe(key) : []))),
    listTop: (prefix = '') =>
      call(() => [
        ...new Set(keys().flatMap((key) => (key.startsWith(prefix) ? key.slice(prefix.length).split('/')[0]! : []))),
      ]),
    delete: (key) => call(() => void objects.delete(key)),
    close: () => undefined,
  }
}
