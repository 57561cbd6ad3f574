import { expect, vi } from 'vitest'
import { run } from '../../../src/cli/program.ts'
import { type Finished, type RunOptions, rookery } from '../processes/rookery-process.ts'

/** Runs a command in this process, which is much cheaper than starting one. Run only one at a time. */
export async function rookeryInProcess(...args: string[]): Promise<Finished> {
  const output = { stdout: '', stderr: '' }
  const spies = (['stdout', 'stderr'] as const).map((name) =>
    vi.spyOn(process[name], 'write').mockImplementation((chunk) => {
      output[name] += String(chunk)
      return true
    }),
  )
  try {
    await run(args)
    return { code: Number(process.exitCode ?? 0), ...output }
  } finally {
    process.exitCode = undefined
    for (const spy of spies) spy.mockRestore()
  }
}

/** Runs a command in this process, and returns its output. Fails the test unless the exit code is 0. */
export async function succeeds(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await rookeryInProcess(...args)
  expect(code, `${args.join(' ')}: ${stdout.slice(-2000)}${stderr.slice(0, 2000)}`).toBe(0)
  return stdout
}

let isBusy = false

/** Runs a command in this process, unless it has `options` or another command is running here. */
export async function rookeryAnywhere(args: readonly string[], options?: RunOptions): Promise<Finished> {
  if (isBusy || options !== undefined) return await rookery(args, options)
  isBusy = true
  try {
    return await rookeryInProcess(...args)
  } finally {
    isBusy = false
  }
}
