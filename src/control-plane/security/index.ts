/**
 * security: who a client is, what it may do, and how much.
 *
 * Invariants:
 * - Users, ACLs and quotas are read from the metadata image. One decision reads one image.
 * - A client cannot tell an unknown user from a wrong password, or a hidden resource from a missing one.
 * - No password, key or token appears in a log line, an error or a response.
 * - A security setting is obeyed or refused, never ignored.
 */

export type { Operation, ResourceType } from './acls.ts'
export { type Authenticator, type OfferedMechanism, openAuthenticators } from './authentication.ts'
export type { LoginOutcome, LoginRefusal, LoginStep } from './authentication-steps.ts'
export { Authorizer, type Permissions, unrestricted } from './authorizer.ts'
export { certificatePrincipal } from './certificate-principal.ts'
export { CertificateWatch } from './certificate-watch.ts'
export { openControllerGuard } from './controller-guard.ts'
export { CredentialCheck, type Credentials } from './credential-check.ts'
export { DenialLog } from './denial-log.ts'
export { type MutationQuota, MutationQuotas } from './mutation-quotas.ts'
export { anonymous, type Principal } from './principal.ts'
export { connectionRateOf } from './quota-limits.ts'
export { ClientQuotas, type Quota } from './quotas.ts'
export { ScramSessions } from './scram-sessions.ts'
