import { PropertyViolation } from '../checkers/checker.ts'
import { type Simulation, SimulationStuckError } from '../platform/index.ts'

/** Somebody who works until the run ends, or its work is done. */
export interface NamedClient {
  readonly name: string
  /** Its machine; `name` by default. */
  readonly host?: string
  run(): Promise<void>
}

type Make = (name: string) => { run(): Promise<void> }

export function named(name: string, make: Make): NamedClient {
  const client = make(name)
  return { name, run: () => client.run() }
}

/** `count` of them, named `base0`, `base1` ... */
export function numbered(base: string, count: number, make: Make): NamedClient[] {
  return Array.from({ length: count }, (_, i) => named(`${base}${i}`, make))
}

/** Lets everybody loose. `unfinished` has the names of those who are still at work. */
export async function runAll(clients: readonly NamedClient[], unfinished: Set<string>): Promise<void> {
  for (const { name } of clients) unfinished.add(name)
  await Promise.all(
    clients.map(async (client) => {
      await client.run()
      unfinished.delete(client.name)
    }),
  )
}

/** The result runs one phase of a simulation. `describe` says what hangs if the phase takes too long. */
export function phasesOf(simulation: Simulation, describe: () => string) {
  return <T>(name: string, maxVirtualMs: number, work: Promise<T>): Promise<T> =>
    simulation.run(work, { maxVirtualMs }).catch((error: unknown) => {
      if (!(error instanceof SimulationStuckError)) throw error
      throw new PropertyViolation('everything goes on', `Not done ${name} in ${maxVirtualMs} virtual ms; ${describe()}`)
    })
}
