import { messageOf, RookeryError } from '../base/index.ts'
import { FrameError, KafkaClientError } from '../network/index.ts'
import { NetworkError } from '../platform/index.ts'
import { ErrorCode, errorByCode, errorName } from '../protocol/index.ts'

/** No broker can be reached, or the cluster lacks a required API. */
export class ClusterUnreachableError extends RookeryError {
  override readonly code = 'CLUSTER_UNREACHABLE'
  /** A broker may be back in a moment. */
  readonly retriable: boolean

  constructor(message: string, { retriable, ...options }: { readonly retriable: boolean; readonly cause?: unknown }) {
    super(message, options)
    this.retriable = retriable
  }
}

/** No connection can be made to the address that a broker advertises. */
export class AdvertisedAddressError extends RookeryError {
  override readonly code = 'ADVERTISED_ADDRESS_UNREACHABLE'
  /** Duration of the attempt, which counts toward the timeout. */
  readonly elapsedMs: number

  constructor(nodeId: number, address: string, cause: unknown, elapsedMs: number) {
    const advice = `Either broker ${nodeId} is down, or its advertised.listeners is wrong`
    super(`Broker ${nodeId} advertises ${address}, ${advertisedFaultText(cause)}. ${advice}`)
    this.elapsedMs = elapsedMs
  }
}

/** Continues the sentence "Broker 1 tells clients to use host:port, ". */
export function advertisedFaultText(error: unknown): string {
  const code = error instanceof NetworkError ? error.systemCode : undefined
  if (code === 'ECONNREFUSED') return 'where nothing is listening'
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') return 'a host name that cannot be resolved'
  return `which cannot be reached: ${connectionFaultText(error)}`
}

/** A topic that is asked about isn't there. */
export class UnknownTopicError extends RookeryError {
  override readonly code = 'TOPIC_UNKNOWN'

  constructor(name: string, nearest: string | undefined) {
    const help =
      nearest === undefined || nearest === name ? '`rookery topics list` shows all topics' : `Did you mean ${nearest}?`
    super(`There is no topic ${name}. ${help}`)
  }
}

/** A broker that is asked about isn't there, or is down. */
export class UnknownBrokerError extends RookeryError {
  override readonly code = 'BROKER_UNKNOWN'

  constructor(id: number, ids: readonly number[]) {
    const those = ids.length === 1 ? `the only broker is ${ids[0]}` : `brokers are ${ids.join(', ')}`
    super(`There is no live broker ${id}; ${those}`)
  }
}

/** A broker answered with one of Kafka's error codes. */
export class RequestRefusedError extends RookeryError {
  override readonly code = 'REQUEST_REFUSED'
  /** Kafka's number. */
  readonly errorCode: number
  /** The same request may succeed in a moment, mostly once the metadata is fresh. */
  readonly retriable: boolean

  constructor(what: string, errorCode: number, brokerMessage?: string | null) {
    const known = errorByCode(errorCode)
    const reason = brokerMessage || known?.message || 'The broker rejected the request'
    const advice = adviceByCode.get(errorCode)
    const namesSubject = reason.replaceAll(/['"]/g, '').startsWith(`${what} `)
    super(
      `${namesSubject ? '' : `${what}: `}${reason} (${errorName(errorCode)})${advice === undefined ? '' : `. ${advice}`}`,
    )
    this.errorCode = errorCode
    this.retriable = known?.retriable ?? false
  }
}

/** Advice for a damaged partition or a failed disk. */
export const storageAdvice =
  "See the broker's log for the cause; `rookery log verify` on its data directory shows any damage"
const permissionCodes: readonly number[] = [
  ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  ErrorCode.GROUP_AUTHORIZATION_FAILED,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
]
const permissionAdvice = "This user lacks a permission: the broker's log names it, and `rookery acls add` grants it"
const adviceByCode: ReadonlyMap<number, string> = new Map([
  [ErrorCode.KAFKA_STORAGE_ERROR, storageAdvice],
  [
    ErrorCode.SECURITY_DISABLED,
    'Start the nodes with authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  ],
  ...permissionCodes.map((code) => [code, permissionAdvice] as const),
])

export function isPermissionFault(error: unknown): error is RequestRefusedError {
  return error instanceof RequestRefusedError && permissionCodes.includes(error.errorCode)
}

/** Throws `RequestRefusedError` for every code but NONE. */
export function expectNoError(what: string, errorCode: number, brokerMessage?: string | null): void {
  if (errorCode !== 0) throw new RequestRefusedError(what, errorCode, brokerMessage)
}

/** One sentence, with what to do, for a fault of connecting to a broker or of talking to it. */
export function connectionFaultText(error: unknown): string {
  if (error instanceof NetworkError && error.operation === 'connect') return connectFaultText(error)
  if (!(error instanceof KafkaClientError)) return messageOf(error)
  const { cause, message } = error
  if (cause instanceof FrameError) {
    const address = message.slice(0, message.indexOf(': '))
    return `${address} does not speak Kafka: ${foreignAnswer(cause.length)}`
  }
  if (/No response to ApiVersions|closed the connection|ECONNRESET|EPIPE/.test(message)) {
    return `${message}. It may be another program, or a listener that requires TLS or a login (--command-config)`
  }
  return message
}

function connectFaultText({ address, systemCode, message }: NetworkError): string {
  switch (systemCode) {
    case 'ECONNREFUSED':
      return `Nothing is listening on ${address}. Start a broker with \`rookery start\`, or choose another address with --bootstrap-server (-b)`
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return `The host name of ${address} cannot be resolved. --bootstrap-server (-b) takes the host:port of a broker`
    case 'ETIMEDOUT':
    case 'EHOSTUNREACH':
    case 'ENETUNREACH':
      return `${address} cannot be reached (${systemCode}): check the address and any firewall`
    default:
      return message
  }
}

/** Guesses the peer's protocol from the first four bytes of its answer, which were read as a length. */
function foreignAnswer(length: number): string {
  const text = Buffer.alloc(4)
  text.writeInt32BE(length)
  if (text.toString('latin1') === 'HTTP') return 'it responds in HTTP. Which port does the broker listen on?'
  return 'it responds in another protocol. Which port does the broker listen on?'
}
