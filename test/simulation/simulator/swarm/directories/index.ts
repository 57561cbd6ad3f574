/**
 * The part of the swarm that searches the code which runs only after a disk error, or when a cache is full.
 *
 * With one of the faults `directory-*`, each broker has two log directories, and one of them fails for some seconds. Meanwhile
 * the clients of `tenants.ts` go on deleting and creating topics, trimming, compacting and moving logs. `agreement.ts` compares
 * memory and disk whenever a directory is online again, and a later kill shows what a start makes of the files.
 *
 * With `tiny-limits`, the caches of indexes and of the newest batches hold almost nothing, and few files may be open.
 */
import { RookeryError } from '../../../../../src/foundation/base/index.ts'
import {
  type LogManagerOptions,
  type LogManagerSettings,
  openLogManager,
} from '../../../../../src/storage/log/index.ts'
import { LogHealth } from '../../../../../src/storage/log/log-health.ts'
import { PropertyViolation } from '../../checkers/checker.ts'
import type { OwnFault } from '../../cluster/nemesis.ts'
import { replacing } from '../../cluster/replacing.ts'
import type { Workload } from '../../cluster/workloads.ts'
import { type ClusterWorld, nodeNames } from '../../cluster/world.ts'
import { logDirectory } from '../../node/directory-watch.ts'
import type { DiskFault } from '../../platform/disk.ts'
import { Prng } from '../../platform/prng.ts'
import type { Name } from '../draw.ts'
import { Agreement } from './agreement.ts'
import { Tenants } from './tenants.ts'

const directories = [logDirectory, '/data/second']
/** Most writes go to segments and the journal, so some faults wait for one of the rarer files. */
const rareFiles = ['index', 'snapshot', 'checkpoint', 'cleaned', 'metadata', 'future']

export function failingDirectories(seed: number, has: (name: Name) => boolean) {
  const random = new Prng(seed, 'directories')
  const tenants = new Tenants(directories)
  const agreement = new Agreement()
  const faults: Readonly<Record<string, OwnFault>> = {
    'directory-full': failing(tenants, 'ENOSPC', ['write', 'write', 'write', 'rename']),
    'directory-no-descriptors': failing(tenants, 'EMFILE', ['open']),
    'directory-offline': failing(tenants, 'EIO', ['write', 'rename', 'remove', 'truncate']),
  }
  const hasFaults = Object.keys(faults).some((name) => has(name as Name))
  const logSettings: Partial<LogManagerSettings> = {
    ...(hasFaults && { diskFullProbeIntervalMs: 400 }),
    ...(has('tiny-limits') && {
      indexCacheBytes: random.pick([0, 0, 500]),
      tailCacheBytes: random.pick([0, 0, 20_000]),
      maxOpenFiles: random.pick([3, 10, 2048]),
      readBufferBytes: random.pick([0, 1 << 20]),
    }),
  }
  const workloads = (world: ClusterWorld, undos: (() => void)[]): Workload[] => {
    if (hasFaults || has('tiny-limits')) undos.push(failingOnBugs(world))
    return hasFaults ? [tenants.workload(world), agreement.workload(world, undos)] : []
  }
  return {
    faults,
    logSettings,
    workloads,
    settings: hasFaults ? [`log.dirs=${directories}`, 'log.cleaner.backoff.ms=400'] : [],
    openLogs: (options: LogManagerOptions) => openLogManager(hasFaults ? agreement.watching(options) : options),
  }
}

/** A bug stops only its own log, and the other replicas would hide that. */
function failingOnBugs({ history }: ClusterWorld): () => void {
  return replacing(LogHealth, 'fail', (fail, [error], health) => {
    if (health.isReadable && !(error instanceof RookeryError))
      history.fail(new PropertyViolation('no bug stops a log', `${(error as Error).stack}`))
    return fail(error)
  })
}

function failing(tenants: Tenants, code: DiskFault['code'], operations: readonly string[]): OwnFault {
  return async (nemesis) => {
    const { world } = nemesis
    const server = nemesis.pick(world.servers.filter(({ host }) => nodeNames.includes(host.name)))
    const { disk, name } = server.host
    const directory = nemesis.pick(directories)
    const operation = nemesis.pick(operations)
    // A node ends when its metadata log fails, and then reopens nothing.
    const anyFile = `^${directory}(?!/__cluster|/\\.rookery-(runs|counters))`
    const firstFile = nemesis.chance(0.3) ? `${anyFile}.*${nemesis.pick(rareFiles)}` : anyFile
    const arm = (path: string, skip: number) =>
      disk.failNext({ operation, code, path: new RegExp(path), skip, times: Number.POSITIVE_INFINITY })
    const isOffline = () =>
      world.watch.logManagersAt(name).some((logs) => logs.directoryStates().some(({ error }) => error !== undefined))

    await tenants.whileBusy(async () => {
      await nemesis.pass(200, 600)
      nemesis.tell(`${operation} fails with ${code} on ${name} at ${firstFile}`)
      server.isExcused = true
      const ends = [arm(firstFile, nemesis.pick([0, 1, 2, 5]))]
      for (let left = 20; left > 0 && !isOffline(); left--) await nemesis.pass(50, 50)
      if (nemesis.chance(0.7)) ends.push(arm(anyFile, 0))
      await nemesis.pass(500, 1500)
      for (const end of ends) end()
      if (code !== 'EIO') for (let left = 20; left > 0 && isOffline(); left--) await nemesis.pass(50, 50)
      await nemesis.pass(200, 800)
    })
    // Only a restart ends any other fault, such as a failed sync.
    if (isOffline() || !server.isUp || nemesis.chance(0.7)) {
      const losesPower = nemesis.chance(0.3)
      nemesis.tell(`${name} ${losesPower ? 'loses power' : 'is killed'}`)
      server.end(losesPower)
      server.start()
    }
    server.isExcused = false
  }
}
