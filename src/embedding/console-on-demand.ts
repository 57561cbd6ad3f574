import type { NodeView } from '../broker/node/index.ts'
import { ConfigError } from '../foundation/config/index.ts'
import type { Platform } from '../foundation/platform/index.ts'
import type { Logger } from '../foundation/telemetry/index.ts'
import type { HttpListener } from '../http/index.ts'

/** A console whose code is loaded, and whose port is bound, at the first `open`. */
export function consoleOnDemand(node: NodeView, { random }: Platform, logger: Logger) {
  let listener: Promise<HttpListener> | undefined
  let isClosed = false
  return {
    open: async (): Promise<string> => {
      if (isClosed) throw new ConfigError([{ key: undefined, message: 'console: the broker is stopped' }])
      const { httpHost: host, httpPort, httpPassword, httpConsole } = node.config.values
      if (httpConsole === 'off') throw new ConfigError([{ key: undefined, message: 'console: http.console is off' }])
      const needsSecret = !httpPassword && (node.restrictsClients || host !== 'localhost')
      const secret = needsSecret ? random.bytes(16).toString('hex') : undefined
      const port = Math.max(httpPort ?? 0, 0)
      listener ??= import('../http/index.ts').then(({ openConsole }) =>
        openConsole({ node, host, port, logger, secret }),
      )
      return (await listener).consoleUrl
    },
    close: async (): Promise<void> => {
      isClosed = true
      await (await listener?.catch(() => undefined))?.close()
    },
  }
}
