/** Conditions that an application meets at a healthy cluster. They may slow the client down, but never make it fail or stall. */
import { alterQuotas, type Cluster } from '../../../../src/client/engine/index.ts'
import { PropertyViolation } from '../../simulator/checkers/checker.ts'
import { sleep } from '../../simulator/node/world.ts'
import type { Simulation } from '../../simulator/platform/index.ts'
import type { Prng } from '../../simulator/platform/prng.ts'

export const hardships = ['freeze', 'quota', 'slow link', 'dropped connections'] as const
type Hardship = (typeof hardships)[number]

export interface HardshipOptions {
  readonly simulation: Simulation
  /** On another machine than the application. */
  readonly admin: Cluster
  /** The application's machine. */
  readonly host: string
  readonly clientId: string
  readonly random: Prng
  readonly kinds: readonly Hardship[]
  /** The range of a quota, and of a slow link's bandwidth. */
  readonly bytesPerSecond: readonly [least: number, most: number]
  readonly maxFreezeMs: number
  /** The least time for which the application runs between two drops of its connections. */
  readonly calmMs: number
  readonly isOver: () => boolean
}

/** Limits a client id's Produce and Fetch at each broker. Null removes the quota. */
export async function setQuota(admin: Cluster, clientId: string, bytesPerSecond: number | null): Promise<void> {
  const rates = ['producer_byte_rate', 'consumer_byte_rate'].map((key) => [key, bytesPerSecond] as const)
  await alterQuotas(admin, { 'client-id': clientId }, new Map(rates))
}

/** A quota and a slow link last. Freezes and drops come at random times until `isOver`. */
export async function imposeHardships(options: HardshipOptions): Promise<void> {
  const { simulation, admin, host, clientId, random, kinds, bytesPerSecond, maxFreezeMs, calmMs, isOver } = options
  const { timers } = admin.platform
  if (kinds.includes('slow link')) simulation.network.limit(host, random.between(...bytesPerSecond))
  if (kinds.includes('quota')) await setQuota(admin, clientId, random.between(...bytesPerSecond))
  const events = kinds.filter((kind) => kind === 'freeze' || kind === 'dropped connections')
  while (events.length > 0) {
    await sleep(timers, random.between(0, random.pick([50, 3000])))
    if (isOver()) return
    if (random.pick(events) === 'freeze') {
      const freezeMs = random.between(1, maxFreezeMs)
      simulation.host(host).block(freezeMs)
      await sleep(timers, freezeMs)
    } else {
      simulation.network.dropSilently(host)
      await sleep(timers, calmMs)
    }
  }
}

/** Demands that an application with work to do finishes some of it, or is told why not, at least every `maxSilenceMs`. */
export class ProgressChecker {
  readonly #simulation: Simulation
  #heardAtMs: number

  constructor(simulation: Simulation, name: string, maxSilenceMs: number, hasWork: () => boolean) {
    this.#simulation = simulation
    this.#heardAtMs = simulation.nowMs
    simulation.checkAfterEachEvent(() => {
      if (!hasWork()) this.heard()
      if (simulation.nowMs - this.#heardAtMs <= maxSilenceMs) return
      const text = `${name} has had neither a result nor an error for ${maxSilenceMs} ms`
      throw new PropertyViolation('an application makes progress or is told', text)
    })
  }

  /** Call it for each lasting result, each rejection and each call of `onError`. */
  heard(): void {
    this.#heardAtMs = this.#simulation.nowMs
  }
}
