import nodeModule from 'node:module'
import { dirname } from 'node:path'
import { errorOf } from '../../base/index.ts'
import type { Thread, ThreadProgram, Threads } from '../ports.ts'
import { moduleExtension } from './module-extension.ts'
import type { ThreadStart } from './worker-messages.ts'

/** Node's worker threads. The module is loaded when the first thread starts. */
export function createRealThreads(): Threads {
  return { start: startThread }
}

function startThread<Input>({ module, name }: ThreadProgram<Input>, input: Input): Thread {
  const { Worker } = process.getBuiltinModule('node:worker_threads')
  const cacheOfVersion = nodeModule.getCompileCacheDir()
  const compileCache = cacheOfVersion === undefined ? undefined : dirname(cacheOfVersion)
  const worker = new Worker(new URL(`./thread-main${moduleExtension}`, import.meta.url), {
    execArgv: preloads(process.execArgv),
    name,
    // V8 would double the space for young objects again and again, over hours, up to 128 MB.
    resourceLimits: { maxYoungGenerationSizeMb: 24 },
    workerData: { module, name, input, compileCache } satisfies ThreadStart,
  })
  let error: Error | undefined
  worker.on('error', (cause) => {
    error = errorOf(cause)
  })
  return {
    post: (message, moved = []) => worker.postMessage(message, moved),
    onMessage: (listener) => {
      worker.on('message', listener)
    },
    onEnd: (listener) => {
      worker.on('exit', () => listener(error))
    },
    stop: async () => {
      await worker.terminate()
    },
  }
}

/** Picks the process options that preload a module, which threads need too. Workers refuse some of the others. */
export function preloads(options: readonly string[]): string[] {
  const names = ['--import', '--require', '-r']
  return options.flatMap((option, at) => {
    if (names.includes(option)) return options.slice(at, at + 2)
    return names.some((name) => option.startsWith(`${name}=`)) ? [option] : []
  })
}
