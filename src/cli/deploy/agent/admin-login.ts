import { Cluster, SecurityError } from '../../../client/engine/index.ts'
import { type Target, targetOf } from '../../connection/client-settings.ts'
import { DeployError } from '../host-calls.ts'

const timeoutMs = 8000

/** The login of operator/admin.properties. Until a deploy has set its password, the cluster has one of the former ones. */
export class AdminLogin {
  /** True if the last connection needed a former password. */
  usesFormerPassword = false
  readonly #target: Promise<Target>
  readonly #formerPasswords: readonly string[]

  /** Reads the file at once, because it is removed if the run is interrupted. Without `path` every connection fails. */
  constructor(path: string | undefined, formerPasswords: readonly string[] = []) {
    this.#target =
      path === undefined
        ? Promise.reject(new DeployError("The command lacks the admin's login"))
        : targetOf({ commandConfig: path })
    this.#target.catch(() => undefined) // `connect` reports it
    this.#formerPasswords = formerPasswords
  }

  async connect(): Promise<Cluster> {
    const target = await this.#target
    const own = target.security?.login
    const formers = own && 'password' in own ? this.#formerPasswords.map((password) => ({ ...own, password })) : []
    let refusal: unknown
    for (const login of [own, ...formers]) {
      try {
        const cluster = await Cluster.connect({ ...target, security: { ...target.security, login }, timeoutMs })
        this.usesFormerPassword = login !== own
        return cluster
      } catch (error) {
        if (!(error instanceof SecurityError && error.step === 'login')) throw error
        refusal ??= error
      }
    }
    throw refusal
  }

  async use<T>(work: (cluster: Cluster) => Promise<T>): Promise<T> {
    const cluster = await this.connect()
    return await work(cluster).finally(() => cluster.close())
  }
}
