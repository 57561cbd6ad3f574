export interface Row {
  readonly name: string
  readonly nodeCount: 1 | 3
  /** Records per second; 0 is as many as the brokers take. */
  readonly rate: number
  readonly lingerMs: number
  readonly partitions: number
  /** Partitions of other topics, which nobody uses. They stay until the nodes stop. */
  readonly idlePartitions: number
}

const light = { nodeCount: 3, rate: 200, lingerMs: 1, partitions: 12, idlePartitions: 0 } as const
const greatest = { rate: 0, lingerMs: 5, partitions: 100, idlePartitions: 0 } as const

/** In the order of the tables. */
export const rows: readonly Row[] = [
  { ...light, name: '3 nodes, 200 records/s' },
  { ...light, name: 'the same beside 10,000 idle partitions', idlePartitions: 10_000 },
  { ...light, name: '3 nodes, 4,000 records/s', rate: 4000, partitions: 100 },
  { ...greatest, name: '3 nodes, greatest rate', nodeCount: 3 },
  { ...greatest, name: '1 node, greatest rate', nodeCount: 1 },
]

/** The heaviest load comes first, because it compiles the code of all others soonest. Idle partitions come last. */
export function inOrderOfRunning(chosen: readonly Row[]): Row[] {
  const weight = ({ rate }: Row) => (rate === 0 ? Number.MAX_SAFE_INTEGER : rate)
  return chosen.toSorted((a, b) => a.idlePartitions - b.idlePartitions || weight(b) - weight(a))
}
