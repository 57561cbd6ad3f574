import { parentPort } from 'node:worker_threads'
import { assert, messageOf } from '../../../base/index.ts'
import { nativeTimers } from '../native-timers.ts'
import type { OffloadRequest, OffloadResponse } from './worker-messages.ts'

// The program of an offload worker: loads the module a task names and runs the function it exports.
const port = parentPort
assert(port !== null, 'runs as a worker only')

port.on('message', async (request: OffloadRequest) => {
  let response: OffloadResponse
  let startMs = nativeTimers.monotonicMs()
  try {
    const exported: Record<string, unknown> = await import(request.module)
    const task = exported[request.name] as { run?: (input: unknown) => unknown } | undefined
    assert(typeof task?.run === 'function', `${request.module} exports no task ${request.name}`)
    startMs = nativeTimers.monotonicMs() // no client pays for loading the module
    response = { result: task.run(request.input), usedMs: nativeTimers.monotonicMs() - startMs }
  } catch (error) {
    response = { error: messageOf(error), usedMs: nativeTimers.monotonicMs() - startMs }
  }
  try {
    port.postMessage(response)
  } catch (error) {
    port.postMessage({
      error: `Cannot copy the result of ${request.name}: ${messageOf(error)}`,
      usedMs: response.usedMs,
    } satisfies OffloadResponse)
  }
})
