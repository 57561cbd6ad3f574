/**
 * The herd effect and split brain, for which Kafka moved consumer groups from ZooKeeper to a coordinator. The same three
 * events happen to a model of Kafka 0.8's consumers on a real ensemble, and to members of Rookery's group coordinator with each
 * protocol. The figures are counts, so they need no quiet machine.
 */

import { setTimeout as sleep } from 'node:timers/promises'
import { terminalTable } from '../report/print.ts'
import type { Figures } from '../report/rows.ts'
import { coordinatedGroups } from './coordinated-group.ts'
import type { Group, Groups } from './group.ts'
import { zooKeeperGroups } from './zookeeper-group.ts'

const memberCount = 20
/** Longer than the 8 s for which Kafka 0.8's consumer tries to claim its partitions, and shorter than any session. */
const pauseMs = 10_000

export async function run(): Promise<void> {
  await using zooKeeper = await zooKeeperGroups()
  await using classic = await coordinatedGroups('classic')
  await using consumer = await coordinatedGroups('consumer')
  const systems = [zooKeeper, classic, consumer]
  const body: string[][] = []
  for (const [title, event] of [
    [`One of ${memberCount} members leaves`, oneLeaves],
    [`A member joins while another pauses for ${pauseMs / 1000} s`, oneJoinsDuringPause],
    ['A member pauses until its session expires', oneOutlivesItsSession],
  ] as const) {
    console.error(title)
    const results = await Promise.all(systems.map(event))
    body.push([title])
    for (const name of Object.keys(results[0]!)) body.push([`  ${name}`, ...results.map((each) => String(each[name]))])
  }
  console.log(terminalTable({ head: ['', 'ZooKeeper', 'classic', 'consumer'], body }))
}

async function oneLeaves(groups: Groups): Promise<Figures> {
  await using group = await groups.create(memberCount)
  const members = []
  while (members.length < memberCount) {
    members.push(await group.join())
    if (!(await settles(group, 60_000))) throw new Error(`A group of ${members.length} members did not settle`)
  }
  const revokedBefore = members.map(({ revokedCount }) => revokedCount)
  const writesBefore = await group.writeCount()
  await members.pop()!.leave()
  await settles(group, 60_000)
  return {
    'other members that stop reading': members.filter(({ revokedCount }, i) => revokedCount > revokedBefore[i]!).length,
    'replicated writes': (await group.writeCount()) - writesBefore,
  }
}

async function oneJoinsDuringPause(groups: Groups): Promise<Figures> {
  await using group = await groups.create(2)
  const first = await group.join()
  await settles(group, 60_000)
  await first.pause()
  await group.join()
  await sleep(pauseMs)
  first.resume()
  await settles(group, 10_000)
  return { 'partitions without a reader afterwards': 2 - ownedPartitions(group).length }
}

async function oneOutlivesItsSession(groups: Groups): Promise<Figures> {
  await using group = await groups.create(1)
  const first = await group.join()
  await settles(group, 60_000)
  await first.pause()
  await first.expire()
  const second = await group.join()
  await settles(group, 60_000)
  await second.commit(9)
  await first.commit(3)
  return { 'stored offset, after the new owner commits 9, and then the old one 3': await group.committedOffset() }
}

const ownedPartitions = ({ members }: Group): number[] => members.flatMap(({ partitions }) => partitions)

/** True once every member has a partition, and every partition one owner. */
async function settles(group: Group, timeoutMs: number): Promise<boolean> {
  for (const endMs = performance.now() + timeoutMs; performance.now() < endMs; await sleep(10)) {
    const owned = ownedPartitions(group)
    const isShared = owned.length === group.partitionCount && new Set(owned).size === owned.length
    if (isShared && group.members.every(({ partitions }) => partitions.length > 0)) return true
  }
  return false
}
