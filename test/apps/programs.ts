import { join } from 'node:path'
import { expect } from 'vitest'
import { builtApps, quickJvmFlags } from '../support/processes/peers.ts'
import { type RunningProgram, runProgram, startProgram } from '../support/processes/programs.ts'

/** Limit of one wait. A starved machine needs minutes to start a framework. */
export const appTimeoutMs = 180_000

/** Killed with SIGKILL at the end of its scope. */
export type App = RunningProgram & AsyncDisposable

function start(command: string, args: readonly string[]): App {
  const program = startProgram(command, args)
  return Object.assign(program, { [Symbol.asyncDispose]: () => kill(program) })
}

export async function kill(program: RunningProgram): Promise<void> {
  program.kill('SIGKILL')
  await program.ended()
}

/** Starts the Java program of folder `name`. Its temporary files go to `folder`, since a killed JVM leaves them behind. */
export function startJava(name: string, folder: string, args: readonly string[]): App {
  return start('java', [
    '-Xmx512m',
    ...quickJvmFlags,
    `-Djava.io.tmpdir=${folder}`,
    '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
    '-cp',
    `${join(builtApps, name)}:${join(builtApps, name, 'jars/*')}`,
    ...args,
  ])
}

/** Follows a topic with a `read_committed` consumer that survives the death of a broker. */
export function followCommitted(servers: string, topic: string, format = '%s\n'): App {
  const options = ['-E', '-u', '-q', '-o', 'beginning', '-X', 'isolation.level=read_committed']
  return start('kcat', ['-C', '-b', servers, '-t', topic, '-f', format, ...options])
}

export async function writeLines(
  servers: string,
  topic: string,
  lines: readonly string[],
  partition = 0,
): Promise<void> {
  const args = ['-P', '-b', servers, '-t', topic, '-p', String(partition), '-X', 'enable.idempotence=true']
  const { exitCode, output } = await runProgram('kcat', args, { input: asText(lines) })
  expect(exitCode, output).toBe(0)
}

export function asText(lines: readonly string[]): string {
  return lines.map((line) => `${line}\n`).join('')
}
