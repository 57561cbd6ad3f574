import type { OutgoingRecord } from '../../client/engine/producer/index.ts'
import type { Random } from '../../foundation/platform/index.ts'
import type { BenchSettings } from './result.ts'

/** A value begins with the record's number in 6 bytes, and the generation of its process in 2. */
export const minRecordBytes = 8
const numberBytes = 6
/** More than a batch holds, so that compression finds no repeats. */
const poolBytes = 2 * 1024 * 1024
/** Records without a key move on to the next partition after this many bytes, as in Java's producer. */
const stickyBytes = 16 * 1024

/** With few keys, some partitions stay empty. */
export function usedPartitionCount({ keys, partitions }: Pick<BenchSettings, 'keys' | 'partitions'>): number {
  return keys === 0 ? partitions : Math.min(keys, partitions)
}

/** Capital letters, like the values of Kafka's own tool. */
export function randomLetters(random: Random, length: number): Buffer {
  const bytes = random.bytes(length)
  for (let i = 0; i < length; i++) bytes[i] = 65 + (bytes[i]! % 26)
  return bytes
}

/** The records of one process. */
export class Workload {
  readonly #settings: BenchSettings
  readonly #partitions: readonly number[]
  readonly #generation: number
  readonly #pool: Buffer
  readonly #slotCount: number
  #stickyCount = 0
  #stickyBytes = 0

  constructor(random: Random, settings: BenchSettings, partitions: readonly number[], generation: number) {
    this.#settings = settings
    this.#partitions = partitions
    this.#generation = generation
    this.#slotCount = Math.ceil(poolBytes / settings.recordBytes)
    this.#pool = randomLetters(random, this.#slotCount * settings.recordBytes)
  }

  /** The value is a view of memory that later records use again. */
  record(number: number, timestamp: number): OutgoingRecord {
    const { recordBytes, keys, partitions: partitionCount } = this.#settings
    const own = this.#partitions
    const position = (number % this.#slotCount) * recordBytes
    const value = this.#pool.subarray(position, position + recordBytes)
    value.writeUIntBE(number, 0, numberBytes)
    value.writeUInt16BE(this.#generation, numberBytes)
    if (keys === 0) {
      if (this.#stickyBytes >= stickyBytes) this.endBatch()
      this.#stickyBytes += recordBytes
      return { key: null, value, timestamp, partition: own[this.#stickyCount % own.length] }
    }
    // Fibonacci hashing. With round robin, timing every nth record could miss whole partitions.
    const spot = ((Math.imul(number, 0x9e3779b9) >>> 0) / 2 ** 32) * own.length
    const partition = own[Math.floor(spot)]!
    const keysOfPartition = Math.ceil((keys - partition) / partitionCount)
    const key = String(partition + Math.floor((spot % 1) * keysOfPartition) * partitionCount)
    return { key, value, timestamp, partition }
  }

  /** The next record without a key goes to another partition. */
  endBatch(): void {
    if (this.#stickyBytes > 0) this.#stickyCount++
    this.#stickyBytes = 0
  }

  /** Undefined for a record of an earlier process, whose send failed and was stored late. */
  numberOf(value: Buffer | null): number | undefined {
    const isOwn = value?.length === this.#settings.recordBytes && value.readUInt16BE(numberBytes) === this.#generation
    return isOwn ? value.readUIntBE(0, numberBytes) : undefined
  }
}
