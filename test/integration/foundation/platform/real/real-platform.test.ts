import { execFile } from 'node:child_process'
import { constants, openSync, symlinkSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, onTestFinished, test, vi } from 'vitest'
import {
  createRealPlatform,
  nativeTimers,
  OffloadError,
  type Socket,
} from '../../../../../src/foundation/platform/index.ts'
import { exitingTask, gatedTask, sumTask, workerIdTask } from '../../../../conformance/offload-tasks.ts'
import { startProgram } from '../../../../support/processes/programs.ts'
import { temporaryFolder } from '../../../../support/temporary-folder.ts'

/** The platform ignores fake timers unless they are handed to it. */
function fakeNativeTimeouts(): void {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  const before = { ...nativeTimers }
  const clearEither = (timeout: NodeJS.Timeout) => {
    before.clearTimeout(timeout)
    clearTimeout(timeout)
  }
  Object.assign(nativeTimers, { setTimeout, clearTimeout: clearEither })
  onTestFinished(() => void Object.assign(nativeTimers, before))
}

test('timers and idle workers do not keep the process alive, and a task does until it is done', async () => {
  const program = fileURLToPath(new URL('./ends-by-itself.ts', import.meta.url))
  const { stdout } = await promisify(execFile)(process.execPath, [program], { timeout: 20_000 })
  expect(stdout).toBe('sum 3\n')
})

test('a worker that stops rejects its task, and another takes the next ones', async () => {
  const { offload } = createRealPlatform()
  const runs = [offload.run(exitingTask, 3), offload.run(exitingTask, 4), offload.run(exitingTask, 5)]
  const next = offload.run(sumTask, { bytes: Buffer.from([9]) })
  const results = await Promise.allSettled(runs)
  expect(results.map((result) => result.status)).toEqual(['rejected', 'rejected', 'rejected'])
  for (const result of results) expect((result as PromiseRejectedResult).reason).toBeInstanceOf(OffloadError)
  expect((results[0] as PromiseRejectedResult).reason.message).toBe(
    'Worker stopped with code 3 while it ran exitingTask',
  )
  expect((await next).sum).toBe(9)
})

test('idle workers stop after a while, and a later task starts one again', async () => {
  const { offload } = createRealPlatform()
  fakeNativeTimeouts()
  try {
    await Promise.all([1, 2, 3].map((byte) => offload.run(workerIdTask, byte)))
    const before = await offload.run(workerIdTask, 0)
    vi.advanceTimersByTime(4999)
    const [first, second] = await Promise.all([offload.run(workerIdTask, 0), offload.run(workerIdTask, 0)])
    expect([first, second]).toContain(before)
    vi.advanceTimersByTime(5000)
    expect([first, second]).not.toContain(await offload.run(workerIdTask, 0))
  } finally {
    vi.useRealTimers()
  }
})

test('a small task gets a worker before a backlog of large ones', async () => {
  const { offload } = createRealPlatform()
  const begun: string[] = []
  const run = (name: string, sizeBytes: number) => {
    const input = {
      // The input is cloned when a worker takes the task.
      get bytes() {
        return new Uint8Array(begun.push(name))
      },
    }
    return offload.run({ ...sumTask, sizeOf: () => sizeBytes }, input)
  }
  await Promise.all([run('a', 1e6), run('b', 1e6), run('c', 1e6), run('small', 100)])
  expect(begun).toEqual(['small', 'a', 'b', 'c'])
})

test('long tasks leave a worker for a later short one', async () => {
  const { offload } = createRealPlatform()
  const gate = new Int32Array(new SharedArrayBuffer(4))
  const long = [1, 2].map(() => offload.run(gatedTask, gate))
  await new Promise(setImmediate)
  expect((await offload.run(sumTask, { bytes: Buffer.from([9]) })).sum).toBe(9)
  Atomics.store(gate, 0, 1)
  Atomics.notify(gate, 0)
  expect(await Promise.all(long)).not.toContain('timed-out')
})

test.each(['ignores', 'refuses'])('an accepted socket is read if Node %s the option handle', async (reaction) => {
  const net = process.getBuiltinModule('node:net')
  const { Socket: original } = net
  let attempts = 0
  net.Socket = class extends original {
    constructor() {
      super()
      attempts++
      if (reaction === 'refuses') throw new TypeError('Invalid handle')
    }
  }
  syncBuiltinESMExports()
  onTestFinished(() => {
    net.Socket = original
    syncBuiltinESMExports()
  })
  const received = Promise.withResolvers<string>()
  const listener = await createRealPlatform().network.listen({ host: '127.0.0.1', port: 0 }, (socket) =>
    socket.start({ onData: (chunk) => received.resolve(String(chunk)), onClose: () => {} }),
  )
  net.connect(listener.port, '127.0.0.1').end('hello')
  expect([await received.promise, attempts]).toEqual(['hello', 1])
  await listener.close()
})

test('writes of one turn, also those after its promises, wait for its end and leave together', async () => {
  const { network } = createRealPlatform()
  const accepted = Promise.withResolvers<Socket>()
  const listener = await network.listen({ host: '127.0.0.1', port: 0 }, accepted.resolve)
  const client = await network.connect({ host: '127.0.0.1', port: listener.port, timeoutMs: 5000 })
  const chunks: Buffer[] = []
  const closed = Promise.withResolvers<void>()
  client.start({ onData: (chunk) => chunks.push(Buffer.from(chunk)), onClose: () => closed.resolve() })
  const server = await accepted.promise
  server.start({
    onData: async () => {
      server.write([Buffer.from('a'), Buffer.from('b')])
      for (let i = 0; i < 30; i++) {
        await null
        server.write([Buffer.from('c')])
      }
      expect(server.queuedBytes).toBe(32)
      server.end()
    },
    onClose: () => {},
  })
  client.write([Buffer.from('go')])
  await closed.promise
  expect(chunks.map(String)).toEqual([`ab${'c'.repeat(30)}`])
  await listener.close()
})

