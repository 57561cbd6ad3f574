import type { NodeView } from '../../broker/node/index.ts'
import { RookeryError } from '../../foundation/base/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'
import type { HttpListener } from '../../http/index.ts'

/** Tried in order if `http.port` is not set. They avoid 9644, which a node that starts later may ask for. */
export const defaultPorts = [9640, 9641, 9642, 0]

/** Opens the HTTP listener of `rookery start`. Only a port that was asked for can fail the start. */
export async function openHttpListener(node: NodeView, logger: Logger): Promise<HttpListener | undefined> {
  const { values, entries, listeners, controllerListeners, quorumVoters } = node.config
  const { httpHost: host, httpPort } = values
  if (httpPort === -1) return undefined
  const { openConsole } = await import('../../http/index.ts')
  const kafkaPorts = [...listeners, ...controllerListeners, ...quorumVoters].map(({ port }) => port)
  const ports = httpPort === null ? defaultPorts.filter((port) => port === 0 || !kafkaPorts.includes(port)) : [httpPort]
  for (const port of ports) {
    try {
      const listener = await openConsole({ node, host, port, logger })
      // A default port is reported after the start, because scripts take the first port in the log for Kafka's.
      if (httpPort !== null) logger.info({ host, port: listener.port }, 'http listener opened')
      return listener
    } catch (error) {
      // The image's port is a default too: containers on the host's network share it.
      if (!(error instanceof RookeryError) || entries.get('http.port')?.source !== 'default') throw error
      if (port === ports.at(-1)) logger.warn({ reason: error.message }, 'http listener not opened')
    }
  }
  return undefined
}

export function httpBannerLines({ address, consoleUrl, offReason }: Omit<HttpListener, 'port' | 'close'>): string[] {
  return [
    `  Console  ${offReason === undefined ? consoleUrl : `off: ${offReason}`}`,
    `  Health   http://${address}/readyz`,
  ]
}
