import { existsSync } from 'node:fs'
import { readdir, readFile, stat } from 'node:fs/promises'
import { basename, dirname, join, resolve } from 'node:path'
import { metadataTopic } from '../../foundation/base/index.ts'
import { directoryLockHolder } from '../../foundation/platform/index.ts'
import { PartitionFiles, segmentFileName } from '../../storage/log/index.ts'
import { UsageError } from '../exit.ts'

/** One partition's directory, `orders-0/`. */
export interface PartitionDirectory {
  readonly path: string
  /** `orders-0` */
  readonly name: string
  readonly topic: string
  readonly partition: number
  /** By base offset. */
  readonly segments: readonly SegmentFile[]
  readonly files: PartitionFiles
}

export interface SegmentFile {
  /** Path of the `.log` file. */
  readonly path: string
  /** `orders-0/00000000000000000000.log` */
  readonly name: string
  /** Taken from the file name. */
  readonly baseOffset: number
}

/** A path from the command line, classified by its content. */
export type LogPath =
  | { readonly kind: 'directory'; readonly path: string; readonly partitions: readonly PartitionDirectory[] }
  | { readonly kind: 'partition'; readonly path: string; readonly partition: PartitionDirectory }
  | {
      readonly kind: 'segment'
      readonly path: string
      readonly partition: PartitionDirectory
      readonly segment: SegmentFile
    }

/** Throws `UsageError` for what is neither a segment, nor a partition's directory, nor a directory of partitions. */
export async function openLogPath(given: string): Promise<LogPath> {
  const path = resolve(given)
  const found = await stat(path).catch(() => undefined)
  if (found === undefined) {
    const hint = /-\d+\/?$/.test(given) ? ": a partition's directory is created with its first record" : ''
    throw new UsageError(`There is no file or directory ${given}${hint}`)
  }
  if (found.isFile()) {
    const partition = await readPartitionDirectory(dirname(path))
    const segment = partition?.segments.find((each) => each.path === path)
    if (partition !== undefined && segment !== undefined) return { kind: 'segment', path, partition, segment }
    throw new UsageError(`${given} is not a segment: expected a file such as orders-0/00000000000000000000.log`)
  }
  const partition = await readPartitionDirectory(path)
  if (partition !== undefined) return { kind: 'partition', path, partition }
  const names = await readdir(path)
  const partitions: PartitionDirectory[] = []
  for (const name of names.sort()) {
    const each = await readPartitionDirectory(join(path, name))
    if (each !== undefined) partitions.push(each)
  }
  const isKnown = names.includes('meta.properties') || partitions.some(({ files }) => files.names.length > 0)
  if (!isKnown) {
    // The home of an installed node, and the volume of the image.
    if (existsSync(join(path, 'data', 'meta.properties'))) return await openLogPath(join(given, 'data'))
    throw new UsageError(
      `${given} contains no partitions: expected a directory of log.dirs, or a partition directory such as orders-0`,
    )
  }
  return { kind: 'directory', path, partitions }
}

/** The directory of `log.dirs` in which a partition's directory, or a path itself, is. */
export function logDirectoryOf(log: LogPath): string {
  return log.kind === 'directory' ? log.path : dirname(log.partition.path)
}

/**
 * Names the process that may be writing to the directory, as in `process 4711`; undefined if none is known. Rookery's lock
 * names its holder. Kafka uses a system lock, which Linux lists.
 */
export async function lockHolderOf(logDirectory: string): Promise<string | undefined> {
  const ours = await directoryLockHolder(logDirectory).catch(() => undefined)
  if (ours !== undefined) return `process ${ours}`
  const lock = await stat(join(logDirectory, '.lock')).catch(() => undefined)
  const listed = await readFile('/proc/locks', 'utf8').catch(() => '')
  if (lock === undefined) return undefined
  // `1: POSIX  ADVISORY  WRITE 4711 fe:01:1234567 0 EOF`
  for (const line of listed.split('\n')) {
    const match = /WRITE\s+(-?\d+)\s+\w+:\w+:(\d+)\s/.exec(line)
    if (match === null || Number(match[2]) !== lock.ino) continue
    // A process in another container's namespace has no pid here.
    return Number(match[1]) > 0 ? `process ${match[1]}` : 'another program'
  }
  return undefined
}

/** Returns undefined if the directory's name or files show that it is not a partition. */
async function readPartitionDirectory(path: string): Promise<PartitionDirectory | undefined> {
  const name = basename(path)
  const parsed = parsePartitionName(name)
  if (parsed === undefined) return undefined
  const fileNames = await readdir(path).catch(() => undefined)
  if (fileNames === undefined) return undefined
  const files = new PartitionFiles(fileNames)
  const segments = files.segments.map((baseOffset) => {
    const file = segmentFileName(baseOffset, 'log')
    return { path: join(path, file), name: `${name}/${file}`, baseOffset }
  })
  // A name with a number at its end is common: other directories have it too.
  const isMetadata = parsed.topic === metadataTopic
  const isKnown = segments.length > 0 || fileNames.length === 0 || isMetadata
  if (!isKnown && !fileNames.some((each) => ownFiles.has(each))) return undefined
  return { path, name, ...parsed, segments, files }
}

/** The files of a partition without segments. */
const ownFiles: ReadonlySet<string> = new Set(['partition.metadata', 'leader-epoch-checkpoint'])

/** `orders-0`; not `orders-0.<uuid>-delete`, which is a partition on its way out. */
function parsePartitionName(name: string): { readonly topic: string; readonly partition: number } | undefined {
  const match = /^([\w.-]{1,249})-(\d{1,9})$/.exec(name)
  return match === null ? undefined : { topic: match[1]!, partition: Number(match[2]) }
}
