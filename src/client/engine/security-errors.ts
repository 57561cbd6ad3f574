/**
 * A broker just closes a connection whose security does not fit its listener. These functions ask again, without
 * credentials, to tell that from a broker that is going down.
 */
import { addressText, messageOf, RookeryError } from '../../foundation/base/index.ts'
import {
  FrameError,
  KafkaClient,
  KafkaClientError,
  type KafkaClientOptions,
  LoginError,
} from '../../foundation/network/index.ts'
import { NetworkError } from '../../foundation/platform/index.ts'
import { apis, ErrorCode } from '../../foundation/protocol/index.ts'

/** TLS or the login failed. */
export class SecurityError extends RookeryError {
  override readonly code = 'SECURITY_FAILED'
  readonly step: 'tls' | 'certificate' | 'login'
  readonly reason: string
  readonly advice: string
  /** The peer only closed the connection. A balancer that ends TLS does the same while its broker is down. */
  readonly isGuess: boolean
  /** Another try, or another address, may succeed. `Cluster` also sets it if the same settings have worked before. */
  mayPass: boolean

  constructor(step: SecurityError['step'], reason: string, advice: string, isGuess = false) {
    super(`${reason}. ${advice}`)
    this.step = step
    this.reason = reason
    this.advice = advice
    this.isGuess = isGuess
    this.mayPass = isGuess
  }
}

const inFile = 'in the file of --command-config'
const probeTimeoutMs = 3000

const loginAdvice: Readonly<Record<LoginError['reason'], string>> = {
  credentials: `Check the credentials ${inFile}`,
  mechanism: `Change sasl.mechanism ${inFile}`,
  'no-sasl': `Set security.protocol to SSL or PLAINTEXT ${inFile}, or use another port`,
  'no-token': `Check sasl.oauthbearer.token.endpoint.url ${inFile}`,
}

/** Explains a failure to connect, log in or get the API versions. Undefined if security is not the cause. */
export async function explainConnectError(
  error: unknown,
  options: KafkaClientOptions,
): Promise<SecurityError | undefined> {
  if (error instanceof LoginError) return new SecurityError('login', error.message, loginAdvice[error.reason])
  const address = addressText(options)
  const { tls, login } = options.security ?? {}
  if (tls === undefined) {
    if (!isTlsAlert(error)) return undefined
    const protocol = login === undefined ? 'SSL or SASL_SSL' : 'SASL_SSL'
    return new SecurityError('tls', `${address} speaks TLS`, `Set security.protocol=${protocol} ${inFile}`)
  }
  const code = error instanceof NetworkError ? error.systemCode : undefined
  // In TLS 1.3 the broker checks the client's certificate after the client has finished its handshake.
  const isRefused =
    code === undefined
      ? isHangUp(error) && isHangUp(await probe({ ...options, security: { tls } }, askVersions))
      : /ALERT_(\w*CERTIFICATE|UNKNOWN_CA)/.test(code)
  if (isRefused) {
    const why = tls().chain.length === 0 ? 'requires a client certificate' : "does not accept this client's certificate"
    const advice = `Set ssl.keystore.location ${inFile} to a certificate that the broker trusts`
    const isGuess = code === undefined && !/ALERT/i.test(messageOf(error))
    const reason = `${address} closed the TLS connection: it probably ${why}`
    return new SecurityError(
      'certificate',
      isGuess ? `${reason}, or is a proxy whose broker is down` : reason,
      advice,
      isGuess,
    )
  }
  return error instanceof NetworkError ? await explainHandshake(error, options) : undefined
}

async function explainHandshake({ systemCode: code, address, cause }: NetworkError, options: KafkaClientOptions) {
  const ofCertificate = (problem: string, advice: string) =>
    new SecurityError('certificate', `The certificate of ${address} ${problem}`, advice)
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    const names = /.*(?:altnames|cert's list): (.+)/.exec(messageOf(cause))?.[1]
    const problem = `does not name ${options.security?.tls?.().serverName ?? options.host}${names === undefined ? '' : `, only ${names}`}`
    return ofCertificate(
      problem,
      'Connect with a name that is in the certificate, or issue a certificate for this name',
    )
  }
  if (code === 'CERT_HAS_EXPIRED') return ofCertificate('has expired', 'Replace it on the broker')
  if (code === 'CERT_NOT_YET_VALID') return ofCertificate('is not valid yet', "Check this machine's clock")
  if (/CERT|SIGNATURE|INVALID_(CA|PURPOSE)/.test(code)) {
    return ofCertificate(`is not trusted (${code})`, `Set ssl.truststore.location ${inFile} to its CA`)
  }
  if (!/^(ECONNRESET|EPIPE|EPROTO|ERR_SSL_)/.test(code)) return undefined
  const plain = await probe({ ...options, security: undefined }, askVersions)
  if (!(plain instanceof Error)) {
    const protocol = options.security?.login === undefined ? 'PLAINTEXT' : 'SASL_PLAINTEXT'
    const advice = `Use a port with TLS, or set security.protocol=${protocol} ${inFile}`
    return new SecurityError('tls', `${address} speaks plain text, not TLS`, advice)
  }
  if (!code.includes('ALERT')) return undefined
  const advice = `Check ssl.enabled.protocols, ssl.cipher.suites and ssl.keystore.location ${inFile}`
  return new SecurityError('tls', `${address} rejected the TLS handshake (${code})`, advice)
}

/** Explains a failure of the first request after ApiVersions. Undefined unless the listener asks for a login. */
export async function explainMissingLogin(
  error: unknown,
  options: KafkaClientOptions,
): Promise<SecurityError | undefined> {
  if (options.security?.login !== undefined || !isHangUp(error)) return undefined
  const response = await probe(options, (client) => client.request(apis.SaslHandshake, 1, { mechanism: 'NONE' }))
  if (response instanceof Error || response.errorCode !== ErrorCode.UNSUPPORTED_SASL_MECHANISM) return undefined
  const protocol = options.security?.tls === undefined ? 'SASL_PLAINTEXT' : 'SASL_SSL'
  const reason = `${addressText(options)} requires a login with ${response.mechanisms.join(' or ')}`
  return new SecurityError(
    'login',
    reason,
    `Set security.protocol=${protocol}, sasl.mechanism and sasl.jaas.config ${inFile}`,
  )
}

/** Asks one question on a new connection. A failure is returned. */
async function probe<T>(options: KafkaClientOptions, ask: (client: KafkaClient) => Promise<T>): Promise<T | Error> {
  try {
    const client = await KafkaClient.connect({ ...options, timeoutMs: Math.min(options.timeoutMs, probeTimeoutMs) })
    return await ask(client).finally(() => client.close())
  } catch (error) {
    if (error instanceof RookeryError) return error
    throw error
  }
}

function askVersions(client: KafkaClient) {
  return client.request(apis.ApiVersions, 0, {})
}

function isHangUp(error: unknown): boolean {
  return error instanceof KafkaClientError && /closed the connection|ECONNRESET|EPIPE|ALERT/i.test(error.message)
}

/** The first bytes of an alert, 15 03, were read as the length of a frame. */
function isTlsAlert(error: unknown): boolean {
  return error instanceof KafkaClientError && error.cause instanceof FrameError && error.cause.length >>> 16 === 0x1503
}
