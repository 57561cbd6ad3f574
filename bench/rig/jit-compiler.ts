import { existsSync } from 'node:fs'
import { getPriority, setPriority } from 'node:os'
import { parseStat, statLines, tickMs } from './company.ts'

/** JVMs count as compiled when their compiler threads together use less than this share of one core. */
export const maxCompilerShare = 0.1

/** A JVM ends spare compiler threads. Their time would drop out of `compilerSeconds`, so a busy compiler would look idle. */
export const keepCompilerThreads = ['-XX:-UseDynamicNumberOfCompilerThreads']

/** Processor time of the JIT compiler threads in a JVM. Other processes have none. */
export function compilerSeconds(pid: number): number {
  return secondsOf(compilerThreads(pid))
}

/** Processor time of the threads on which V8 compiles in a Node process. They also help to collect garbage. */
export function v8BackgroundSeconds(pid: number): number {
  return secondsOf(threadsNamed(pid, /\(V8Worker/))
}

function secondsOf(threads: readonly { readonly ticks: number }[]): number {
  return threads.reduce((sum, { ticks }) => sum + (ticks * tickMs) / 1000, 0)
}

/** Shortens a warm-up on few cores, where the compiler would compete with dozens of the broker's threads. */
export function favourCompiler(pid: number): void {
  try {
    for (const thread of compilerThreads(pid)) setPriority(thread.pid, Math.max(-20, getPriority(pid) - 10))
  } catch {
    // Only a privileged user may raise a priority. The warm-up then takes longer.
  }
}

function compilerThreads(pid: number) {
  return threadsNamed(pid, /\(C[12] Compiler/)
}

function threadsNamed(pid: number, name: RegExp) {
  const directory = `/proc/${pid}/task`
  if (!existsSync(directory)) return []
  return statLines(directory)
    .filter((line) => name.test(line))
    .map(parseStat)
}
