import { type ClientLoad, totalShareOf } from '../../../foundation/base/index.ts'
import type { ClientUsage } from '../../../foundation/network/index.ts'

/** Fewer similar client ids are listed one by one. */
const minCrowdSize = 10
/** A client id that takes this much of a thread is always listed by itself. */
const notableShare = 0.15
/** So is one that takes this part of its crowd's time, unless it is nearly idle. */
const notablePartOfCrowd = 0.25
const idleShare = 0.005

/** The rows of one client id of one user. */
type Client = readonly ClientUsage[]

/** The keys by which ids form a crowd: a name with a number or UUID after it, or else the same work from the same place. */
const crowdKeys: readonly ((row: ClientUsage) => readonly string[])[] = [
  ({ user, clientId }) => [user, stemOf(clientId)],
  ({ user, address, costliestApi }) => [user, address, costliestApi],
  ({ user, software, costliestApi }) => [user, software, costliestApi],
]

/**
 * Adds up the scheduler's rows by user and client id, the costliest first. A thousand instances with an id each would
 * all look harmless, so similar ids become one entry.
 */
export function clientLoadsOf(rows: readonly ClientUsage[]): ClientLoad[] {
  const clients: Client[] = groupsOf(rows, ({ user, clientId }) => [user, clientId])
  const isNotable = (client: Client) => shareOf(client) >= notableShare
  const entries = clients.filter(isNotable)
  let rest = clients.filter((client) => !isNotable(client))
  for (const keyOf of crowdKeys) {
    const groups = groupsOf(rest, (client) => keyOf(client[0]!))
    for (const group of groups) if (group.length >= minCrowdSize) entries.push(...entriesOf(group))
    rest = groups.filter((group) => group.length < minCrowdSize).flat()
  }
  return [...entries, ...rest].map(loadOf).sort((left, right) => right.loopShare - left.loopShare)
}

/** One entry for each client that stands out from the cheaper ones, and one for the rest. */
function entriesOf(crowd: readonly Client[]): Client[] {
  const sorted = crowd.toSorted((left, right) => shareOf(right) - shareOf(left))
  let restShare = shareOf(crowd.flat())
  for (const [index, client] of sorted.entries()) {
    const share = shareOf(client)
    if (share < Math.max(idleShare, notablePartOfCrowd * restShare))
      return [...sorted.slice(0, index), sorted.slice(index).flat()]
    restShare -= share
  }
  return sorted
}

/** `worker-` of `worker-17` and of `worker-af03c2`. */
function stemOf(clientId: string): string {
  const digitAt = clientId.search(/\d/)
  if (digitAt < 0) return clientId
  const separatorAt = Math.max(...[...'-_.@'].map((separator) => clientId.lastIndexOf(separator, digitAt)))
  if (separatorAt >= 0) return clientId.slice(0, separatorAt + 1)
  // A few letters before a digit are more likely the start of a random id than a name.
  return digitAt > 3 ? clientId.slice(0, digitAt) : clientId
}

function loadOf(rows: readonly ClientUsage[]): ClientLoad {
  const ids = [...new Set(rows.map(({ clientId }) => clientId))]
  return {
    user: rows[0]!.user,
    clientId: ids.length === 1 ? ids[0]! : `${ids.reduce(commonStart).toWellFormed()}*`,
    clientIdCount: ids.length,
    address: costliestOf(rows, 'address'),
    software: costliestOf(rows, 'software'),
    costliestApi: costliestOf(rows, 'costliestApi'),
    connections: sumOf(rows, 'connections'),
    requestsPerSecond: sumOf(rows, 'requestsPerSecond'),
    bytesInPerSecond: sumOf(rows, 'bytesInPerSecond'),
    bytesOutPerSecond: sumOf(rows, 'bytesOutPerSecond'),
    loopShare: sumOf(rows, 'loopShare'),
    workerShare: sumOf(rows, 'workerShare'),
  }
}

function commonStart(left: string, right: string): string {
  let length = 0
  while (length < left.length && left[length] === right[length]) length++
  return left.slice(0, length)
}

function costliestOf(rows: readonly ClientUsage[], field: 'address' | 'software' | 'costliestApi'): string {
  let costliest = { text: '', share: -1 }
  for (const [text, group] of Map.groupBy(rows, (row) => row[field])) {
    const share = shareOf(group)
    if (text !== '' && share > costliest.share) costliest = { text, share }
  }
  return costliest.text
}

function shareOf(rows: readonly ClientUsage[]): number {
  return rows.reduce((sum, row) => sum + totalShareOf(row), 0)
}

function sumOf<Field extends string>(rows: readonly Readonly<Record<NoInfer<Field>, number>>[], field: Field): number {
  return rows.reduce((sum, row) => sum + row[field], 0)
}

function groupsOf<T>(items: readonly T[], keyOf: (item: T) => readonly string[]): T[][] {
  return [...Map.groupBy(items, (item) => JSON.stringify(keyOf(item))).values()]
}
