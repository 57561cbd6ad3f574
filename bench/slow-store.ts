/** A proxy in front of an S3 server that delays each call and counts. It has its own process, so it does not delay the load. */
import { fork } from 'node:child_process'
import { once } from 'node:events'
import { Agent, createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { pipeline } from 'node:stream'
import { killedAtExit } from './processes.ts'

interface Traffic {
  readonly calls: number
  readonly downloadedBytes: number
}

export interface SlowStore extends Disposable {
  readonly endpoint: string
  /** Returns the traffic since the last call of this method. With `hangs`, later calls to the store get no response. */
  reset(options?: { readonly hangs: boolean }): Promise<Traffic>
}

export async function startSlowStore(endpoint: string, delayMs: number): Promise<SlowStore> {
  const child = fork(import.meta.filename, [endpoint, String(delayMs)])
  killedAtExit.add(child)
  const [port] = await once(child, 'message')
  return {
    endpoint: `http://127.0.0.1:${port}`,
    reset: async ({ hangs } = { hangs: false }) => {
      child.send({ hangs })
      return (await once(child, 'message'))[0]
    },
    [Symbol.dispose]: () => void child.kill(),
  }
}

function serve(target: URL, delayMs: number): void {
  const agent = new Agent({ keepAlive: true })
  let traffic = { calls: 0, downloadedBytes: 0 }
  let hangs = false
  const server = createServer((incoming, outgoing) => {
    traffic.calls++
    if (hangs) return
    setTimeout(() => {
      if (outgoing.destroyed) return
      // The Host header is signed, so it stays.
      const { method, url: path, headers } = incoming
      const forwarded = request(target, { agent, method, path, headers }, (response) => {
        // The caller has gone, and `pipeline` would throw.
        if (outgoing.destroyed) return void response.destroy()
        outgoing.writeHead(response.statusCode!, response.headers)
        response.on('data', (chunk: Buffer) => {
          traffic.downloadedBytes += chunk.length
        })
        pipeline(response, outgoing, () => undefined)
      })
      pipeline(incoming, forwarded, (error) => error && outgoing.destroy())
    }, delayMs)
  })
  server.listen(0, '127.0.0.1', () => process.send!((server.address() as AddressInfo).port))
  process.on('disconnect', () => process.exit())
  process.on('message', (message: { hangs: boolean }) => {
    hangs = message.hangs
    process.send!(traffic)
    traffic = { calls: 0, downloadedBytes: 0 }
  })
}

if (process.argv[1] === import.meta.filename) serve(new URL(process.argv[2]!), Number(process.argv[3]))
