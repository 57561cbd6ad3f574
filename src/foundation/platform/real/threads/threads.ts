import nodeModule from 'node:module'
import { Socket as TcpSocket } from 'node:net'
import { dirname } from 'node:path'
import type { MessagePort } from 'node:worker_threads'
import { errorOf } from '../../../base/index.ts'
import type { GroupProgram, GroupThread, Socket, ThreadGroups, ThreadProgram, Threads } from '../../ports.ts'
import { lockedPaths } from '../disk/locked-paths.ts'
import { oldGenerationMb } from '../memory-limits.ts'
import { tcpSocket } from '../network/tcp.ts'
import { moduleExtension } from './module-extension.ts'
import type { SocketMessage, ThreadStart } from './worker-messages.ts'

/** Node's worker threads. The module is loaded when the first thread starts. */
export function createRealThreads(): Threads & ThreadGroups {
  return { start: startThread, startGroup, canGiveSockets: canTransferSockets() }
}

/** Node has no public sign of this feature. It lacks it on Windows. */
function canTransferSockets(): boolean {
  const symbols = Object.getOwnPropertySymbols(TcpSocket.prototype)
  return process.platform !== 'win32' && symbols.some(({ description }) => description === 'messaging_transfer_symbol')
}

function startGroup<Input>(program: GroupProgram<Input>, count: number, input: Input): GroupThread[] {
  const { MessageChannel } = process.getBuiltinModule('node:worker_threads')
  const ports = Array.from({ length: count }, () => new Array<MessagePort | undefined>(count).fill(undefined))
  for (let one = 1; one < count; one++) {
    for (let other = one + 1; other < count; other++) {
      const { port1, port2 } = new MessageChannel()
      ports[one]![other] = port1
      ports[other]![one] = port2
    }
  }
  return ports.slice(1).map((own, i) => startThread(program, input, { index: i + 1, ports: own }))
}

function startThread<Input>(
  { module, name }: ThreadProgram<Input> | GroupProgram<Input>,
  input: Input,
  group?: ThreadStart['group'],
): GroupThread {
  const { Worker } = process.getBuiltinModule('node:worker_threads')
  const cacheOfVersion = nodeModule.getCompileCacheDir()
  const compileCache = cacheOfVersion === undefined ? undefined : dirname(cacheOfVersion)
  const worker = new Worker(new URL(`./thread-main${moduleExtension}`, import.meta.url), {
    execArgv: preloads(process.execArgv),
    name: group === undefined ? name : `${name}-${group.index}`,
    resourceLimits: {
      // V8 would double the space for young objects again and again, over hours, up to 128 MB.
      maxYoungGenerationSizeMb: group === undefined ? 24 : 48,
      // Every thread must be able to hold the state that this one admits, and it can't see the heap's options.
      maxOldGenerationSizeMb: oldGenerationMb(),
    },
    workerData: { module, name, input, compileCache, lockedPaths: lockedPaths(), group } satisfies ThreadStart,
    transferList: group?.ports.filter((port) => port !== undefined) ?? [],
  })
  let error: Error | undefined
  worker.on('error', (cause) => {
    error = errorOf(cause)
  })
  return {
    post: (message, moved = []) => worker.postMessage(message, moved),
    giveSocket: (socket, note) => {
      const givenSocket = (socket as Socket & { readonly [tcpSocket]: TcpSocket })[tcpSocket]
      worker.postMessage({ givenSocket, note } satisfies SocketMessage, [givenSocket as never])
    },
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
