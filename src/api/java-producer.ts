import type { Answer } from '../network/index.ts'
import {
  apis,
  decodeMessage,
  ErrorCode,
  encodeResponse,
  MalformedRequestError,
  type MetadataRequest,
  type ProduceRequest,
  Reader,
  readRequestHeader,
} from '../protocol/index.ts'
import { isIdempotent } from './refused-batches.ts'

/** The version of Metadata with REBOOTSTRAP_REQUIRED, and the version of Produce that came with it. */
const metadataVersion = 13
const minProduceVersion = 12
/** A producer with a shorter `request.timeout.ms` recovers sooner by itself. */
const minTimeoutMs = 15_000
/** Counted from the first empty response: the refusal that starts it all waits for the producer's next record. */
const withholdMs = 2000

/**
 * A notice for Java's producer. It keeps its batches on the dead connection until they time out, and new metadata makes
 * things worse: the next batch waits for those at the new leader, and holds up the other partitions there.
 *
 * Only REBOOTSTRAP_REQUIRED (KIP-1102) makes it close that connection. It then forgets all brokers except its bootstrap
 * servers, and stops for good if those are dead. So only a broker that is one of them sends it. The producer asks a random
 * broker for metadata, so the other brokers briefly give it an empty response, which makes it ask again.
 *
 * The producer may still try the dead broker first. If its old bootstrap connection there were open, it would wait 30 s for
 * metadata, so brokers close those connections while all is well. A new connection fails after 10 s. No partition is written
 * in that time, so a producer is left alone unless one of its topics has lost a leader.
 */
export class JavaProducer {
  /** False if closing its connections could duplicate records, or would not help. */
  readonly mayRebootstrap: boolean
  #response: { readonly errorCode: ErrorCode; untilMs: number; readonly topics: ReadonlySet<string> } | undefined

  /** Takes the first Produce request of the connection. */
  constructor(request: ProduceRequest, apiVersion: number) {
    this.mayRebootstrap = apiVersion >= minProduceVersion && request.timeoutMs >= minTimeoutMs && isIdempotent(request)
  }

  /** Returns the monotonic time until which a Produce is to be refused once; undefined if none is. */
  onNotice(hasBootstrappedHere: boolean, topics: ReadonlySet<string>, nowMs: number): number | undefined {
    if (!this.mayRebootstrap || topics.size === 0) return undefined
    const errorCode = hasBootstrappedHere ? ErrorCode.REBOOTSTRAP_REQUIRED : ErrorCode.NONE
    this.#response = { errorCode, untilMs: nowMs + minTimeoutMs, topics }
    return hasBootstrappedHere ? this.#response.untilMs : undefined
  }

  /** The response to a Metadata request. Undefined leaves it to the handler. */
  screenMetadata(frame: Buffer, nowMs: number): Answer | undefined {
    if (this.#response === undefined || this.#response.untilMs <= nowMs) return undefined
    if (frame.readInt16BE(2) !== metadataVersion) return undefined
    const { errorCode, topics } = this.#response
    if (!asksForAny(frame, topics)) return undefined
    if (errorCode === ErrorCode.REBOOTSTRAP_REQUIRED) this.#response = undefined
    else this.#response.untilMs = Math.min(this.#response.untilMs, nowMs + withholdMs)
    const body = { errorCode, brokers: [], topics: [] }
    return { chunks: encodeResponse(apis.Metadata.response, metadataVersion, frame.readInt32BE(4), body) }
  }
}

/** A producer's Metadata request names all its topics. */
function asksForAny(frame: Buffer, topics: ReadonlySet<string>): boolean {
  try {
    const reader = new Reader(frame)
    readRequestHeader(reader)
    const request = decodeMessage(apis.Metadata.request, metadataVersion, reader) as MetadataRequest
    return request.topics?.some(({ name }) => name !== null && topics.has(name)) === true
  } catch (error) {
    if (error instanceof MalformedRequestError) return false
    throw error
  }
}
