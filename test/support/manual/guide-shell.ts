/** Runs the commands of the guides in a shell, as a reader types them. */
import { chmod, mkdir, writeFile } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import { type Outcome, type RunningProgram, rookeryMain, runProgram, startProgram } from '../processes/programs.ts'
import { temporaryFolder } from '../temporary-folder.ts'

export interface GuideShell extends AsyncDisposable {
  /** The working directory. */
  readonly path: string
  /** The script ends at its first failure. */
  attempt(script: string, timeoutMs?: number): Promise<Outcome>
  /** Returns the output of a script that must pass. */
  run(script: string): Promise<string>
  /** Starts one command, which gets the signals. It is killed with the shell. */
  start(command: string): RunningProgram
}

/** A shell in a new directory, with `rookery` on its path. */
export async function openGuideShell(variables: Readonly<Record<string, string>> = {}): Promise<GuideShell> {
  const stack = new AsyncDisposableStack()
  const { path } = stack.use(await temporaryFolder())
  const bin = join(path, 'bin')
  await mkdir(bin)
  await writeFile(join(bin, 'rookery'), `#!/bin/sh\nexec '${process.execPath}' '${rookeryMain}' "$@"\n`)
  await chmod(join(bin, 'rookery'), 0o755)
  const options = { cwd: path, env: { ...variables, PATH: `${bin}${delimiter}${process.env.PATH}` } }
  const attempt = (script: string, timeoutMs = 300_000) => runProgram('sh', ['-ec', script], { ...options, timeoutMs })
  return {
    path,
    attempt,
    async run(script) {
      const { exitCode, stdout, stderr, output } = await attempt(script)
      if (exitCode !== 0) throw new Error(`Ended with ${exitCode}: ${output}`)
      return stdout + stderr
    },
    start(command) {
      return stack.adopt(startProgram('sh', ['-c', `exec ${command}`], options), async (program) => {
        program.kill('SIGKILL')
        await program.ended()
      })
    },
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  }
}
