import { batchesOf } from '../../../src/broker/coordinators/share/record-selection.ts'
import type { Uuid } from '../../../src/foundation/base/index.ts'
import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import {
  acknowledgeTypes,
  apis,
  checkBatch,
  errorName,
  type MessageInput,
  openRecordBytes,
  readRecords,
  type ShareFetchRequest,
  type ShareFetchResponse,
} from '../../../src/foundation/protocol/index.ts'

export type Verdict = keyof typeof acknowledgeTypes
/** Verdicts by offset. */
export type Verdicts = Iterable<readonly [offset: number, verdict: Verdict]>

export interface Delivered {
  readonly offset: number
  readonly deliveryCount: number
  /** Undefined if the offset holds no record. */
  readonly value: string | undefined
}

export function all(verdict: Verdict, records: readonly (Pick<Delivered, 'offset'> | number)[]): Verdicts {
  return records.map((each) => [typeof each === 'number' ? each : each.offset, verdict])
}

/** Consecutive offsets share a batch. */
export function batchesFor(verdicts: Verdicts) {
  const batches: { firstOffset: number; lastOffset: number; acknowledgeTypes: number[] }[] = []
  for (const [offset, verdict] of [...verdicts].sort(([a], [b]) => a - b)) {
    if (batches.at(-1)?.lastOffset !== offset - 1)
      batches.push({ firstOffset: offset, lastOffset: 0, acknowledgeTypes: [] })
    batches.at(-1)!.lastOffset = offset
    batches.at(-1)!.acknowledgeTypes.push(acknowledgeTypes[verdict])
  }
  return batches
}

/** The acquired offsets of one partition of a response. Throws for a damaged batch. */
export function deliveredIn(
  answer: ShareFetchResponse['responses'][number]['partitions'][number] | undefined,
): Delivered[] {
  const values = new Map<number, string>()
  for (const batch of batchesOf(answer?.records?.length ? [answer.records] : [])) {
    const check = checkBatch(batch.buffer, batch.position, batch.buffer.length)
    if (check !== 'ok') throw new Error(`Batch at offset ${batch.baseOffset}: ${check}`)
    for (const { offset, value } of readRecords(batch, openRecordBytes(batch, 2 ** 26)))
      values.set(offset, String(value))
  }
  return (answer?.acquiredRecords ?? []).flatMap(({ firstOffset, lastOffset, deliveryCount }) =>
    Array.from({ length: lastOffset - firstOffset + 1 }, (_, i) => {
      return { offset: firstOffset + i, deliveryCount, value: values.get(firstOffset + i) }
    }),
  )
}

type FetchFields = Partial<MessageInput<typeof ShareFetchRequest>>

/** A share consumer of one partition, request by request. It joins no group, which a leader does not check. */
export class ShareMember {
  epoch = 0
  readonly #client: Pick<KafkaClient, 'request'>
  readonly #ids: { readonly groupId: string; readonly memberId: string }
  readonly #topicId: Uuid
  readonly #partition: number

  constructor(client: Pick<KafkaClient, 'request'>, groupId: string, memberId: string, topicId: Uuid, partition = 0) {
    this.#client = client
    this.#ids = { groupId, memberId }
    this.#topicId = topicId
    this.#partition = partition
  }

  /** Errors are names. `error` is that of the request, or else that of the partition. */
  async fetch(fields: FetchFields = {}, verdicts: Verdicts = []) {
    const limits = { maxWaitMs: 0, minBytes: 1, maxRecords: 500, batchSize: 500, forgottenTopicsData: [] }
    const response = await this.#client.request(apis.ShareFetch, 2, { ...limits, ...this.#body(verdicts), ...fields })
    const answer = response.responses[0]?.partitions[0]
    const error = this.#errorOf(response.errorCode, answer?.errorCode)
    const acknowledgeError = errorName(response.errorCode || (answer?.acknowledgeErrorCode ?? 0))
    return { error, acknowledgeError, records: deliveredIn(answer), answer, response }
  }

  /** Resolves with the name of the error. */
  async acknowledge(verdicts: Verdicts, { closes = false } = {}): Promise<string> {
    const body = this.#body(verdicts)
    const isRenewAck = [...verdicts].some(([, verdict]) => verdict === 'renew')
    const shareSessionEpoch = closes ? -1 : body.shareSessionEpoch
    const response = await this.#client.request(apis.ShareAcknowledge, 2, { ...body, isRenewAck, shareSessionEpoch })
    if (closes) this.epoch = 0
    return this.#errorOf(response.errorCode, response.responses[0]?.partitions[0]?.errorCode)
  }

  #body(verdicts: Verdicts) {
    const partitions = [{ partitionIndex: this.#partition, acknowledgementBatches: batchesFor(verdicts) }]
    return { ...this.#ids, shareSessionEpoch: this.epoch++, topics: [{ topicId: this.#topicId, partitions }] }
  }

  #errorOf(ofRequest: number, ofPartition = 0): string {
    if (ofRequest !== 0) this.epoch = 0
    return errorName(ofRequest || ofPartition)
  }
}
