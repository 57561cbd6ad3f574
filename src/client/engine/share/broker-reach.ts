/**
 * Say that Ann runs a job, and has lost its leader. If all brokers are being restarted, nobody else can get the job, and her
 * handler should go on. If her zone is cut off, the other zones elect a leader and run the job again, so her handler must end.
 * The two look alike, except that a stopped broker refuses connections, while one behind a cut is silent.
 */
import { NetworkError, within } from '../../../foundation/platform/index.ts'
import { apis } from '../../../foundation/protocol/index.ts'
import type { Address, Cluster } from '../cluster.ts'
import { clientSoftware } from '../connection.ts'
import { ClusterUnreachableError } from '../errors.ts'

export type Reach = 'answers' | 'refuses' | 'silent'

export class BrokerReach {
  readonly #cluster: Cluster
  /** Every broker that was ever listed. A broker that is cut off may list only itself. */
  readonly #addresses = new Map<number, Address>()

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  get isSoleBroker(): boolean {
    return this.#addresses.size <= 1
  }

  /** Call after each metadata response. */
  noteListed(): void {
    for (const [brokerId, address] of this.#cluster.addresses) this.#addresses.set(brokerId, address)
  }

  /** By broker id. Never rejects. */
  async probe(timeoutMs: number): Promise<ReadonlyMap<number, Reach>> {
    const probes = [...this.#addresses].map(async ([brokerId, address]) => {
      const asking = this.#cluster.at(address).then((connection) => connection.call(apis.ApiVersions, clientSoftware))
      const reach = asking.then(
        (): Reach => 'answers',
        (error: unknown): Reach => (isRefusal(error) ? 'refuses' : 'silent'),
      )
      const found = await within(this.#cluster.platform.timers, timeoutMs, reach)
      return [brokerId, found === 'overdue' ? 'silent' : found] as const
    })
    return new Map(await Promise.all(probes))
  }
}

/** True if no leader can be giving a partition's jobs to others unnoticed. `leaderId` is that of the last metadata. */
export function rulesOutOtherLeader(reaches: ReadonlyMap<number, Reach>, leaderId: number | undefined): boolean {
  const areMost = (...wanted: Reach[]) =>
    2 * [...reaches.values()].filter((reach) => wanted.includes(reach)).length > reaches.size
  if (areMost('refuses')) return true
  // The worker is not cut off. So it would hear of a new leader, and can claim its jobs at the present one.
  return areMost('refuses', 'answers') && (leaderId === undefined || reaches.get(leaderId) === 'answers')
}

function isRefusal(error: unknown): boolean {
  if (error instanceof ClusterUnreachableError) return error.errors.length > 0 && error.errors.every(isRefusal)
  return error instanceof NetworkError && error.systemCode === 'ECONNREFUSED'
}
