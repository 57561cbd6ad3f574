import { credentialOf } from '../broker/node/index.ts'
import { type Admin, untilOutcomeKnown } from '../control-plane/coordination/index.ts'
import type { Platform } from '../foundation/platform/index.ts'
import { scramMechanisms } from '../foundation/protocol/index.ts'
import { optionError } from './option-checks.ts'
import type { SecurityPlan } from './security-plan.ts'

const limit = { timeoutMs: 60_000 }

/**
 * Stores the users and ACLs of an embedded broker. Unlike first users, they apply at every start, so the program's
 * passwords work on an old directory too. Throws `ConfigError`, `CoordinationError`.
 */
export async function createDeclaredSecurity(
  admin: Admin,
  { users, acls }: SecurityPlan,
  platform: Platform,
): Promise<void> {
  const storing = (users.length === 0 ? [] : scramMechanisms).map(async (mechanism) => {
    const changes = await Promise.all(users.map((user) => credentialOf(user, mechanism, platform)))
    return await untilOutcomeKnown(() => admin.alterCredentials({ changes, onlyAsFirst: false }, limit))
  })
  const results = await Promise.all([
    ...storing,
    acls.length === 0 ? [] : untilOutcomeKnown(() => admin.createAcls(acls, limit)),
  ])
  const refused = results.flat().find((result) => !result.ok)
  if (refused !== undefined) throw optionError(`security: ${refused.message}`)
}
