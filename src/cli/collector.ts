import { setFlagsFromString } from 'node:v8'

/**
 * By default V8 may use half of a large machine's memory and leaves garbage for minutes: a busy node grew past 1 GB with
 * 100 MB in use. These flags start a concurrent collection once the old generation has grown by half, and by a twentieth of
 * V8's initial limit. A V8 that lacks a flag warns on the standard error and continues.
 */
const flags = ['--heap-growing-percent=50', '--incremental-marking-soft-trigger=10']

/** Sets up V8's garbage collector for a process that runs only a node. */
export function tuneCollector(): void {
  for (const flag of flags) setFlagsFromString(flag)
}
