import { LogDirectory } from '../../../../../src/storage/log/directory/log-directory.ts'
import type { StoredOffsets } from '../../../../../src/storage/log/directory/replicas.ts'
import type { LogManagerOptions, LogShare } from '../../../../../src/storage/log/index.ts'
import { ownsEntry } from '../../../../../src/storage/log/log-share.ts'
import { parsePartitionName } from '../../../../../src/storage/log/own-files.ts'
import { PropertyViolation } from '../../checkers/checker.ts'
import { replacing } from '../../cluster/replacing.ts'
import type { Workload } from '../../cluster/workloads.ts'
import type { ClusterWorld } from '../../cluster/world.ts'
import type { SimulatedDisk } from '../../platform/disk.ts'

/** Each checkpoint with its offset in memory. Two of them are only lower bounds, which a healthy directory writes later. */
const checkpoints = [
  { file: 'log-start-offset-checkpoint', key: 'logStartToStore', none: 0, mayLag: false },
  { file: 'cleaner-offset-checkpoint', key: 'cleanedOffset', none: -1, mayLag: false },
  { file: 'recovery-point-offset-checkpoint', key: 'recoveryPoint', none: 0, mayLag: true },
  { file: 'replication-offset-checkpoint', key: 'highWatermark', none: 0, mayLag: true },
] as const

/** Compares a directory's files with its memory, in the moment in which it is online again. */
export class Agreement {
  /** A thread answers only for its own partitions. The key is the `files` of its `LogDirectory`. */
  readonly #shares = new WeakMap<object, LogShare>()

  /** The options for one thread's logs. */
  watching(options: LogManagerOptions): LogManagerOptions {
    const { share } = options
    if (share === undefined) return options
    const filesOf = (path: string) => {
      const files = share.filesOf(path)
      this.#shares.set(files, share)
      return files
    }
    return { ...options, share: Object.create(share, { filesOf: { value: filesOf } }) }
  }

  workload({ servers, watch, history }: ClusterWorld, undos: (() => void)[]): Workload {
    let reopens = 0
    undos.push(
      replacing(LogDirectory, 'reopen', async (reopen, _args, directory) => {
        await reopen()
        reopens++
        const { host } =
          servers.find((server) =>
            watch.logManagersAt(server.host.name).some((logs) => logs.directoryIds.includes(directory.directoryId)),
          ) ?? {}
        if (host === undefined) return // its node has not been assembled yet
        const found = differences(directory, host.disk, (name) => ownsEntry(this.#shares.get(directory.files), name))
        const message = `In ${directory.path} of ${host.name}, ${found.join('; ')}`
        if (found.length > 0) history.fail(new PropertyViolation('memory and disk agree after a recovery', message))
      }),
    )
    return { create: async () => ({ clients: [] }), verify: async () => ({ reopens }) }
  }
}

function differences(directory: LogDirectory, disk: SimulatedDisk, isOwn: (name: string) => boolean): string[] {
  const { path, replicas, marks, notes } = directory
  const found: string[] = []
  const linesOf = (file: string) => new Map([...readLines(disk, `${path}/${file}`)].filter(([name]) => isOwn(name)))
  const logs = replicas.allOpened().filter(([, { log }]) => log.hasFiles)
  const inMemory = new Map<string, StoredOffsets>([
    ...logs.map(([name, { log }]) => [name, log] as const),
    ...replicas.faults().map(([name, { offsets }]) => [name, offsets] as const),
  ])
  for (const { file, key, none, mayLag } of checkpoints) {
    const lines = linesOf(file)
    for (const name of lines.keys()) if (!inMemory.has(name)) found.push(`${file} has ${name}, which is gone`)
    for (const [name, offsets] of inMemory) {
      const [stored, wanted] = [Number(lines.get(name) ?? none), Math.max(none, offsets[key])]
      if (mayLag ? stored > wanted : stored !== wanted)
        found.push(`${file} has ${stored} for ${name}, and not ${wanted}`)
    }
  }
  for (const [file, names] of [
    ['replica-marks-checkpoint', marks.names()],
    ['log-move-checkpoint', notes.names()],
  ] as const) {
    const [stored, wanted] = [[...linesOf(file).keys()].sort(), names.toSorted()]
    if (`${stored}` !== `${wanted}`) found.push(`${file} has [${stored}], and not [${wanted}]`)
  }
  for (const { name } of disk.list(path) ?? []) {
    if (parsePartitionName(name) !== undefined && isOwn(name) && !replicas.has(name))
      found.push(`${name} has no replica`)
  }
  for (const [name, { log }] of logs) {
    const files = disk.filesUnder(log.directory).filter((file) => file.endsWith('.log'))
    const stored = files.map((file) => `${file} ${disk.file('stat', file, false).sizeBytes}`)
    const wanted = log.segments.map((segment) => `${segment.log.path} ${segment.sizeBytes}`)
    if (`${stored}` !== `${wanted}`) found.push(`${name} has the segments [${stored}], and not [${wanted}]`)
  }
  return found
}

/** The rest of each line `<topic> <partition> ...`, by partition name. It takes no time, so no event can come between. */
function readLines(disk: SimulatedDisk, path: string): Map<string, string> {
  const file = disk.find(path)
  if (file?.kind !== 'file') return new Map()
  const bytes = Buffer.alloc(file.sizeBytes)
  file.read(bytes, 0)
  const lines = `${bytes}`.matchAll(/^(?!crc32c )(\S+) (\d+) (.*)$/gm)
  return new Map([...lines].map(([, topic, partition, rest]) => [`${topic}-${partition}`, rest!]))
}
