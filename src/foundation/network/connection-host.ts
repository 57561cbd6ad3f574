import type { Timers } from '../platform/index.ts'
import type { FramePool } from './frame-pool.ts'
import type { NetworkMetrics } from './metrics.ts'
import type { RequestHandler } from './request-handler.ts'
import type { RequestMemory } from './request-memory.ts'
import type { ResponseMemory } from './response-memory.ts'
import type { AppendWindow } from './scheduling/append-window.ts'
import type { LoopScheduler } from './scheduling/loop-scheduler.ts'

/** The parts of the server that its connections share. */
export interface ConnectionHost {
  readonly handler: RequestHandler
  readonly maxRequestBytes: number
  readonly maxInFlight: number
  readonly framePool: FramePool
  readonly requests: RequestMemory
  readonly responses: ResponseMemory
  readonly scheduler: LoopScheduler
  readonly appendWindow: AppendWindow
  readonly timers: Timers
  readonly metrics: NetworkMetrics
  monotonic(): number
}
