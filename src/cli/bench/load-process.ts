/** Runs a `Load` in a process of its own, so that neither other loads nor the statistics delay its records. */
import { fork } from 'node:child_process'
import { BenchError, Load, type LoadHandle, type LoadSpec } from '../../operations/bench/index.ts'
import { type ClusterCommandOptions, withCluster } from '../connection/connect.ts'
import { reportOf } from '../terminal/error-report.ts'

type Call =
  | { readonly method: 'open'; readonly target: ClusterCommandOptions; readonly spec: LoadSpec }
  | { readonly method: 'run'; readonly step: Parameters<Load['run']>[0] }
  | { readonly method: 'sample'; readonly maxSentCount: number }
  | { readonly method: 'stop' }

interface PendingCall {
  readonly id: number
  readonly value?: unknown
  readonly error?: string
}

/** The id of the response that says that the process listens. */
const readyId = 0

export async function openLoadProcess(target: ClusterCommandOptions, spec: LoadSpec): Promise<LoadHandle> {
  const child = fork(process.argv[1]!, ['bench-load'], {
    // In a session of its own, it doesn't get the terminal's Ctrl-C, and can finish its step.
    detached: process.platform !== 'win32',
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    serialization: 'advanced',
  })
  const ready = Promise.withResolvers<unknown>()
  const ended = Promise.withResolvers<void>()
  const pending = new Map<number, PromiseWithResolvers<unknown>>([[readyId, ready]])
  let lastId = readyId
  let failure: BenchError | undefined
  const onEnd = (reason: string) => {
    failure ??= new BenchError(`A load process has ended: ${reason}`)
    for (const response of pending.values()) response.reject(failure)
    ended.resolve()
  }
  child.on('error', ({ message }) => onEnd(message))
  child.on('exit', (code, signal) => onEnd(signal ?? `exit code ${code}`))
  child.on('message', ({ id, value, error }: PendingCall) => {
    if (error === undefined) pending.get(id)?.resolve(value)
    else pending.get(id)?.reject(new BenchError(error))
    pending.delete(id)
  })
  const ask = async <Value>(call: Call): Promise<Value> => {
    if (failure !== undefined) throw failure
    const response = Promise.withResolvers<unknown>()
    pending.set(++lastId, response)
    child.send({ id: lastId, ...call }, () => undefined) // fails only if the process has ended, which `onEnd` reports
    return (await response.promise) as Value
  }
  const close = async () => {
    child.kill('SIGKILL') // it holds nothing that must be saved
    await ended.promise
  }
  try {
    await ready.promise
    await ask({ method: 'open', target, spec })
  } catch (error) {
    await close()
    throw error
  }
  return {
    run: (step) => ask({ method: 'run', step }),
    sample: (maxSentCount) => ask({ method: 'sample', maxSentCount }),
    stop: () => ask({ method: 'stop' }),
    close,
  }
}

/** The program of a load process. It ends with its parent. */
export function serveLoad(): void {
  const respond = (message: PendingCall) => process.send?.(message, () => undefined)
  const opened = Promise.withResolvers<Load>()
  const perform = async (call: Call): Promise<unknown> => {
    if (call.method === 'open') {
      withCluster(call.target, async (cluster) => {
        opened.resolve(await Load.open(cluster, call.spec, busyShareMeter()))
        await Promise.withResolvers().promise // keeps the cluster open
      }).catch(opened.reject)
    }
    const load = await opened.promise
    if (call.method === 'run') return await load.run(call.step)
    if (call.method === 'sample') return await load.sample(call.maxSentCount)
    return call.method === 'stop' ? await load.stop() : undefined
  }
  process.on('disconnect', () => process.exit())
  process.on('message', (call: Call & { readonly id: number }) => {
    perform(call).then(
      (value) => respond({ id: call.id, value }),
      (error: unknown) => respond({ id: call.id, error: reportOf(error).text }),
    )
  })
  respond({ id: readyId })
}

/** The returned function gives the event loop's utilization since its previous call. */
export function busyShareMeter(): () => number {
  let previous = performance.eventLoopUtilization()
  return () => {
    const current = performance.eventLoopUtilization()
    const { utilization } = performance.eventLoopUtilization(current, previous)
    previous = current
    return utilization
  }
}
