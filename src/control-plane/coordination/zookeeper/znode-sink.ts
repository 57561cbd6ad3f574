import type { AppendOutcome, RecordSink } from '../../controller/index.ts'
import { MetadataDeltaBuilder, type MetadataImage, type MetadataRecord } from '../../metadata/index.ts'
import type { FencedWriter } from './fenced-writer.ts'
import { operationsOf } from './znode-operations.ts'

interface ZnodeSinkOptions {
  readonly writer: FencedWriter
  /** The metadata that the znodes hold now. */
  readonly image: MetadataImage
  /** `image` includes the records. */
  readonly onStored: (records: readonly MetadataRecord[], image: MetadataImage) => void
  /** A write failed. The sink stores nothing more. */
  readonly onError: (error: unknown) => void
}

/** Stores a controller's entries as znodes. Entries that arrive during a write share the next one. */
export class ZnodeSink implements RecordSink {
  readonly #options: ZnodeSinkOptions
  readonly #queue: (readonly MetadataRecord[])[] = []
  #image: MetadataImage
  #lastIndex: number
  #isWriting = false
  #isClosed = false

  constructor(options: ZnodeSinkOptions) {
    this.#options = options
    this.#image = options.image
    this.#lastIndex = options.image.index
  }

  nextIndex(): number {
    return this.#lastIndex + 1
  }

  append(records: readonly MetadataRecord[]): AppendOutcome {
    if (this.#isClosed) return 'not-controller'
    this.#queue.push(records)
    this.#lastIndex++
    if (!this.#isWriting) this.#writeAll().catch(this.#options.onError)
    return 'appended'
  }

  close(): void {
    this.#isClosed = true
  }

  async #writeAll(): Promise<void> {
    this.#isWriting = true
    while (this.#queue.length > 0 && !this.#isClosed) {
      const entries = this.#queue.splice(0)
      const { writer } = this.#options
      const groups = entries.flatMap((records) => this.#advance(records))
      // An entry that changes no znode must still fail on a controller that has been replaced.
      await writer.write(groups.some((group) => group.length > 0) ? groups : [[writer.fence]])
      if (!this.#isClosed) this.#options.onStored(entries.flat(), this.#image)
    }
    this.#isWriting = false
  }

  #advance(records: readonly MetadataRecord[]) {
    const builder = new MetadataDeltaBuilder(this.#image)
    for (const record of records) builder.replay(record)
    const { delta, image } = builder.finish(this.#image.index + 1, this.#image.term)
    this.#image = image
    return [...operationsOf(records, delta, image)]
  }
}
