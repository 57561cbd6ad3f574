import { counted } from '../../src/foundation/base/index.ts'

export interface Load {
  readonly name: string
  /** Each awaits one send after the other. */
  readonly callers: number
  /** The mean pause of a caller between two sends. Such a load measures the delay, and not the rate. */
  readonly pauseMs?: number
  /** Of a worker. */
  readonly concurrency: number
  /** Each job has an id of its own, which is held against duplicates, or under which its result is stored. */
  readonly ids?: 'unique' | 'tracked'
}

/** The time for which ids and results are kept. It is short, so that a warm system also deletes as many as it stores. */
export const keptSeconds = 10

export const loads: readonly Load[] = [
  { name: '100 callers', callers: 100, concurrency: 100 },
  { name: '100 callers, unique', callers: 100, concurrency: 100, ids: 'unique' },
  { name: '100 callers, tracked', callers: 100, concurrency: 100, ids: 'tracked' },
  { name: '10 callers', callers: 10, concurrency: 100 },
  { name: '1 caller', callers: 1, concurrency: 100 },
  { name: 'idle worker', callers: 1, pauseMs: 40, concurrency: 1 },
]

export const nodeCounts = [1, 3]

/** Only a worker can be idle, and only jobs have ids. Ten callers are measured only for the stream on three nodes, which keeps the benchmark short. */
export function isMeasured(isQueue: boolean, nodeCount: number, { callers, pauseMs, ids }: Load): boolean {
  if (pauseMs !== undefined || ids !== undefined) return isQueue
  return callers !== 10 || (!isQueue && nodeCount === 3)
}

export const kindOf = (isQueue: boolean): string => (isQueue ? 'Queue' : 'Stream')

/** `Queue: 3 nodes, 100 callers` */
export function caseName(isQueue: boolean, nodeCount: number, load: Load): string {
  return `${kindOf(isQueue)}: ${counted(nodeCount, 'node')}, ${load.name}`
}

/** The stream of a busy service, on servers that have just started. */
export const cold = {
  name: `${kindOf(false)}: first 10 s, 3 nodes, ${loads[0]!.name}`,
  nodeCount: 3,
  load: loads[0]!,
  seconds: 10,
}
