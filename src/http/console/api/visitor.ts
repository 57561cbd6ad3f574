import { anonymous, CredentialCheck, type Principal } from '../../../control-plane/security/index.ts'
import { RookeryError } from '../../../foundation/base/index.ts'
import { type ParsedConfig, shortened } from '../../../foundation/config/index.ts'
import { pause } from '../../../foundation/platform/index.ts'
import type { CallContext } from './call.ts'
import { imageOf } from './image.ts'
import type { Input } from './input.ts'

/** A refusal whose HTTP status is known. */
export class CallRefusedError extends RookeryError {
  override readonly code = 'CONSOLE_CALL_REFUSED'
  readonly status: number

  constructor(status: number, message: string) {
    super(message)
    this.status = status
  }
}

/** The end of the queue of password checks. */
let lastCheck: Promise<unknown> = Promise.resolve()

export function needsLogin({ clientChecks }: CallContext['node']): boolean {
  return clientChecks !== undefined && new CredentialCheck(clientChecks.authenticators).needsLogin
}

/**
 * The Kafka user who changes a schema or an ACL. The console's password is not enough for these: it would let its holder
 * grant rights that outlast it. A broker without logins knows only ANONYMOUS. Nothing is kept between calls.
 */
export async function visitorOf(input: Input, { node, platform, logger, address }: CallContext): Promise<Principal> {
  const { clientChecks } = node
  if (clientChecks === undefined) throw new CallRefusedError(503, 'This node is not serving clients at the moment')
  const check = new CredentialCheck(clientChecks.authenticators)
  if (!check.needsLogin) return anonymousVisitor(node.config)
  const [username, password] = [input.text('user', ''), input.text('password', '')]
  if (password === '') throw new CallRefusedError(403, 'Enter the name and the password of a Kafka user')
  const credentials = username === '' ? { token: password.trim() } : { username, password }
  const checked = lastCheck.then(() => check.accept(credentials, platform.random.bytes(16).toString('hex')))
  lastCheck = checked.catch(() => undefined)
  const accepted = await checked
  if (accepted !== undefined) return { type: 'User', name: accepted.user }
  const reason =
    username === '' ? 'The token is invalid. A password needs a user' : 'The user is unknown or the password is wrong'
  logger.warn({ address, user: shortened(username), reason }, 'login failed')
  await pause(platform.timers, check.failureDelayMs)
  // Not 401, which the page takes for the end of its session.
  throw new CallRefusedError(403, reason)
}

/** The console must not be a way around client certificates. */
function anonymousVisitor({ listeners, listenerTls }: ParsedConfig): Principal {
  const certified = listeners.find(({ name }) => listenerTls.get(name)?.config.clientAuth === 'required')
  if (certified === undefined) return anonymous
  const reason = `The listener ${certified.name} requires client certificates, and the console cannot check yours`
  throw new CallRefusedError(403, `${reason}. Use rookery acls or rookery schemas`)
}

/** Kafka asks for this permission before it changes an ACL. */
export function requireAlterCluster(principal: Principal, { node, address }: CallContext): void {
  const client = { principal, connection: { remoteAddress: address } }
  if (node.clientChecks?.authorizer?.permissionsOf(client, imageOf(node)).authorize('alter', 'cluster')) return
  const advice = principal === anonymous ? '. To act as the user of a certificate, use rookery acls' : ''
  throw new CallRefusedError(403, `${principal.type}:${principal.name} needs Alter on the cluster${advice}`)
}
