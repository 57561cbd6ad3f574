import nodeModule from 'node:module'
import { performance } from 'node:perf_hooks'
import { type MessagePort, parentPort, workerData } from 'node:worker_threads'
import { assert } from '../../../base/index.ts'
import type { GroupMember, GroupProgram, ThreadPort, ThreadProgram } from '../../ports.ts'
import { inheritLockedPaths } from '../disk/locked-paths.ts'
import type { SocketMessage, ThreadStart } from './worker-messages.ts'

// Entry point of a thread: loads its program's module and runs it. Any failure ends the thread.
const port = parentPort
assert(port !== null, 'runs as a worker only')
const { module, name, input, compileCache, lockedPaths, group } = workerData as ThreadStart

if (compileCache !== undefined) nodeModule.enableCompileCache(compileCache)
inheritLockedPaths(lockedPaths)
const exported: Record<string, unknown> = await import(module)
const program = exported[name] as Partial<ThreadProgram<unknown> | GroupProgram<unknown>> | undefined
assert(typeof program?.run === 'function', `${module} exports no program ${name}`)
if (group === undefined) (program as ThreadProgram<unknown>).run(portOf(port), input)
else (program as GroupProgram<unknown>).run(await memberOf(port, group), input)

function portOf(own: MessagePort): ThreadPort {
  return {
    post: (message, moved = []) => own.postMessage(message, [...moved]),
    onMessage: (listener) => {
      own.on('message', listener)
    },
  }
}

async function memberOf(
  parent: MessagePort,
  { index, ports }: NonNullable<ThreadStart['group']>,
): Promise<GroupMember> {
  const [{ createRealPlatform }, { adoptSocket }] = await Promise.all([
    import('../real-platform.ts'),
    import('../network/network.ts'),
  ])
  let onSocket: Parameters<GroupMember['onSocket']>[0] | undefined
  const toParent: ThreadPort = {
    ...portOf(parent),
    onMessage: (listener) => {
      parent.on('message', (message: Partial<SocketMessage>) => {
        const { givenSocket, note } = message
        if (givenSocket === undefined) listener(message)
        else onSocket!({ open: (tls) => adoptSocket(givenSocket, tls) }, note)
      })
    },
  }
  return {
    index,
    platform: createRealPlatform(),
    busyMs: () => performance.eventLoopUtilization().active,
    ports: [toParent, ...ports.slice(1).map((each) => each && portOf(each))],
    onSocket: (listener) => {
      onSocket = listener
    },
  }
}
