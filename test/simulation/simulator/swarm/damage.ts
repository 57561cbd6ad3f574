/**
 * Faults that change a disk behind its node's back. Damage may stay unnoticed for ever, and the promise covers one damaged
 * copy. So all of a seed's damage hits the same node, the victim.
 */
import { basename, dirname } from 'node:path/posix'
import { contentOf } from '../../cluster/bad-disks/damage.ts'
import type { ClusterNemesis, OwnFault } from '../cluster/nemesis.ts'
import { logDirectory } from '../node/directory-watch.ts'

const metalogDirectory = `${logDirectory}/__cluster_metadata-0`

type Harm = (nemesis: ClusterNemesis, path: string, sizeBytes: number) => void

const flip: Harm = ({ victim, world }, path, sizeBytes) => {
  const [position, bit] = [world.random.int(sizeBytes), world.random.int(8)]
  world.story.push(`  bit ${bit} of byte ${position} flips`)
  victim.host.disk.flipBit(path, position, bit)
}

const shorten: Harm = ({ victim, world }, path, sizeBytes) =>
  victim.host.disk.cutFile(path, world.random.int(sizeBytes))

/** A directory with neither a topic id nor a segment is foreign, and rightly waits for an operator. */
const lose: Harm = ({ victim: { host } }, path) => {
  const isSign = (each: string) => /\.(log|metadata)$/.test(each)
  if (!isSign(path) || host.disk.filesUnder(dirname(path)).filter(isSign).length > 1) host.disk.loseFile(path)
}

const harmed = new WeakMap<object, string[]>()

/** True if `path` is the only witness of `other`, such as the metadata log of the cluster id, or a file of its own version line. */
function vouchesFor(path: string, other: string): boolean {
  if (path.endsWith('.txnsum')) return other === path.replace(/sum$/, 'index')
  if (path === other) return /(\.metadata|checkpoint|cleanshutdown)$/.test(path)
  return path.startsWith(metalogDirectory) && basename(other) === 'meta.properties'
}

/** Harms one file or several. Segments are hit most often, and the other kinds of file equally often. */
function harmFiles(nemesis: ClusterNemesis, harm: Harm, isOfMetadata: boolean): void {
  const { disk } = nemesis.victim.host
  for (let count = nemesis.pick([1, 2, 3, 12]); count > 0; count--) {
    // A journal file ends in zeros.
    const sizeOf = (path: string) => contentOf(disk, path).findLastIndex(Boolean) + 1
    const paths = disk.filesUnder(logDirectory).filter((path) => path.startsWith(metalogDirectory) === isOfMetadata)
    const byKind = Map.groupBy(paths.filter(sizeOf), (path) => basename(path).replace(/.*[.-]/, ''))
    if (byKind.size === 0) return
    const segments = nemesis.chance(0.35) ? byKind.get('log') : undefined
    const path = nemesis.pick(segments ?? nemesis.pick([...byKind.values()]))
    const before = harmed.get(disk) ?? []
    // A running node cannot reopen a directory with a damaged journal: that takes a start.
    if (path.endsWith('.wal') && nemesis.victim.host.isUp) continue
    if (before.some((other) => vouchesFor(path, other) || vouchesFor(other, path))) continue
    harmed.set(disk, [...before, path])
    nemesis.tell(`${path} is hit`)
    harm(nemesis, path, sizeOf(path))
  }
}

/** Calls `harm` while the victim is down, alone or with all other nodes. */
async function whileDown(nemesis: ClusterNemesis, harm: (areAllDown: boolean) => void): Promise<void> {
  const { victim, world } = nemesis
  const servers = nemesis.chance(0.4) ? nemesis.shuffled(world.servers) : [victim]
  const how = nemesis.pick(['stop', 'stop', 'kill', 'power-loss'] as const)
  nemesis.tell(`${how} of ${servers.map(({ host }) => host.name)}`)
  for (const server of servers) {
    if (how === 'stop') await server.stop()
    server.end(how === 'power-loss')
  }
  harm(servers.length > 1)
  for (const server of nemesis.shuffled(servers)) {
    if (!server.host.isUp) server.start()
    await nemesis.pass(0, nemesis.pick([50, 50, 2500]))
  }
}

function damaging(fault: (nemesis: ClusterNemesis) => Promise<void>): OwnFault {
  return async (nemesis) => {
    if (!(await nemesis.untilSpare(nemesis.victim))) return
    await nemesis.underLoad(100, 500)
    await fault(nemesis)
    await nemesis.underLoad(100, 500)
    await nemesis.untilWhole()
  }
}

function ofFiles(harm: Harm, isOfMetadata = false): OwnFault {
  return damaging(async (nemesis) => {
    const apply = () => {
      nemesis.onDamaged()
      harmFiles(nemesis, harm, isOfMetadata)
    }
    if (harm === flip && nemesis.chance(0.6)) apply()
    else await whileDown(nemesis, apply)
  })
}

export const damageFaults: Readonly<Record<string, OwnFault>> = {
  'file-bit': ofFiles(flip),
  'metadata-bit': ofFiles(flip, true),
  'short-file': ofFiles(shorten),
  'lost-file': ofFiles(lose),
  // The snapshot is of an earlier run of the node. One of the same run leaves no trace.
  rollback: damaging(async (nemesis) => {
    const { victim } = nemesis
    const snapshot = victim.host.disk.snapshot()
    await nemesis.restart(victim)
    if (!(await nemesis.untilSpare(victim))) return
    await nemesis.underLoad(100, 500)
    await whileDown(nemesis, (areAllDown) => {
      nemesis.onDamaged()
      // Raft assumes that a voter forgets nothing, unless the others know better.
      victim.host.disk.rollBack(snapshot, areAllDown ? metalogDirectory : undefined)
    })
  }),
}
