import { connectOn } from '../../../../src/client/api/client.ts'
import type { Client as PublicClient } from '../../../../src/client.ts'
import { ClientError } from '../../../../src/foundation/base/index.ts'
import { ErrorCode, type ErrorName } from '../../../../src/foundation/protocol/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { Client } from '../../simulator/node/client.ts'
import { keyOf, type SentBatch, type SimulatedTopic } from '../../simulator/node/history.ts'
import type { ProducerPlan } from '../../simulator/node/scenario.ts'
import type { ClientWorld } from '../../simulator/node/world.ts'
import { bootstrapServers, untilConnected } from './connecting.ts'

interface Lane {
  readonly topic: SimulatedTopic
  readonly partition: number
  readonly name: string
  sentCount: number
  /** A record has failed, so later ones may meet a gap in the sequence. */
  hasFailed: boolean
}

/** The share of the records that the broker must refuse. */
const badShare = 0.02
/** Above `max.message.bytes` of the simulated topics. */
const tooLargeBytes = 17_000

/** Sends with `rookery/client`. Each record is a batch of the history, so its checkers judge both ends. */
export class ClientProducer {
  /** Only for its machine and its pace. */
  readonly #actor: Client
  readonly #plan: ProducerPlan
  readonly #lanes: Lane[]

  constructor(world: ClientWorld, name: string, plan: ProducerPlan, topics: readonly SimulatedTopic[]) {
    this.#actor = new Client(world, name)
    this.#plan = plan
    this.#lanes = topics.flatMap((topic) =>
      Array.from({ length: topic.partitionCount }, (_, partition) => ({
        topic,
        partition,
        name: `${name}.${topic.name}-${partition}`,
        sentCount: 0,
        hasFailed: false,
      })),
    )
  }

  async run(): Promise<void> {
    const { platform, name: clientId, world } = this.#actor
    const { codec: compression, patienceMs: timeoutMs, window } = this.#plan
    const kafka = await untilConnected(this.#actor, () =>
      connectOn(platform, { bootstrapServers, clientId, compression, timeoutMs }),
    )
    const keepSending = async (lane: Lane) => {
      while (!world.isDraining) {
        const length = 1 + platform.random.int(this.#plan.maxRecords)
        await Promise.all(Array.from({ length }, () => this.#send(kafka, lane, this.#actor.chance(badShare))))
        await this.#actor.think(this.#plan.thinkMs)
      }
    }
    await Promise.all(this.#lanes.flatMap((lane) => Array.from({ length: window }, () => keepSending(lane))))
    // Whatever has happened, the same client must be able to go on.
    for (const lane of this.#lanes) while (!(await this.#send(kafka, lane, false))) await this.#actor.sleep(100)
    await kafka.close()
  }

  /** Resolves with true if the record was acknowledged. */
  async #send(kafka: PublicClient, lane: Lane, mayBeBad: boolean): Promise<boolean> {
    const { topic, partition, name } = lane
    const { platform, world } = this.#actor
    const isKeyless = mayBeBad && topic.isCompacted
    const isTooLarge = mayBeBad && !isKeyless && this.#plan.codec === 'none'
    const sequence = lane.sentCount++
    const value = `${name}#${sequence}:0/`.padEnd(
      isTooLarge ? tooLargeBytes : platform.random.int(this.#plan.maxRecordBytes),
      '.',
    )
    const isBad = isKeyless || isTooLarge
    const batch: SentBatch = {
      topic,
      partition,
      values: [value],
      order: name,
      sequence,
      isIdempotent: true,
      acks: -1,
      isBad,
    }
    const key = topic.isCompacted && !isKeyless ? keyOf(value) : null
    world.history.add({ kind: 'batch-sent', batch })
    const sentAt = world.history.now
    try {
      const { offset } = await kafka.send(topic.name, { key, value: Buffer.from(value), partition })
      world.history.add({ kind: 'batch-acked', batch, baseOffset: offset, sentAt, isOvertaking: false })
      return true
    } catch (error) {
      this.#judgeFailure(lane, batch, error)
      return false
    }
  }

  #judgeFailure(lane: Lane, batch: SentBatch, error: unknown): void {
    if (!(error instanceof ClientError) || error.mayBeStored === undefined) throw error
    const { history } = this.#actor.world
    const { code, message, mayBeStored } = error
    const violate = (property: string) =>
      history.fail(new PropertyViolation(property, `${lane.name}#${batch.sequence}: ${message}`))
    if (!batch.isBad && /^(MESSAGE_TOO_LARGE|INVALID_RECORD)$/.test(code)) violate('a bad record fails alone')
    if (code === 'OUT_OF_ORDER_SEQUENCE_NUMBER' && !lane.hasFailed) violate('idempotent producers go on')
    lane.hasFailed = true
    const errorCode = ErrorCode[code as ErrorName] ?? ErrorCode.NETWORK_EXCEPTION
    if (!mayBeStored) history.add({ kind: 'batch-refused', batch, errorCode })
  }
}
