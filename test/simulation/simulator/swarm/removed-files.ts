/**
 * An operator who removes files from a log directory: a partition's folder, one of its segments, or the checkpoints, those at times on all nodes.
 * The node is stopped, or runs, or runs with a full disk.
 *
 * While another replica has the records, the history's checkers demand all of them. If every replica loses its folder,
 * each of those nodes must name the partition in its log, and the partition must take writes again.
 */
import { FileError } from '../../../../src/foundation/platform/index.ts'
import type { Logger } from '../../../../src/foundation/telemetry/index.ts'
import { storageErrorOf } from '../../../../src/storage/log/errors.ts'
import { highWatermarkFile, recoveryPointFile } from '../../../../src/storage/log/index.ts'
import { contentOf } from '../../cluster/bad-disks/damage.ts'
import { PropertyViolation } from '../checkers/checker.ts'
import type { ClusterNemesis, OwnFault } from '../cluster/nemesis.ts'
import { nodeIdOf, nodeNames } from '../cluster/world.ts'
import { createTopic } from '../node/admin.ts'
import { Client } from '../node/client.ts'
import { logDirectory } from '../node/directory-watch.ts'
import type { Server } from '../node/server.ts'
import { Ledger } from './slips/ledger.ts'

type Moment = 'stopped' | 'running' | 'full'

/** A node ends when its metadata log fails, and then reopens nothing. */
const partitionFiles = new RegExp(`^${logDirectory}(?!/__cluster|/\\.rookery-(runs|counters))`)
/** A full directory looks for room every 5 s at most. */
const reopenMs = 6000

export class RemovedFiles {
  readonly faults: Readonly<Record<string, OwnFault>> = {
    'removed-folder': (nemesis, server) => this.#removeOneFolder(nemesis, server),
    'removed-segment': (nemesis, server) => this.#removeSegment(nemesis, server),
    'removed-checkpoints': (nemesis, server) => this.#removeCheckpoints(nemesis, server),
    'removed-replicas': (nemesis) => this.#removeAllFolders(nemesis),
  }

  readonly counts = {
    removedFolders: 0,
    oldestSegments: 0,
    middleSegments: 0,
    newestSegments: 0,
    removedCheckpoints: 0,
    lostPartitions: 0,
  }
  /** `<node> <partition>` for each warning of a missing or damaged partition. */
  readonly #named = new Set<string>()

  observing(node: string, logger: Logger): Logger {
    const note = (level: 'warn' | 'error') => (fields: Parameters<Logger['warn']>[0], message: string) => {
      if (/is missing|is damaged/.test(message)) this.#named.add(`${node} ${fields.partition}`)
      logger[level](fields, message)
    }
    return {
      child: (fields) => this.observing(node, logger.child(fields)),
      debug: (fields, message) => logger.debug(fields, message),
      info: (fields, message) => logger.info(fields, message),
      warn: note('warn'),
      error: note('error'),
    }
  }

