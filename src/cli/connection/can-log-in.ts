import { Cluster, SecurityError } from '../../client/engine/index.ts'
import type { SaslCredentials } from '../../foundation/protocol/index.ts'
import type { Target } from './client-settings.ts'

/** Tries one login. False if the broker refuses it, which it also does if the listener lacks the mechanism. */
export async function canLogIn(target: Target, login: SaslCredentials, timeoutMs: number): Promise<boolean> {
  try {
    const cluster = await Cluster.connect({ ...target, security: { ...target.security, login }, timeoutMs })
    cluster.close()
    return true
  } catch (error) {
    if (error instanceof SecurityError && error.step === 'login') return false
    throw error
  }
}
