import {
  type ConnectionFacts,
  KafkaServer,
  type RequestHandler,
  type RequestResult,
} from '../../../src/foundation/network/index.ts'
import type { Platform } from '../../../src/foundation/platform/index.ts'
import { Metrics, silentLogger } from '../../../src/foundation/telemetry/index.ts'

/** A handler without state for each connection. */
export interface StatelessHandler extends Omit<RequestHandler, 'open' | 'isChange'> {
  isChange?(apiKey: number): boolean
  handle(frame: Buffer, connection: ConnectionFacts): RequestResult | Promise<RequestResult>
}

export function requestHandlerOf(handler: StatelessHandler): RequestHandler {
  return {
    open: (connection) => ({ handle: (frame) => handler.handle(frame, connection) }),
    mayOverlap: (apiKey) => handler.mayOverlap(apiKey),
    isBrief: (apiKey) => handler.isBrief(apiKey),
    isChange: (apiKey) => handler.isChange?.(apiKey) === true,
  }
}

/** A server with limits that no test comes to. Its requests are no brief ones, and wait for each other, unless `handler` says otherwise. */
export function answeringServer(
  platform: Platform,
  handler: Pick<StatelessHandler, 'handle'> & Partial<StatelessHandler>,
): KafkaServer {
  return new KafkaServer({
    platform,
    handler: requestHandlerOf({ mayOverlap: () => false, isBrief: () => false, ...handler }),
    log: silentLogger,
    metrics: new Metrics(),
    maxRequestBytes: 1_000_000,
    maxQueuedBytes: 10_000_000,
    maxIdleMs: 600_000,
    connectionLimits: { max: 100, maxPerAddress: 100, overrides: new Map() },
  })
}