test('reads keep to the size that the handler asks for, and the writer sees progress inside one write', async () => {
  const { network } = createRealPlatform()
  const accepted = Promise.withResolvers<Socket>()
  const listener = await network.listen({ host: '127.0.0.1', port: 0 }, accepted.resolve)
  const client = await network.connect({ host: '127.0.0.1', port: listener.port, timeoutMs: 5000 })
  const server = await accepted.promise
  const sizes: number[] = []
  const hasRead = Promise.withResolvers<void>()
  const onData = ({ length }: Buffer) => {
    if (sizes.push(length) < 3) return
    server.pause()
    hasRead.resolve()
  }
  server.start({ onData, nextReadBytes: () => sizes.length * 100, onClose: () => {} })
  client.write([Buffer.alloc(64_000_000)])
  await hasRead.promise
  expect(sizes).toEqual([8192, 100, 200])
  expect(client.queuedBytes).toBeGreaterThan(0)
  expect(client.queuedBytes).toBeLessThan(64_000_000)
  client.destroy()
  server.destroy()
  await listener.close()
})

test('a symlink is listed with the file type of its target, and a broken symlink as a file', async () => {
  const { files } = createRealPlatform()
  const folder = await files.makeTemporaryDirectory('rookery-links-')
  await files.makeDirectory(join(folder, 'target'))
  symlinkSync(join(folder, 'target'), join(folder, 'link'))
  symlinkSync(join(folder, 'nowhere'), join(folder, 'broken'))
  expect(await files.list(folder)).toEqual([
    { name: 'broken', kind: 'file', isLink: true },
    { name: 'link', kind: 'directory', isLink: true },
    { name: 'target', kind: 'directory' },
  ])
  await files.removeTree(folder)
})

test('a connection that is not answered times out', async () => {
  const { network } = createRealPlatform()
  // The listener never accepts. Once its backlog is full, the system drops further connection attempts.
  const neverAccepts = `net.createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, function () {
    process.stdout.write(this.address().port + '\\n', () => process.kill(process.pid, 'SIGSTOP'))
  })`
  const listener = startProgram(process.execPath, ['-e', neverAccepts])
  onTestFinished(() => listener.kill('SIGKILL'))
  await listener.until(() => listener.lines().length > 0, 'its port')
  const port = Number(listener.stdout)
  const fillBacklog = async () => {
    for (let count = 0; count < 100; count++) {
      const socket = await network.connect({ host: '127.0.0.1', port, timeoutMs: 50 })
      onTestFinished(() => socket.destroy())
    }
  }
  await expect(fillBacklog()).rejects.toMatchObject({
    code: 'NETWORK_FAILED',
    operation: 'connect',
    address: `127.0.0.1:${port}`,
    systemCode: 'ETIMEDOUT',
  })
})

test('a delay beyond the range of setTimeout does not fire early', () => {
  fakeNativeTimeouts()
  try {
    const { timers } = createRealPlatform()
    let count = 0
    const delayMs = 2 ** 32
    timers.set(delayMs, () => count++)
    const cancelled = timers.set(delayMs, () => count++)
    vi.advanceTimersByTime(2 ** 31)
    cancelled.cancel()
    vi.advanceTimersByTime(2 ** 31 - 1)
    expect(count).toBe(0)
    vi.advanceTimersByTime(1)
    expect(count).toBe(1)
  } finally {
    vi.useRealTimers()
  }
})

// Node's own recursive mkdir spins for ever there.
test.runIf(process.platform === 'linux')('a folder where the file system takes none is refused', async () => {
  const { files } = createRealPlatform()
  await expect(files.makeDirectory('/proc/rookery/data')).rejects.toMatchObject({ code: 'FILE_FAILED' })
})

test.each(['aligned', 'unaligned'])('a file opened for direct I/O writes from %s memory', async (kind) => {
  await using folder = await temporaryFolder()
  const { files } = createRealPlatform()
  const path = join(folder.path, 'journal')
  await (await files.open(path, 'create')).close()
  const start = kind === 'aligned' ? 0 : 1
  const block = files
    .allocateAligned(8192)
    .fill('x')
    .subarray(start, start + 4096)
  const file = await files.open(path, 'direct')
  await file.write([block], 4096)
  await file.sync()
  await file.close()
  expect(await files.readFile(path, 8192)).toEqual(Buffer.concat([Buffer.alloc(4096), block]))
})

test('readFromDisk takes any position and length, and stops at the end of the file', async () => {
  await using folder = await temporaryFolder()
  const { files, random } = createRealPlatform()
  const path = join(folder.path, 'segment')
  const content = random.bytes(2_500_000)
  const file = await files.open(path, 'create')
  await file.write([content], 0).finally(() => file.close())
  for (const [position, length] of [
    [0, 1],
    [4095, 2],
    [77, 3_000_000],
    [2_499_990, 10],
    [2_500_000, 10],
  ] as const) {
    const target = Buffer.alloc(length)
    const count = await files.readFromDisk(path, target, position)
    // Only a file system without O_DIRECT may refuse.
    if (count === undefined) expect(() => openSync(path, constants.O_DIRECT)).toThrow('EINVAL')
    else expect(target.subarray(0, count)).toEqual(content.subarray(position, position + length))
  }
})
