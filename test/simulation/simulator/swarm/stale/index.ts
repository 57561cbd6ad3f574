/**
 * The part of the swarm that searches for one kind of fault: code checks something, time passes, and the code acts on
 * the old result. `cluster/long-faults.ts` and `platform/slow-calls.ts` make the time pass. The clients here are those
 * that would notice.
 *
 * Time passes because:
 * - `long-cut`: a node is cut off from the others for 13 to 65 s. Clients still reach it, and their connections are reset.
 * - `long-pause`: a node freezes for 4 to 35 s, and then often hears its clients before its peers.
 * - `late-metadata`: the quorum's messages reach one node late, or in bursts. It gets many changes in one step.
 * - `snapshots`: the metadata log is so short that a node which lags gets the changes as a snapshot.
 * - `slow-calls`: for the first 90 s, some kinds of file call or offloaded task are at times a thousand times slower, up to 600 ms.
 *
 * The clients, and what they are promised:
 * - `roaming` ask any node for the coordinator before each request, as kafkajs does. Confirmed transactions and offsets hold.
 * - `hasty-producers` pipeline from the first batch, with old timestamps or none. Records are in order and once.
 * - `admins` make opposite changes of ACLs, users, settings and `min.insync.replicas` through different nodes. A confirmed
 *   change holds until a later one.
 * - `recreated-topics` delete a topic during offset commits, create it again, and lift its retention. The offsets go, and the new
 *   records stay.
 * - `sparse-records` write about as often as records expire. A record stays for its retention.
 * - `old-records` are imported with last month's timestamps. Each stays for its retention from its write.
 * - `latest-groups` start on empty partitions, commit only one, and restart. They are at 0 in the others.
 * - `newcomers` start consumers, workers and transactions of our client at any time, in groups of up to three. Each finishes its
 *   work, also while a node stays cut off.
 */

import { ReplicaManager } from '../../../../../src/broker/replication/index.ts'
import { RaftStorage } from '../../../../../src/control-plane/raft/storage/raft-storage.ts'
import { transactionSettings } from '../../../broker/coordinators/transaction/workload.ts'
import { LongFaults } from '../../cluster/long-faults.ts'
import { replacing } from '../../cluster/replacing.ts'
import type { Workload } from '../../cluster/workloads.ts'
import type { ClusterWorld } from '../../cluster/world.ts'
import { SlowCalls } from '../../platform/slow-calls.ts'
import type { Name } from '../draw.ts'
import { adminSettings, adminWorkload } from './admins.ts'
import { hastyWorkload } from './hasty-producers.ts'
import { latestGroupsWorkload } from './latest-groups.ts'
import { Newcomers, newcomerSettings } from './newcomers.ts'
import { oldRecordsWorkload } from './old-records.ts'
import { recreationWorkload } from './recreated-topics.ts'
import { roamingWorkload } from './roaming.ts'
import { sparseWorkload } from './sparse-records.ts'
import { Stage } from './stage.ts'

export function staleKnowledge(has: (name: Name) => boolean, isDamaging: boolean) {
  const longFaults = new LongFaults()
  const settings = [
    ...(has('roaming') || has('recreated-topics') || has('newcomers') ? transactionSettings : []),
    // ZooKeeper stores no ACLs, so those changes are refused there.
    ...(has('admins') && !has('zookeeper') ? adminSettings : []),
    ...(has('snapshots') ? ['metadata.log.max.record.bytes.between.snapshots=1000'] : []),
    ...(has('newcomers') ? newcomerSettings : []),
    ...(has('hasty-producers') ? ['producer.id.expiration.check.interval.ms=500'] : []),
    ...(has('sparse-records') ? ['log.retention.check.interval.ms=300'] : []),
  ]
  const workloads = (world: ClusterWorld, undos: (() => void)[]): Workload[] => {
    const feature = (name: Name, make: (stage: Stage) => Workload) =>
      has(name) ? [make(new Stage(world, longFaults, name))] : []
    return [
      ...feature('slow-calls', () => slowCalls(world)),
      ...feature('snapshots', () => snapshots(undos)),
      ...feature('roaming', (stage) => roamingWorkload(stage, has('transactions'))),
      ...feature('hasty-producers', hastyWorkload),
      // A damaged disk must not have the only copy of a record.
      ...feature('admins', (stage) => adminWorkload(stage, !isDamaging)),
      ...feature('recreated-topics', recreationWorkload),
      ...feature('sparse-records', sparseWorkload),
      ...feature('old-records', oldRecordsWorkload),
      ...feature('latest-groups', latestGroupsWorkload),
      ...feature('newcomers', (stage) => new Newcomers(stage)),
    ]
  }
  return { faults: longFaults.faults, settings, workloads }
}

/** A node keeps a thousand entries before its snapshot, more than a seed writes. Here it keeps two. */
function snapshots(undos: (() => void)[]): Workload {
  const started = new WeakSet<ReplicaManager>()
  let snapshotsApplied = 0
  undos.push(
    replacing(RaftStorage, 'saveSnapshot', (save, [index, data, kept]) => save(index, data, Math.min(kept, 2))),
    replacing(ReplicaManager, 'applyDelta', (apply, [delta, image], manager) => {
      if (delta.isSnapshot && started.has(manager)) snapshotsApplied++
      started.add(manager)
      apply(delta, image)
    }),
  )
  return { create: async () => ({ clients: [] }), verify: async () => ({ snapshotsApplied }) }
}

function slowCalls({ servers, simulation, story }: ClusterWorld): Workload {
  const calls = new SlowCalls(simulation.seed)
  story.push(`slow calls: ${calls.kinds}`)
  for (const { host } of servers) host.disk.slowCalls = calls
  return {
    create: async () => ({ clients: [] }),
    async verify() {
      for (const { host } of servers) host.disk.slowCalls = undefined
      return { slowCalls: calls.count }
    },
  }
}
