import { onTestFinished, vi } from 'vitest'
import { BrokerConnection } from '../../../src/client/engine/connection.ts'
import type { ApiMessage, MessageType } from '../../../src/foundation/protocol/index.ts'

/** The newest version of each API, by key, as Apache Kafka 2.4.1 reported them. */
export const kafka24Versions = [
  8, 11, 5, 9, 4, 2, 6, 3, 8, 6, 3, 6, 4, 4, 4, 5, 3, 1, 3, 5, 4, 1, 2, 3, 1, 1, 1, 0, 2, 1, 1, 1, 2, 1, 1, 1, 1, 1, 2,
  1, 1, 1, 2, 2, 1, 0, 0, 0,
]

type Address = { readonly port: number }

/** Until the test ends, Rookery's client in this process sees no newer versions at this broker. Undefined hides an API. */
export function limitApis(broker: Address, newestOf: (apiKey: number) => number | undefined): void {
  onConnection(broker, (connection) => {
    const served = connection.served as Map<number, { min: number; max: number }>
    for (const [key, { min, max }] of served) {
      const newest = newestOf(key)
      if (newest === undefined) served.delete(key)
      else served.set(key, { min, max: Math.min(max, newest) })
    }
  })
}

/** Until the test ends, `change` gets each response of this broker to `api` before Rookery's client does. */
export function changeResponses<Response extends ApiMessage>(
  broker: Address,
  api: { readonly key: number; readonly response: Response },
  change: (response: MessageType<Response>) => void,
): void {
  onConnection(broker, (connection) => {
    const call = connection.call.bind(connection)
    connection.call = async (called, ...rest) => {
      const response = await call(called, ...rest)
      if (called.key === api.key) change(response as never)
      return response
    }
  })
}

function onConnection(broker: Address, change: (connection: BrokerConnection) => void): void {
  const connect = BrokerConnection.connect
  const spy = vi.spyOn(BrokerConnection, 'connect').mockImplementation(async (options) => {
    const connection = await connect(options)
    if (options.port === broker.port) change(connection)
    return connection
  })
  onTestFinished(() => spy.mockRestore())
}