  async #removeOneFolder(nemesis: ClusterNemesis, drawn: Server): Promise<void> {
    const server = await spareBroker(nemesis, drawn)
    if (server === undefined) return
    const { disk, name } = server.host
    const others = brokersOf(nemesis).filter((each) => each !== server)
    const moment = nemesis.pick<Moment>(['stopped', 'running', 'full', 'full'])
    const joined = moment !== 'running' && nemesis.chance(0.6) ? others : []
    await during(nemesis, moment, [server], joined, () => {
      const folders = (disk.list(logDirectory) ?? []).flatMap((entry) =>
        isNoted(server, entry.name) ? entry.name : [],
      )
      // The ISRs may have shrunk meanwhile.
      const spare = folders.filter((folder) => others.some((other) => hasCommitted(nemesis, other, folder)))
      if (spare.length === 0) return
      const folder = nemesis.pick(spare)
      nemesis.tell(`${folder} is removed on ${name}`)
      nemesis.world.watch.onWiped(name)
      disk.loseFile(`${logDirectory}/${folder}`)
      this.counts.removedFolders++
    })
  }

  /** The others often stop too, so that this node is as likely as they are to lead next. */
  async #removeSegment(nemesis: ClusterNemesis, drawn: Server): Promise<void> {
    await nemesis.underLoad(600, 1200)
    const server = await spareBroker(nemesis, drawn)
    if (server === undefined) return
    const { disk, name } = server.host
    const others = brokersOf(nemesis).filter((each) => each !== server)
    const moment = nemesis.pick<Moment>(['stopped', 'stopped', 'stopped', 'full'])
    await during(nemesis, moment, [server], nemesis.chance(0.6) ? others : [], () => {
      const choices = (disk.list(logDirectory) ?? [])
        .filter(
          (entry) => isNoted(server, entry.name) && others.some((other) => hasCommitted(nemesis, other, entry.name)),
        )
        .flatMap((entry) => noticeableSegments(server, entry.name))
      if (choices.length === 0) return
      const { place, stem } = nemesis.pick(nemesis.pick([...Map.groupBy(choices, (each) => each.place).values()]))
      nemesis.tell(`${stem}* is removed on ${name}`)
      nemesis.world.watch.onWiped(name)
      for (const path of disk.filesUnder(logDirectory)) if (path.startsWith(stem)) disk.loseFile(path)
      this.counts[`${place}Segments`]++
    })
  }

  /** Only one node at a time loses its log starts and its marks. Deleted records would come back without any copy of those. */
  async #removeCheckpoints(nemesis: ClusterNemesis, drawn: Server): Promise<void> {
    const server = await spareBroker(nemesis, drawn)
    if (server === undefined) return
    const isEverywhere = nemesis.chance(0.4) && !nemesis.world.watch.hasDamage
    const servers = isEverywhere ? brokersOf(nemesis) : [server]
    const pattern = nemesis.pick([
      /(recovery-point|cleaner)-offset-checkpoint|sync-notes/,
      /(recovery-point|cleaner|replication)-offset-checkpoint|sync-notes|leader-epoch-checkpoint/,
      ...(isEverywhere ? [] : [/-checkpoint/]),
    ])
    const moment = nemesis.pick<Moment>(['stopped', 'stopped', 'running', 'full'])
    await during(nemesis, moment, servers, [], () => {
      for (const { host } of servers) {
        nemesis.tell(`${pattern} are removed on ${host.name}`)
        // A file that is being written would make its rename fail, which is a fault of the disk like any other.
        const paths = host.disk.filesUnder(logDirectory).filter((path) => pattern.test(path) && !path.endsWith('.tmp'))
        for (const path of paths) host.disk.loseFile(path)
        nemesis.world.watch.onWiped(host.name)
      }
      this.counts.removedCheckpoints++
    })
  }

  async #removeAllFolders(nemesis: ClusterNemesis): Promise<void> {
    const { world } = nemesis
    if (!(await nemesis.untilSpare(nemesis.victim))) return
    const plan = { partitionCount: 1, isDurable: true, hasRetention: false, isCompacted: false }
    const replicationFactor = nemesis.pick([1, 2, 3])
    const configs = { 'min.insync.replicas': '1' }
    await createTopic(new Client(world, 'careless-admin'), { ...plan, name: 'doomed', replicationFactor, configs })
    const ledger = new Ledger(world, 'doomed')
    while (ledger.size < 3) await ledger.write(1)
    const { replicas } = world.watch.newest!.topics.byName('doomed')!.partitions[0]!
    const servers = world.servers.filter(({ host }) => replicas.some((id) => id === nodeIdOf(host.name)))
    await nemesis.until(() => servers.every((server) => isNoted(server, 'doomed-0')))
    let removedAt: Server[] = []
    await during(nemesis, nemesis.pick<Moment>(['stopped', 'full']), servers, [], () => {
      removedAt = servers.filter((server) => isNoted(server, 'doomed-0'))
      if (removedAt.length < servers.length) return void removedAt.splice(0)
      nemesis.tell(`doomed-0 is removed on ${servers.map(({ host }) => host.name)}`)
      world.watch.onGivenUp({ topic: 'doomed', partition: 0 })
      for (const { host } of servers) host.disk.loseFile(`${logDirectory}/doomed-0`)
      this.counts.lostPartitions++
    })
    const later = new Ledger(world, 'doomed')
    while (later.size === 0) await later.write(1)
    await nemesis.untilWhole()
    for (const { host } of removedAt) {
      if (this.#named.has(`${host.name} doomed-0`)) continue
      world.history.fail(new PropertyViolation('a node says what is missing', `${host.name} has not named doomed-0`))
    }
  }
}

function brokersOf({ world }: ClusterNemesis): Server[] {
  return world.servers.filter(({ host }) => nodeNames.includes(host.name))
}

/** The victim's disk may have unnoticed damage, so no other copy can be spared then. */
async function spareBroker(nemesis: ClusterNemesis, drawn: Server): Promise<Server | undefined> {
  const server = nemesis.world.watch.hasDamage || !nodeNames.includes(drawn.host.name) ? nemesis.victim : drawn
  await nemesis.underLoad(100, 600)
  return (await nemesis.untilSpare(server)) ? server : undefined
}

/** True if a file outside the folder shows that it has records. A power loss may take all of those in a log's first 5 s. */
function isNoted({ host: { disk } }: Server, folder: string): boolean {
  if (disk.find(`${logDirectory}/${folder}/partition.metadata`) === undefined) return false
  const textOf = (name: string) =>
    disk.find(`${logDirectory}/${name}`) ? `${contentOf(disk, `${logDirectory}/${name}`)}` : ''
  const line = new RegExp(`^${folder.replace(/-(\d+)$/, ' $1')} [1-9]`, 'm')
  const isInNotes = (disk.list(logDirectory) ?? []).some(
    ({ name }) => /^sync-notes/.test(name) && textOf(name).includes(folder),
  )
  return isInNotes || [recoveryPointFile, highWatermarkFile].some((name) => line.test(textOf(name)))
}

