import type { Clock } from '../../../foundation/platform/index.ts'
import type { Operation, ZooKeeperSession } from './client/session.ts'
import { RequestLimit, sizeOf, tooLargeText } from './request-limit.ts'
import { acrossReconnects, failedWith } from './retries.ts'
import { json, paths, ZnodeError } from './znodes.ts'

/** Operations that must be stored together. */
export type OperationGroup = readonly Operation[]

/** A won election. */
export interface Mandate {
  readonly session: ZooKeeperSession
  readonly controllerEpoch: number
  /** The version of /controller_epoch after the election. */
  readonly epochVersion: number
}

const targetMultiBytes = 512 * 1024

/** Makes all writes of one controller. Each multi fails once another controller has been elected (KAFKA-6082). */
export class FencedWriter {
  readonly limit: RequestLimit
  readonly #mandate: Mandate
  #writeCount: number | undefined

  constructor(mandate: Mandate, clock: Pick<Clock, 'monotonic'>) {
    this.limit = new RequestLimit(mandate.session, clock)
    this.#mandate = mandate
  }

  /** The operation that begins every multi. */
  get fence(): Operation {
    return { type: 'check', path: paths.controllerEpoch, version: this.#mandate.epochVersion }
  }

  /**
   * Stores the groups in order, each exactly once, in as few multis as possible. One call at a time. After a
   * `ZooKeeperError` or `ZnodeError` any prefix of the groups may be stored.
   */
  async write(groups: readonly OperationGroup[]): Promise<void> {
    for (const multi of packed(groups)) await this.#writeInParts(multi)
  }

  /** Halves a multi until the servers take it. */
  async #writeInParts(groups: readonly OperationGroup[]): Promise<void> {
    const operations = groups.flat()
    if (!this.limit.excludes(sizeOf(operations)) && (await this.#writeOnce(operations))) return
    if (groups.length === 1) throw new ZnodeError(tooLargeText(operations))
    const half = groups.length >> 1
    await this.#writeInParts(groups.slice(0, half))
    await this.#writeInParts(groups.slice(half))
  }

  /** Deletes a znode, unless it is gone or has changed. */
  async deleteUnchanged(path: string, version: number): Promise<void> {
    try {
      await this.#mandate.session.multi([this.fence, { type: 'delete', path, version }])
    } catch (error) {
      if (!failedWith(error, 'no-node', 'bad-version', 'not-empty') || error.operationIndex !== 1) throw error
    }
  }

  /**
   * A lost connection hides the result. The retry finds the counter advanced if the multi was stored (KAFKA-14144).
   * Resolves with false if the multi is too large.
   */
  async #writeOnce(operations: readonly Operation[]): Promise<boolean> {
    const { session, controllerEpoch } = this.#mandate
    const version = this.#writeCount ?? (await acrossReconnects(() => session.exists(paths.writes)))?.version
    if (version === undefined) throw new ZnodeError(`Znode ${paths.writes} is missing`)
    const count: Operation = { type: 'setData', path: paths.writes, data: json(controllerEpoch), version }
    let attempts = 0
    try {
      const multi = [this.fence, count, ...operations]
      const results = await acrossReconnects(async () => {
        if (attempts++ > 0 && !(await this.limit.admits(sizeOf(multi)))) return undefined
        return await session.multi(multi)
      })
      if (results === undefined) return false
    } catch (error) {
      const wasStored = attempts > 1 && failedWith(error, 'bad-version') && error.operationIndex === 1
      if (!wasStored) throw error
    }
    this.#writeCount = version + 1
    return true
  }
}

function packed(groups: readonly OperationGroup[]): OperationGroup[][] {
  const multis: OperationGroup[][] = []
  let roomBytes = 0
  for (const group of groups) {
    if (group.length === 0) continue
    const bytes = sizeOf(group)
    if (bytes > roomBytes) {
      multis.push([])
      roomBytes = targetMultiBytes
    }
    multis.at(-1)?.push(group)
    roomBytes -= bytes
  }
  return multis
}
