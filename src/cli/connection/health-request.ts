import { once } from 'node:events'
import { get, type IncomingMessage } from 'node:http'
import { text } from 'node:stream/consumers'
import type { HealthReport } from '../../broker/node/index.ts'
import { addressText, messageOf } from '../../foundation/base/index.ts'

export interface HealthQuestion {
  readonly host: string
  readonly httpPort?: number
  readonly live?: boolean
  readonly rolling?: boolean
  /** Seconds for one response. */
  readonly timeout: number
}

/** It has no `state` and no `codes` if the node has not answered. */
export type HealthResponse = Pick<HealthReport, 'ok' | 'problems' | 'warnings'> & Partial<HealthReport>

/**
 * The image's port, then the port of a plain `rookery start`. The image's health check tries only its own: on the host's
 * network, the other port belongs to another node.
 */
const defaultPorts = process.env.ROOKERY_IMAGE_LOG_DIRS ? [9644] : [9644, 9640]

/** Never rejects. */
export async function askHealth(options: HealthQuestion): Promise<HealthResponse> {
  const ports = options.httpPort === undefined ? defaultPorts : [options.httpPort]
  for (const port of ports) {
    const response = await askPort(options, port)
    if (response !== undefined) return response
  }
  const addresses = ports.map((port) => addressText({ host: options.host, port }))
  return noResponse(addresses.join(' or '), 'ECONNREFUSED', ports[0]!)
}

/** Undefined if nothing listens on the port. */
async function askPort(
  { host, live, rolling, timeout }: HealthQuestion,
  port: number,
): Promise<HealthResponse | undefined> {
  const address = addressText({ host, port })
  const path = live === true ? '/livez' : `/readyz${rolling === true ? '?rolling' : ''}`
  const signal = AbortSignal.timeout(timeout * 1000)
  const notRookery = failed(`${address} is not the HTTP port of a Rookery node`)
  try {
    const request = get({ host, port, path, signal, agent: false, headers: { accept: 'application/json' } })
    request.on('error', () => undefined) // an error after the headers also fails the body
    const [response] = (await once(request, 'response')) as [IncomingMessage]
    const result = JSON.parse(await text(response)) as HealthResponse | null
    return Array.isArray(result?.problems) && Array.isArray(result.warnings) ? result : notRookery
  } catch (error) {
    if (error instanceof SyntaxError) return notRookery
    if (signal.aborted) return failed(`${address} did not respond within ${timeout} s`)
    const reason = (error as NodeJS.ErrnoException).code ?? messageOf(error)
    return reason === 'ECONNREFUSED' ? undefined : noResponse(address, reason, port)
  }
}

function noResponse(address: string, reason: string, port: number): HealthResponse {
  return failed(`No HTTP response from ${address} (${reason}): is a node running there with --http-port ${port}?`)
}

function failed(problem: string): HealthResponse {
  return { ok: false, problems: [problem], warnings: [] }
}
