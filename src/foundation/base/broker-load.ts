/** The recent load of a broker, as `rookery clients`, `doctor`, the console and the metrics show it. */
export interface BrokerLoad {
  /** A data thread that did not respond in time is missing. */
  readonly loops: readonly LoopLoad[]
  readonly lateThreadCount: number
  /** The costliest first. */
  readonly clients: readonly ClientLoad[]
  /** The cheapest clients, which did not fit into `clients`. */
  readonly omittedClientCount: number
}

/** Shares are parts of the last few seconds, from 0 to 1. */
export interface LoopLoad {
  readonly thread: number
  readonly busyShare: number
  /** The part of `busyShare` without a processor: a CPU limit, other programs or swapping held the thread up. */
  readonly throttledShare: number
  /** The part of `busyShare` that was charged to clients and other brokers. */
  readonly clientShare: number
}

/** One client id of one user, or a crowd of similar ids. Clients choose the texts. */
export interface ClientLoad {
  readonly user: string
  /** For a crowd, the common start of its ids and a star. */
  readonly clientId: string
  readonly clientIdCount: number
  /** The address, the software and the API are those that cost most. */
  readonly address: string
  readonly software: string
  readonly costliestApi: string
  readonly connections: number
  readonly requestsPerSecond: number
  readonly bytesInPerSecond: number
  readonly bytesOutPerSecond: number
  /** 1 is one whole event loop, so a broker with data threads may report more. */
  readonly loopShare: number
  /** Time of the worker threads that check and recompress its batches. 1 is one whole worker. */
  readonly workerShare: number
}

/** The time that a client takes on all threads. */
export function totalShareOf({ loopShare, workerShare }: Pick<ClientLoad, 'loopShare' | 'workerShare'>): number {
  return loopShare + workerShare
}

/** The state for a person. 'throttled' is fixed by the JSON output, but would suggest a quota. */
export function loopStateText(state: ReturnType<typeof loopStateOf>): string {
  return state === 'throttled' ? 'short of CPU' : state
}

export function loopStateOf({
  busyShare,
  throttledShare,
  clientShare,
}: Omit<LoopLoad, 'thread'>): 'ok' | 'full' | 'throttled' {
  // An embedded broker shares its loop with the application, whose work is no fault of the broker.
  if (clientShare < 0.1) return 'ok'
  if (throttledShare >= 0.5) return 'throttled'
  return busyShare >= 0.85 ? 'full' : 'ok'
}

export function percentText(share: number): string {
  return `${Math.round(100 * share)}%`
}
