import type { ChargedAccount, Offload } from './ports.ts'

/** `offload`, with all tasks charged to `account`. */
export function offloadFor(offload: Offload, account: ChargedAccount | undefined): Offload {
  return account === undefined ? offload : { run: (task, input) => offload.run(task, input, account) }
}
