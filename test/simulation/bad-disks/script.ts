import { PropertyViolation } from '../checkers/checker.ts'
import { createSimulation, type Simulation, SimulationStuckError } from '../platform/index.ts'
import { Prng } from '../platform/prng.ts'

/** A scenario that drives its simulation step by step. A step that takes too long violates the property that it names. */
export abstract class Script {
  readonly simulation: Simulation
  readonly random: Prng
  /** The faults so far, for the message of a failure. */
  readonly story: string[] = []
  readonly #patienceMs: number

  constructor({ seed, recordTrace }: { seed: number; recordTrace?: boolean }, purpose: string, patienceMs: number) {
    this.simulation = createSimulation({ seed, tracing: recordTrace ? 'lines' : 'none' })
    this.random = new Prng(seed, purpose)
    this.#patienceMs = patienceMs
  }

  /** Adds the story and the state of the cluster to the message. */
  abstract violation(property: string, message: string): PropertyViolation

  until(property: string, condition: () => boolean, maxVirtualMs = this.#patienceMs): Promise<void> {
    return this.#inTime(property, this.simulation.runUntil(condition, { maxVirtualMs }))
  }

  finish<T>(property: string, work: Promise<T>, maxVirtualMs = this.#patienceMs): Promise<T> {
    return this.#inTime(property, this.simulation.run(work, { maxVirtualMs }))
  }

  async wait(minMs: number, maxMs: number): Promise<void> {
    await this.simulation.runFor(this.random.between(minMs * 1000, maxMs * 1000) / 1000)
  }

  pick<T>(values: readonly T[]): T {
    return this.random.pick(values)
  }

  tell(event: string | undefined): void {
    if (event !== undefined) this.story.push(`${Math.round(this.simulation.nowMs)} ms: ${event}`)
  }

  async #inTime<T>(property: string, run: Promise<T>): Promise<T> {
    try {
      return await run
    } catch (error) {
      if (error instanceof SimulationStuckError) throw this.violation(property, 'The time is up')
      throw error instanceof PropertyViolation ? this.violation(error.property, error.detail) : error
    }
  }
}
