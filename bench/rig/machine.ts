import { execFileSync } from 'node:child_process'
import {
  closeSync,
  fdatasync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statfsSync,
  unlinkSync,
  writeSync,
} from 'node:fs'
import { readFile } from 'node:fs/promises'
import { cpus, loadavg, tmpdir, totalmem } from 'node:os'
import { join, resolve as resolvePath } from 'node:path'
import type { ProduceLoad } from '../load/load.ts'
import { runLoad, startSink } from '../load/run-load.ts'

export const ownCheckout = join(import.meta.dirname, '../..')
export const ownRelease: string = JSON.parse(readFileSync(join(ownCheckout, 'package.json'), 'utf8')).version

const tmpfsType = 0x0102_1994

/** Several distributions keep /tmp in memory, where a sync costs nothing. Their /var/tmp is on a disk. */
function temporaryDiskDirectory(): string {
  return tmpdir() === '/tmp' && statfsSync('/tmp').type === tmpfsType ? '/var/tmp' : tmpdir()
}

/** Makes a directory that goes at the exit. All later temporary folders are in it, also those of child processes. */
export function useTemporaryDirectory(parent = temporaryDiskDirectory()): string {
  mkdirSync(parent, { recursive: true })
  const directory = mkdtempSync(resolvePath(parent, 'rookery-bench-'))
  process.once('exit', () => rmSync(directory, { recursive: true, force: true, maxRetries: 5 }))
  process.env.TMPDIR = directory
  return directory
}

/** MB/s are 10^6 bytes a second everywhere in the benchmarks. */
export const megabyte = 1e6

/** What a disk can do for one kind of write. */
export interface DiskLimit {
  readonly megabytesPerSecond: number
  readonly p50Ms: number
}

/** At most this much is written to measure a limit. */
const maxProbeBytes = 512e6

/** `batchBytes` written at the end of a file, again and again, each time with fdatasync before the next. */
export async function syncedWriteLimit(directory: string, batchBytes: number, ms: number): Promise<DiskLimit> {
  const path = join(directory, 'disk-limit.probe')
  const batch = Buffer.alloc(batchBytes, 1)
  const fd = openSync(path, 'w')
  const times: number[] = []
  let bytes = 0
  const startedMs = performance.now()
  while (performance.now() - startedMs < ms && bytes < maxProbeBytes) {
    const beganMs = performance.now()
    writeSync(fd, batch, 0, batchBytes, bytes)
    await new Promise<void>((resolve, reject) => fdatasync(fd, (error) => (error ? reject(error) : resolve())))
    times.push(performance.now() - beganMs)
    bytes += batchBytes
  }
  const seconds = (performance.now() - startedMs) / 1000
  closeSync(fd)
  unlinkSync(path)
  times.sort((a, b) => a - b)
  return { megabytesPerSecond: bytes / megabyte / seconds, p50Ms: times[times.length >>> 1]! }
}

/** Bytes of an answer to a Produce request for a topic with a short name. */
const produceAnswerBytes = 60

/** The same produce load against a server that only answers. */
export async function loopbackProduceLimit(produce: ProduceLoad, partitions: number, ms: number) {
  const sink = await startSink(produceAnswerBytes)
  try {
    const { measured } = await runLoad({
      port: sink.port,
      topic: 'bench',
      partitions,
      produce: { ...produce, unchecked: true },
      warmUpMs: ms / 2,
      measureMs: ms,
    })
    return measured
  } finally {
    sink.stop()
  }
}

/** Such as VmRSS. Linux only. */
export async function statusBytes(pid: number, name: string): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'latin1')
  return Number(new RegExp(`${name}:\\s+(\\d+) kB`).exec(status)?.[1] ?? 0) * 1024
}

/** The machine on which a figure is measured. */
export function machineText(): string {
  const cores = cpus()
  const memory = Math.round(totalmem() / 2 ** 30)
  return `Node ${process.versions.node}, ${cores.length} cores of ${cores[0]?.model.trim() ?? 'unknown CPU'}, ${memory} GiB`
}

/** What else ran: a benchmark that shares its cores says so. */
export function loadText(): string {
  return `Load of the machine over the last minutes: ${loadavg()
    .map((load) => load.toFixed(1))
    .join(', ')}`
}

/** The commit of the checkout around `cwd`. Stored results don't make it dirty. */
export function commitOf(cwd: string): string {
  const git = (...args: string[]) =>
    execFileSync('git', ['--no-optional-locks', ...args], { cwd, encoding: 'utf8', stdio: 'pipe' }).trim()
  try {
    const changes = git('status', '--porcelain', '--untracked-files=no', '--', ':/', ':(top,exclude)bench/results')
    return `${git('rev-parse', '--short', 'HEAD')}${changes === '' ? '' : '-dirty'}`
  } catch {
    return 'unknown' // an unpacked archive
  }
}
