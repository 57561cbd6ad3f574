/** Features of the swarm that change how records reach the disks. */
import { OpenCommit } from '../../../../src/storage/log/journal/journal.ts'
import { JournaledLog } from '../../../../src/storage/log/journal/journaled-log.ts'
import { replacing } from '../cluster/replacing.ts'
import type { Workload } from '../cluster/workloads.ts'
import type { ClusterWorld } from '../cluster/world.ts'
import { Prng } from '../platform/prng.ts'

/** A run writes a few pages at a time. So the caps are a hundredth of a real disk's, and the page cache is tiny. */
export function cappedDisks({ servers, simulation, story }: ClusterWorld): Workload {
  const random = new Prng(simulation.seed, 'capped-disks')
  const caches = servers.map(({ host }) => {
    const caps = {
      bytesPerSecond: random.pick([1e6, 2e6, 5e6]),
      operationsPerSecond: random.pick([300, 500, 1000]),
      latencyUs: random.pick([300, 800, 3000]),
      burstUs: random.pick([0, 0, 100_000]),
    }
    const cacheBytes = 1024 * random.pick([32, 128, 1024])
    host.poolThreads = 4
    story.push(`the disk of ${host.name}: ${JSON.stringify({ ...caps, cacheBytes })}`)
    return host.capDisk(caps, cacheBytes)
  })
  const total = (key: 'readBytes' | 'operations' | 'queued') =>
    caches.reduce((sum, { queue }) => sum + queue.counts[key], 0)
  return {
    create: async () => ({ clients: [] }),
    verify: async () => ({
      diskOperations: total('operations'),
      queuedAtDisks: total('queued'),
      coldBytes: total('readBytes'),
    }),
  }
}

/**
 * At each commit a coin decides whether a log may use the journal. The limits alone would seldom make a log switch,
 * because a log with bytes behind prefers the journal.
 */
export function switchingLogs({ simulation }: ClusterWorld, undos: (() => void)[]): Workload {
  const random = new Prng(simulation.seed, 'switching-logs')
  const ownShare = random.pick([0.15, 0.5])
  const usedJournal = new WeakMap<JournaledLog, boolean>()
  let logSwitches = 0
  undos.push(
    replacing(JournaledLog, 'offer', (offer, [open], log) => {
      const commit = random.chance(ownShare) ? new OpenCommit(open.journal, undefined, open.logCount) : open
      const isStored = offer(commit)
      const hasEntry = commit.members.at(-1) === log
      if (usedJournal.get(log) === !hasEntry) logSwitches++
      usedJournal.set(log, hasEntry)
      return isStored
    }),
  )
  return { create: async () => ({ clients: [] }), verify: async () => ({ logSwitches }) }
}
