import { type ChildProcessWithoutNullStreams, type StdioOptions, spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { until } from '../condition.ts'
import { threadVariables } from '../vitest/test-threads.ts'
import type { Peer } from './peers.ts'

/** The main file of `rookery`: the bundle of built-program.ts, or the sources outside vitest. */
export const rookeryMain = process.env.ROOKERY_TEST_PROGRAM ?? join(import.meta.dirname, '../../../src/cli/main.ts')

/** What a program left when it ended. */
export interface Outcome {
  /** Null when a signal ended it. */
  readonly exitCode: number | null
  readonly stdout: string
  readonly stderr: string
  /** Both, as the text of an assertion that failed. */
  readonly output: string
}

export interface StartOptions {
  readonly env?: Readonly<Record<string, string | undefined>> | undefined
  readonly cwd?: string | undefined
  /** Opens Node's IPC channel, for `ask`. */
  readonly hasChannel?: boolean | undefined
}

export interface RunOptions extends StartOptions {
  readonly input?: string | Buffer | undefined
  /** The program is killed then, and the run fails. */
  readonly timeoutMs?: number
}

/** Runs a program to its end. */
export async function runProgram(
  command: string,
  args: readonly string[],
  { input = '', timeoutMs = 100_000, ...options }: RunOptions = {},
): Promise<Outcome> {
  const program = startProgram(command, args, options)
  program.write(input)
  program.endInput()
  return await program.ended(timeoutMs)
}

/** `runProgram` for a peer; its arguments come after those that start it. */
export function runPeer(peer: Peer, args: readonly string[], options?: RunOptions): Promise<Outcome> {
  return runProgram(peer.command, [...peer.args, ...args], options)
}

/** A program that runs beside the test. */
export interface RunningProgram {
  readonly pid: number
  readonly hasEnded: boolean
  readonly stdout: string
  readonly stderr: string
  /** Lines of the standard output so far, without the one that isn't complete. */
  lines(): string[]
  write(input: string | Buffer): void
  endInput(): void
  /** Appends its output so far to a file, and all later output too. */
  copyOutputTo(path: string): void
  /** Sends a message over the IPC channel, and resolves with the next message from the program. */
  ask<Response>(message: string): Promise<Response>
  kill(signal: NodeJS.Signals): void
  /** Waits until it has ended by itself or by a signal sent before. */
  ended(timeoutMs?: number): Promise<Outcome>
  /** Waits until its output says what `isTrue` looks for; fails at once when it ends before. */
  until(isTrue: (program: RunningProgram) => boolean, what: string, timeoutMs?: number): Promise<void>
}

/** Starts a program; the test ends it. It does not inherit `ROOKERY_` and `KAFKA_` variables, except for `threadVariables`. */
export function startProgram(
  command: string,
  args: readonly string[],
  { env = {}, cwd, hasChannel = false }: StartOptions = {},
): RunningProgram {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(ROOKERY|KAFKA)_/.test(name))
  const variables = { ...Object.fromEntries(inherited), ...threadVariables, ...env }
  const stdio: StdioOptions = hasChannel ? ['pipe', 'pipe', 'pipe', 'ipc'] : 'pipe'
  const child = spawn(command, args, { env: variables, cwd, stdio }) as ChildProcessWithoutNullStreams
  const collected = { stdout: '', stderr: '' }
  collect(child.stdout, (text) => (collected.stdout += text))
  collect(child.stderr, (text) => (collected.stderr += text))
  child.stdin.on('error', () => undefined) // it may end before it has read everything
  let exitCode: number | null | undefined
  const closed = once(child, 'close').then(([code]) => {
    exitCode = code as number | null
  })
  closed.catch(() => undefined) // told by `ended`
  const title = [command, ...args].join(' ').slice(-200)
  const output = () => `${title}\n${collected.stdout}\n${collected.stderr}`
  const program: RunningProgram = {
    pid: child.pid ?? 0,
    get hasEnded() {
      return exitCode !== undefined
    },
    get stdout() {
      return collected.stdout
    },
    get stderr() {
      return collected.stderr
    },
    lines: () => collected.stdout.split('\n').slice(0, -1),
    write: (input) => void child.stdin.write(input),
    endInput: () => child.stdin.end(),
    copyOutputTo: (path) => {
      appendFileSync(path, collected.stdout + collected.stderr)
      for (const stream of [child.stdout, child.stderr]) collect(stream, (text) => appendFileSync(path, text))
    },
    ask: async (message) => {
      child.send(message, () => undefined) // a closed channel is reported below
      const received = await Promise.race([once(child, 'message'), closed])
      if (!received) throw new Error(`Ended with ${exitCode} before it responded to '${message}': ${output()}`)
      return received[0]
    },
    kill: (signal) => void child.kill(signal),
    ended: async (timeoutMs = 100_000) => {
      const timer = setTimeout(() => child.kill('SIGKILL'), timeoutMs)
      const startMs = performance.now()
      await closed
      clearTimeout(timer)
      if (performance.now() - startMs >= timeoutMs) throw new Error(`Did not end within ${timeoutMs} ms: ${output()}`)
      return { exitCode: exitCode as number | null, ...collected, output: output() }
    },
    until: async (isTrue, what, timeoutMs = 60_000) => {
      await until(() => isTrue(program) || program.hasEnded, `${what}: ${title}`, timeoutMs).catch((error: unknown) => {
        throw new Error(`${(error as Error).message}\n${output()}`)
      })
      if (!isTrue(program)) throw new Error(`Ended with ${exitCode} before ${what}: ${output()}`)
    },
  }
  return program
}

function collect(stream: Readable, add: (text: string) => void): void {
  stream.setEncoding('utf8')
  stream.on('data', add)
}

/** The most that a process ever held in memory. Linux only. */
export async function peakResidentBytes(pid: number): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8')
  return Number(/^VmHWM:\s+(\d+) kB$/m.exec(status)?.[1]) * 1024
}

/** How long the main thread of a process has been ready to run, but had no processor. 0 if the kernel doesn't tell. */
export async function cpuWaitMs(pid: number): Promise<number> {
  const [, waitedNs] = (await readFile(`/proc/${pid}/schedstat`, 'latin1').catch(() => '0 0')).split(' ')
  return Number(waitedNs) / 1e6
}

/** Processor time that a process used, user and system. Linux only. */
export async function cpuSeconds(pid: number): Promise<number> {
  const stat = await readFile(`/proc/${pid}/stat`, 'latin1')
  // User and system time are fields 14 and 15, in ticks of 10 ms; the second field, the name, may hold blanks.
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return (Number(fields[11]) + Number(fields[12])) / 100
}
