import { messageOf } from '../base/index.ts'
import type { Random } from '../platform/index.ts'
import {
  type Api,
  type ApiMessage,
  apis,
  ErrorCode,
  encodePlain,
  type MessageInput,
  type MessageType,
  proveScramPassword,
  type SaslCredentials,
  SaslError,
  type SaslSend,
  scramMechanisms,
  sendBearerToken,
} from '../protocol/index.ts'
import { LoginError } from './errors.ts'

interface LoginChannel {
  /** `host:port`, for messages. */
  readonly address: string
  readonly random: Random
  request<Request extends ApiMessage, Response extends ApiMessage>(
    api: Api<Request, Response>,
    version: number,
    body: MessageInput<Request>,
  ): Promise<MessageType<Response>>
}

/**
 * Logs in, for the first time or again. Returns the session's lifetime in milliseconds; 0 is unlimited. Throws
 * `LoginError`, or `KafkaClientError` if the connection fails.
 */
export async function logIn(channel: LoginChannel, credentials: SaslCredentials): Promise<number> {
  const { mechanism } = credentials
  const who = 'username' in credentials ? ` of user ${credentials.username}` : ''
  const failure = (reason: LoginError['reason'], message: string) =>
    new LoginError(reason, `${channel.address}: The ${mechanism} login${who} failed: ${message}`)

  const { errorCode, mechanisms } = await channel.request(apis.SaslHandshake, 1, { mechanism })
  if (errorCode === ErrorCode.UNSUPPORTED_SASL_MECHANISM) {
    throw failure('mechanism', `the listener offers only ${mechanisms.join(', ')}`)
  }
  if (errorCode !== ErrorCode.NONE) throw failure('no-sasl', 'the listener has no SASL')

  let lifetimeMs = 0
  const send: SaslSend = async (authBytes) => {
    const reply = await channel.request(apis.SaslAuthenticate, 1, { authBytes })
    if (reply.errorCode !== ErrorCode.NONE) throw new SaslError(reply.errorMessage ?? `error ${reply.errorCode}`)
    lifetimeMs = reply.sessionLifetimeMs
    return reply.authBytes
  }
  try {
    if (credentials.mechanism === 'OAUTHBEARER') {
      const token = await credentials.token().catch((error: unknown) => {
        throw failure('no-token', `no token: ${messageOf(error)}`)
      })
      await sendBearerToken(token, send, credentials.extensions)
    } else if (mechanism === 'PLAIN') {
      await send(encodePlain(credentials.username, credentials.password))
    } else {
      const scram = scramMechanisms.find(({ name }) => name === mechanism)!
      await proveScramPassword(scram, { ...credentials, nonce: channel.random.bytes(16).toString('hex') }, send)
    }
  } catch (error) {
    throw error instanceof SaslError ? failure('credentials', error.message) : error
  }
  return lifetimeMs
}
