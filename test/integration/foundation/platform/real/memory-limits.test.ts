import { expect, test } from 'vitest'
import { runProgram } from '../../../../support/processes/programs.ts'

const source = new URL('../../../../../src/foundation/platform/real/memory-limits.ts', import.meta.url)

/** A worker with default limits is the only place where V8 reports the size of the old generation. */
const program = `
  const { Worker } = require('node:worker_threads')
  const { threadBytes } = require(${JSON.stringify(source.pathname)}).realMemoryLimits()
  const worker = new Worker("require('node:worker_threads').parentPort.postMessage(0); setInterval(() => {}, 1000)", { eval: true })
  worker.once('message', () => {
    console.log(JSON.stringify([threadBytes / 2 ** 20 + 28, worker.resourceLimits.maxOldGenerationSizeMb]))
    process.exit()
  })`

// Node takes the limit of the data segment for the machine's memory, as it takes a container's.
test.runIf(process.platform === 'linux').each([2048, 3000, 8192])(
  "the old generation that is derived with %i MB of memory is the running V8's",
  async (memoryMb) => {
    const { stdout, stderr } = await runProgram('prlimit', [
      `--data=${memoryMb * 2 ** 20}`,
      process.execPath,
      '-e',
      program,
    ])
    const [derivedMb, reportedMb] = JSON.parse(stdout || '[]')
    expect(derivedMb, stderr).toBeCloseTo(reportedMb, 0)
  },
)

const threadsSource = new URL('threads/threads.ts', source)
const threadModule = `
  import { realMemoryLimits } from '${source}'
  export const report = { run: (port) => port.post(realMemoryLimits()) }`

/** Prints the limits of the thread that runs it, and those of a thread that this one starts. */
const startingProgram = `
  const own = require(${JSON.stringify(source.pathname)}).realMemoryLimits()
  const program = { module: ${JSON.stringify(`data:text/javascript,${encodeURIComponent(threadModule)}`)}, name: 'report' }
  const thread = require(${JSON.stringify(threadsSource.pathname)}).createRealThreads().start(program)
  thread.onMessage((started) => console.log(JSON.stringify({ own, started })))`

test.each([
  [[]],
  [['--max-old-space-size=128']],
  [['--max-old-space-size=8000']],
  [['--max-old-space-size-percentage=10']],
  [['--max-heap-size=560']],
  [['--max-semi-space-size=64']],
])('a thread has the memory limits of the main thread, with the options %j', async (options) => {
  const { stdout, stderr } = await runProgram(process.execPath, [...options, '-e', startingProgram])
  expect(stdout, stderr).not.toBe('')
  const { own, started } = JSON.parse(stdout)
  expect(started.threadBytes / 2 ** 20).toBeCloseTo(own.threadBytes / 2 ** 20, 0)
})

test.each([200, 8000])("a thread has the memory limits of a program's own worker with %i MB", async (oldMb) => {
  const options = { eval: true, resourceLimits: { maxOldGenerationSizeMb: oldMb } }
  const program = `new (require('node:worker_threads').Worker)(${JSON.stringify(startingProgram)}, ${JSON.stringify(options)})`
  const { stdout, stderr } = await runProgram(process.execPath, ['-e', program])
  expect(stdout, stderr).not.toBe('')
  const { own, started } = JSON.parse(stdout)
  expect(own.threadBytes).toBe((oldMb - 28) * 2 ** 20)
  expect(started).toEqual(own)
})
