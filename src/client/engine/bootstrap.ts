import { machinesOf, within } from '../../foundation/platform/index.ts'
import { BrokerConnection, type ConnectionOptions } from './connection.ts'
import { firstResponse } from './first-response.ts'

const lookUpMs = 2000

/**
 * Connects to a bootstrap name, which may stand for several brokers. A frozen broker still accepts connections, so the
 * system never tries the name's next address. After a fault or `silenceMs` of silence, this function does.
 */
export async function connectToBootstrap(options: ConnectionOptions, silenceMs: number): Promise<BrokerConnection> {
  const { platform, awake: { timers } = platform, signal } = options
  const attempts = new Map<string | undefined, AbortController>()
  const abortAll = () => {
    for (const attempt of attempts.values()) attempt.abort()
  }
  const open = (ipAddress?: string) => {
    const attempt = new AbortController()
    attempts.set(ipAddress, attempt)
    return BrokerConnection.connect({ ...options, ipAddress, signal: attempt.signal })
  }
  signal?.addEventListener('abort', abortAll)
  const byName = open()
  const settled = byName.then(
    () => 'connected',
    () => 'failed',
  )
  if ((await within(timers, silenceMs, settled)) === 'connected' || signal?.aborted) return await byName
  const machines = await within(timers, lookUpMs, machinesOf(platform.network, options.host))
  if (machines === 'overdue' || !machines?.length) return await byName
  const result = await firstResponse(timers, [undefined, ...machines], silenceMs, (ipAddress) =>
    ipAddress === undefined || signal?.aborted ? byName : open(ipAddress),
  ).catch((error: unknown) => {
    abortAll()
    throw error
  })
  if ('errors' in result) throw result.errors[0]
  for (const [ipAddress, attempt] of attempts) if (ipAddress !== result.candidate) attempt.abort()
  return result.response
}
