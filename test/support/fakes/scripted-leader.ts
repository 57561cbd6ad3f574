import type { LeaderOptions } from '../../../src/broker/replication/follower/leader-connection.ts'
import { SilenceLimit } from '../../../src/broker/replication/follower/silence-limit.ts'
import { PushReceiver } from '../../../src/broker/replication/push/push-receiver.ts'
import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import { pause } from '../../../src/foundation/platform/index.ts'
import {
  type ReplicateRequest,
  type ReplicateResponse,
  responseChecksum,
} from '../../../src/foundation/protocol/index.ts'

export type Pushed = Partial<ReplicateResponse['partitions'][number]>
/** `fetchOffset` moves on with the records that were pushed, one offset for each byte, as in a `FakeLog`. */
export type Subscription = ReplicateRequest['subscriptions'][number]

const noPartition = {
  errorCode: 0,
  highWatermark: 0,
  logStartOffset: 0,
  divergingEpoch: { epoch: -1, endOffset: -1 },
  records: null,
}

/** A follower's end of a connection to a leader that pushes what `pushOf` returns. It is asked every 2 ms. */
export function followScriptedLeader(
  options: LeaderOptions,
  pushOf: (subscription: Subscription) => Pushed | undefined,
): PushReceiver {
  const { clock, timers } = options.platform
  const subscriptions = new Map<number, Subscription>()
  const held: ReplicateRequest[] = []

  const read = () =>
    [...subscriptions].flatMap(([id, subscription]) => {
      const { fetchOffset: offset, maxReadOffset } = subscription
      const pushed = offset > maxReadOffset ? undefined : pushOf(subscription)
      if (pushed === undefined) return []
      if (pushed.errorCode !== undefined || pushed.divergingEpoch !== undefined) subscriptions.delete(id)
      else subscriptions.set(id, { ...subscription, fetchOffset: offset + (pushed.records?.length ?? 0) })
      return [{ ...noPartition, id, offset, ...pushed }]
    })

  async function request(_api: unknown, _version: number, asked: ReplicateRequest): Promise<ReplicateResponse> {
    for (const id of asked.ended) subscriptions.delete(id)
    for (const each of asked.subscriptions) subscriptions.set(each.id, each)
    for (const { id, maxReadOffset } of asked.progress)
      if (subscriptions.has(id)) subscriptions.set(id, { ...subscriptions.get(id)!, maxReadOffset })
    held.push(asked)
    const untilMs = clock.monotonic() + asked.maxWaitMs
    for (;;) {
      await pause(timers, 2)
      if (held[0] !== asked) continue
      const partitions = read()
      if (partitions.length === 0 && held.length <= asked.window && clock.monotonic() < untilMs) continue
      held.shift()
      return { errorCode: 0, partitions, checksum: responseChecksum({ errorCode: 0, partitions }), heldUs: -1 }
    }
  }

  const receiver = new PushReceiver({
    ...options,
    thread: 0,
    threadCount: 1,
    silence: new SilenceLimit(timers, () => {}),
    onResponse() {},
    onFailed(error) {
      throw error
    },
  })
  receiver.start({ request, releaseFetched() {}, abandon() {} } as unknown as KafkaClient)
  return receiver
}
