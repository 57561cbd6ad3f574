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
