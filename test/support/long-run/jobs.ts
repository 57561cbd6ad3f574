/** The named jobs of the check. GitHub runs them side by side, and a developer can run them one by one. */
import type { Step } from './run.ts'

/** A step belongs to the first job whose pattern matches its name. The last takes the rest, so that no step is left out. */
const patterns = {
  simulate: /^simulate /,
  simulation: /^test\/simulation\//,
  upstream: /^test\/upstream\//,
  floods: /\/floods\.|\/limits\//,
  cluster: /^test\/integration\/(?:cluster|storage|broker\/node|control-plane\/(?:coordination|raft))\//,
  operations: /^test\/integration\/(?:cli|operations)\//,
  package: /^test\/(?:docs|package|platforms|integration\/http\/console)\//,
  clients: /^test\/(?:apps|interop|oracle|prometheus)\//,
  system: /^test\/(?:jepsen|soak|system)\//,
  rest: /./,
} as const

export type JobName = keyof typeof patterns
export const jobNames = Object.keys(patterns) as JobName[]

export function jobOf({ name }: Pick<Step, 'name'>): JobName {
  return jobNames.find((job) => patterns[job].test(name))!
}