/** The segments of a log whose removal leaves a trace. The manual names the limits. */
function noticeableSegments({ host: { disk } }: Server, folder: string) {
  const paths = disk
    .filesUnder(`${logDirectory}/${folder}`)
    .filter((path) => path.endsWith('.log'))
    .sort()
  const lineIn = (name: string) => {
    const text = disk.find(`${logDirectory}/${name}`) ? `${contentOf(disk, `${logDirectory}/${name}`)}` : ''
    return text.split('\n').find((line) => line.startsWith(`${folder.replace(/-(\d+)$/, ' $1')} `)) ?? ''
  }
  const recoveryPoint = Number(lineIn(recoveryPointFile).split(' ')[2] ?? 0)
  const marks = lineIn('replica-marks-checkpoint')
  const lastCountedOffset = Number(/counted=(\d+)/.exec(marks)?.[1] ?? Infinity)
  return paths.flatMap((path, index) => {
    const place = index === paths.length - 1 ? 'newest' : index === 0 ? 'oldest' : 'middle'
    const baseOffset = Number(path.slice(-24, -4))
    const middle = /segments=/.test(marks) ? baseOffset <= lastCountedOffset : /sparse=false/.test(marks)
    const shows = { oldest: true, middle, newest: baseOffset < recoveryPoint }
    return paths.length > 1 && shows[place] ? [{ place, stem: path.slice(0, -3) } as const] : []
  })
}

/** True if the replica is in the ISR or the ELR, so that it has every committed record. */
function hasCommitted({ world }: ClusterNemesis, { host }: Server, folder: string): boolean {
  const [, topic = '', index] = /^(.*)-(\d+)$/.exec(folder) ?? []
  const { isr = [], elr = [] } = world.watch.newest?.topics.byName(topic)?.partitions[Number(index)] ?? {}
  return [...isr, ...elr].some((id) => id === nodeIdOf(host.name))
}

/** Calls `remove` while `servers` and `joined` are in the state `moment`. `servers` often return first. */
async function during(
  nemesis: ClusterNemesis,
  moment: Moment,
  servers: readonly Server[],
  joined: readonly Server[],
  remove: () => void,
): Promise<void> {
  const all = [...servers, ...joined]
  nemesis.tell(`${all.map(({ host }) => host.name)}: ${moment}`)
  if (moment === 'running') await whileRunning(nemesis, servers, remove)
  else {
    const ends = new Map<Server, () => void>()
    const how = nemesis.pick(['stop', 'kill', 'power-loss'] as const)
    for (const server of nemesis.shuffled(all)) {
      ends.set(server, moment === 'full' ? await fill(nemesis, server) : await bringDown(server, how))
    }
    remove()
    for (const server of nemesis.chance(0.7) ? all : nemesis.shuffled(all)) {
      ends.get(server)!()
      await nemesis.pass(0, nemesis.pick([50, 2500]))
      if (moment === 'full' && nemesis.chance(0.7)) await nemesis.until(() => !isOffline(nemesis, server), reopenMs)
    }
    if (moment === 'full') await restartOffline(nemesis, all)
  }
  await nemesis.underLoad(100, 500)
  await nemesis.untilWhole()
}

async function bringDown(server: Server, how: 'stop' | 'kill' | 'power-loss'): Promise<() => void> {
  if (how === 'stop') await server.stop()
  server.end(how === 'power-loss')
  return () => server.start()
}

/** Returns the function that makes room again. */
async function fill(nemesis: ClusterNemesis, server: Server): Promise<() => void> {
  server.isExcused = true
  const fault = { operation: 'write', code: 'ENOSPC', path: partitionFiles, times: Number.POSITIVE_INFINITY } as const
  const free = server.host.disk.failNext(fault)
  for (let left = 10; left > 0 && !isOffline(nemesis, server); left--) await nemesis.underLoad(100, 100)
  // An idle node would notice at its next write.
  const error = storageErrorOf(new FileError('write', logDirectory, 'ENOSPC'), logDirectory)
  server.host.platform.timers.set(0, () => {
    for (const logs of nemesis.world.watch.logManagersAt(server.host.name)) logs.failDirectory(logDirectory, error)
  })
  await nemesis.pass(50, 1000)
  return free
}

/** The node goes on with the files that it has open, or takes its directory offline. Then it is restarted. */
async function whileRunning(nemesis: ClusterNemesis, servers: readonly Server[], remove: () => void): Promise<void> {
  for (const server of servers) server.isExcused = true
  remove()
  await nemesis.underLoad(50, 1500)
  for (const server of servers) await nemesis.restart(server)
  for (const server of servers) server.isExcused = false
}

/** Only a restart ends a fault other than a full disk, such as a write into the removed folder. */
async function restartOffline(nemesis: ClusterNemesis, servers: readonly Server[]): Promise<void> {
  await nemesis.until(() => !servers.some((server) => isOffline(nemesis, server)), reopenMs)
  for (const server of servers) {
    if (isOffline(nemesis, server) || !server.isUp) await nemesis.restart(server)
    server.isExcused = false
  }
}

function isOffline({ world }: ClusterNemesis, { host }: Server): boolean {
  return world.watch.logManagersAt(host.name).some((logs) => logs.directoryStates().some(({ error }) => error))
}
