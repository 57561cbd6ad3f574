import { messageOf, RookeryError } from '../../foundation/base/index.ts'
import { FrameError, KafkaClientError } from '../../foundation/network/index.ts'
import { NetworkError } from '../../foundation/platform/index.ts'
import { ErrorCode, errorByCode, errorName } from '../../foundation/protocol/index.ts'

/** No broker can be reached, or the cluster lacks a required API. */
export class ClusterUnreachableError extends RookeryError {
  override readonly code = 'CLUSTER_UNREACHABLE'
  /** A broker may be back in a moment. */
  readonly retriable: boolean
  /** The error of each address that was tried. */
  readonly errors: readonly unknown[]
  /** True if a broker was reached, and its ApiVersions doesn't list the request at all. */
  readonly lacksApi: boolean

  constructor(
    message: string,
    {
      retriable,
      errors = [],
      lacksApi = false,
      ...options
    }: {
      readonly retriable: boolean
      readonly errors?: readonly unknown[]
      readonly lacksApi?: boolean
      readonly cause?: unknown
    },
  ) {
    super(message, options)
    this.retriable = retriable
    this.errors = errors
    this.lacksApi = lacksApi
  }
}

/** No connection can be made to the address that a broker advertises. */
export class AdvertisedAddressError extends RookeryError {
  override readonly code = 'ADVERTISED_ADDRESS_UNREACHABLE'
  /** Duration of the attempt, which counts toward the timeout. */
  readonly elapsedMs: number

  constructor(nodeId: number, address: string, cause: unknown, elapsedMs: number) {
    const advice = `Either broker ${nodeId} is down, or its advertised.listeners is wrong`
    super(`Broker ${nodeId} advertises ${address}, ${advertisedErrorText(cause)}. ${advice}`)
    this.elapsedMs = elapsedMs
  }
}

/** Continues the sentence "Broker 1 tells clients to use host:port, ". */
export function advertisedErrorText(error: unknown): string {
  const code = error instanceof NetworkError ? error.systemCode : undefined
  if (code === 'ECONNREFUSED') return 'where nothing is listening'
  if (code === 'ENOTFOUND' || code === 'EAI_AGAIN') return 'a host name that cannot be resolved'
  return `which cannot be reached: ${connectionErrorText(error)}`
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

export function isPermissionError(error: unknown): error is RequestRefusedError {
  return error instanceof RequestRefusedError && permissionCodes.includes(error.errorCode)
}

/** True if the cluster doesn't serve the request, like an older Kafka or some hosted ones. */
export function isMissingApi(error: unknown): boolean {
  if (error instanceof ClusterUnreachableError) return error.lacksApi
  return error instanceof RequestRefusedError && error.errorCode === ErrorCode.UNSUPPORTED_VERSION
}

/** Throws `RequestRefusedError` for every code but NONE. */
export function expectNoError(what: string, errorCode: number, brokerMessage?: string | null): void {
  if (errorCode !== 0) throw new RequestRefusedError(what, errorCode, brokerMessage)
}

/** One sentence for an error of connecting to a broker or of talking to it. It names no option: see `advisedErrorText`. */
export function connectionErrorText(error: unknown): string {
  if (error instanceof NetworkError && error.operation === 'connect') return connectErrorText(error)
  if (error instanceof KafkaClientError && error.cause instanceof FrameError) {
    const address = error.message.slice(0, error.message.indexOf(': '))
    return `${address} does not speak Kafka: ${foreignResponse(error.cause.length)}`
  }
  return messageOf(error)
}

function connectErrorText({ address, systemCode, message }: NetworkError): string {
  switch (systemCode) {
    case 'ECONNREFUSED':
      return `Nothing is listening on ${address}`
    case 'ENOTFOUND':
    case 'EAI_AGAIN':
      return `The host name of ${address} cannot be resolved`
    case 'ETIMEDOUT':
    case 'EHOSTUNREACH':
    case 'ENETUNREACH':
      return `${address} cannot be reached (${systemCode}): check the address and any firewall`
    default:
      return message
  }
}

/** The caller's names for the options that say where and how to connect. */
export interface ConnectionOptionNames {
  readonly address: string
  readonly security: string
  /** The cluster exists elsewhere, so starting a broker is no remedy. */
  readonly isRemote?: boolean
}

/** `connectionErrorText`, followed by the option that may be wrong. For the person who gave the address. */
export function advisedErrorText(error: unknown, names: ConnectionOptionNames): string {
  const errors = error instanceof ClusterUnreachableError ? error.errors : [error]
  const advice = new Set(errors.flatMap((thrown) => connectionAdvice(thrown, names) ?? []))
  return [connectionErrorText(error), ...advice].join('. ')
}

function connectionAdvice(error: unknown, { address, security, isRemote }: ConnectionOptionNames): string | undefined {
  if (error instanceof NetworkError && error.operation === 'connect') {
    if (error.systemCode === 'ECONNREFUSED') {
      return `${isRemote ? 'Choose' : 'Start a broker with `rookery start`, or choose'} another address with ${address}`
    }
    const isUnknownHost = error.systemCode === 'ENOTFOUND' || error.systemCode === 'EAI_AGAIN'
    return isUnknownHost ? `${address} takes the host:port of a broker` : undefined
  }
  const wasDropped =
    error instanceof KafkaClientError &&
    /No response to ApiVersions|closed the connection|ECONNRESET|EPIPE/.test(error.message)
  return wasDropped ? `It may be another program, or a listener that requires TLS or a login (${security})` : undefined
}

/** Guesses the peer's protocol from the first four bytes of its response, which were read as a length. */
function foreignResponse(length: number): string {
  const text = Buffer.alloc(4)
  text.writeInt32BE(length)
  if (text.toString('latin1') === 'HTTP') return 'it responds in HTTP. Which port does the broker listen on?'
  return 'it responds in another protocol. Which port does the broker listen on?'
}

/** The broker that answers may be cut off from its cluster, and too few others can be asked. */
export class UnconfirmedViewError extends ClusterUnreachableError {
  constructor(address: string, silentIds: readonly number[]) {
    const silent = silentIds.length === 1 ? `broker ${silentIds} does` : `brokers ${silentIds.join(', ')} do`
    const cause = silentIds.length === 0 ? 'it names leaders that were replaced' : `${silent} not answer`
    super(`The broker at ${address} may be cut off and out of date, since ${cause}`, { retriable: true })
  }
}
