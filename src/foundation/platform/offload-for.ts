import type { Offload, Payer } from './ports.ts'

/** `offload`, with all tasks charged to `payer`. */
export function offloadFor(offload: Offload, payer: Payer | undefined): Offload {
  return payer === undefined ? offload : { run: (task, input) => offload.run(task, input, payer) }
}
