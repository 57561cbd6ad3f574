/** Plays the conversations again and again, each time with one name, field, batch or setting at a boundary. */
import { expect } from 'vitest'
import { servedApis } from '../../../../../src/broker/api/registry.ts'
import { chunksOf, type Uuid } from '../../../../../src/foundation/base/index.ts'
import type { AnyKey } from '../../../../../src/foundation/config/keys/keys.ts'
import { topicKeys } from '../../../../../src/foundation/config/keys/topic-keys.ts'
import { KafkaClient, KafkaClientError } from '../../../../../src/foundation/network/index.ts'
import type { Platform } from '../../../../../src/foundation/platform/index.ts'
import { apis, configOperations } from '../../../../../src/foundation/protocol/index.ts'
import { compressedForms } from '../../../../support/storage/compressed-forms.ts'
import {
  batchOf,
  beginTransaction,
  type Conversation,
  conversations,
  createTopic,
  nameFields,
  produce,
  type Talk,
  usualValues,
} from './conversations.ts'
import { type Known, requestOf, stringBoundaries, type Vary } from './requests.ts'

/** A valid request of these takes the node, a feature or the shared topic away. */
const destructive = /^(Unregister|UpdateFeatures|DeleteTopics)|RaftVoter/
const learnedFields = ['memberId', 'memberEpoch', 'generationId', 'producerId', 'producerEpoch']
const settingTexts = [
  '-1',
  '0',
  '1',
  '2147483647',
  '9223372036854775807',
  'true',
  'zstd',
  'a/b',
  ...stringBoundaries('a'),
]

interface Input {
  readonly conversation: Conversation
  readonly vary?: Vary
}

/** The error codes anywhere in a response. */
export function errorsIn(response: unknown): number[] {
  if (typeof response !== 'object' || response === null || Buffer.isBuffer(response)) return []
  return Object.entries(response).flatMap(([name, value]) =>
    /errorCode$/i.test(name) && value !== 0 ? value : errorsIn(value),
  )
}

export class Sender {
  readonly #platform: Platform
  readonly #topicId: Uuid
  #playCount = 0

  constructor(platform: Platform, sharedTopicId: Uuid) {
    this.#platform = platform
    this.#topicId = sharedTopicId
  }

  /** Tries every boundary of the names, and `samples` values of each other field. */
  async send(samples: number): Promise<void> {
    const inputs = [...this.#batchInputs(), ...this.#settingInputs(), ...this.#otherApiInputs()]
    for (const [title, conversation] of Object.entries(conversations)) {
      const valueCounts = new Map<string, number>()
      const vary: Vary = (fieldPath, usual, boundaries) => {
        valueCounts.set(fieldPath, boundaries().length)
        return usual
      }
      // A conversation that fails by itself would store nothing.
      expect(await this.#play({ conversation, vary }), title).toEqual([])
      for (const [fieldPath, length] of valueCounts) {
        const all = Array.from({ length }, (_, index) => index)
        const isName = !fieldPath.includes('.')
        const isUsed =
          [...valueCounts.keys()].some((each) => each.endsWith(`.${fieldPath}`)) || fieldPath === 'clientId'
        for (const index of isName && isUsed ? all : this.#shuffled(all).slice(0, samples)) {
          inputs.push({
            conversation,
            vary: (at, usual, boundaries) => (at === fieldPath ? boundaries()[index] : usual),
          })
        }
      }
    }
    for (const some of chunksOf(this.#shuffled(inputs), 100)) await Promise.all(some.map((each) => this.#play(each)))
  }

  #batchInputs(): Input[] {
    const timestamps = [-1, 0, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER]
    const batches = [
      ...compressedForms.map(({ of }) => of(batchOf(this.#platform.clock.now()))),
      ...timestamps.map((each) => batchOf(each)),
    ]
    return batches.map((batch) => ({ conversation: (talk) => produce(talk, batch) }))
  }

  /** Changes each topic setting during a transaction. A list gets two appends, which only together exceed a string. */
  #settingInputs(): Input[] {
    const listOf = (broker: number) => Array.from({ length: 3000 }, (_, partition) => `${partition}:${broker}`).join()
    const inputOf = (name: string, configOperation: number, values: readonly string[]): Input => ({
      conversation: async (talk) => {
        await createTopic(talk)
        await beginTransaction(talk, talk.known.resourceName)
        for (const value of values)
          await talk.ask('IncrementalAlterConfigs', { resourceType: 2, name, value, configOperation })
        await produce(talk, batchOf(talk.nowMs), talk.known.resourceName)
      },
    })
    return Object.values<AnyKey>(topicKeys).flatMap((key) =>
      key.type === 'LIST'
        ? inputOf(key.name, configOperations.append, [listOf(1), listOf(2)])
        : settingTexts
            .filter((text) => key.parse(text) !== undefined)
            .map((text) => inputOf(key.name, configOperations.set, [text])),
    )
  }

  /** Every served API in any version, after some conversation, with a fifth of its fields at a boundary. */
  #otherApiInputs(): Input[] {
    const { random } = this.#platform
    return servedApis
      .filter(({ api }) => !destructive.test(api.name))
      .map(({ api, versions: { min, max } }) => ({
        conversation: async (talk) => {
          await this.#shuffled(Object.values(conversations))[0]!(talk)
          await talk.ask(api.name as keyof typeof apis, {}, min + random.int(max - min + 1))
        },
        vary: (path, usual, boundaries) => {
          const isVaried = path.includes(` ${api.name} `) && random.int(5) === 0
          const value = isVaried ? (this.#shuffled(boundaries())[0] ?? usual) : usual
          // A marker with a later epoch rightly fences the node's coordinator, which then cannot end that producer's transaction.
          return / WriteTxnMarkers .*coordinatorEpoch$/.test(path) ? Math.min(Number(value), 0) : value
        },
      }))
  }

  /** Returns the errors of the responses. The node may also close the connection, or let a request wait. */
  async #play({ conversation, vary = (_, usual) => usual }: Input): Promise<string[]> {
    const platform = this.#platform
    const usual = `own-${this.#playCount++}`
    const names = Object.fromEntries(nameFields.map((name) => [name, vary(name, usual, () => stringBoundaries(usual))]))
    const known = usualValues(names, this.#topicId)
    const client = await KafkaClient.connect({
      platform,
      host: 'n1',
      port: 9092,
      clientId: `${names.clientId}`,
      timeoutMs: 3000,
    })
    const errors: string[] = []
    let step = 0
    const ask: Talk['ask'] = async (name, values, wantedVersion) => {
      const { api, versions } = servedApis.find((each) => each.api === apis[name])!
      const version = wantedVersion ?? versions.max
      const prefix = `${step++} ${name} `
      const body = requestOf(api.request.fields, version, { ...known, ...values }, (path, ...rest) =>
        vary(prefix + path, ...rest),
      )
      const response: Known = await client.request(api, version, body as never)
      for (const field of learnedFields) if (response[field] != null) known[field] = response[field]
      errors.push(...errorsIn(response).map((code) => `${name}: ${code}`))
    }
    try {
      await conversation({ ask, known, nowMs: platform.clock.now() })
    } catch (error) {
      if (!(error instanceof KafkaClientError)) throw error
      errors.push(error.message)
    } finally {
      client.close()
    }
    return errors
  }

  #shuffled<T>(items: readonly T[]): T[] {
    const ranked = items.map((item) => ({ item, rank: this.#platform.random.int(2 ** 30) }))
    return ranked.sort((a, b) => a.rank - b.rank).map(({ item }) => item)
  }
}
