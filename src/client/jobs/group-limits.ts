/** Pauses a share group, or limits all its workers together. The leader of each partition enforces the group's settings. */
import { isTrue, RookeryError, UsageError } from '../../foundation/base/index.ts'
import { groupLimitKeys } from '../../foundation/jobs/index.ts'
import { pause, within } from '../../foundation/platform/index.ts'
import { apis, resourceTypes } from '../../foundation/protocol/index.ts'
import type { BrokerConnection, Cluster } from '../engine/index.ts'
import {
  alterConfigs,
  describeMembership,
  fetchShareOffsets,
  groupSettingsOf,
  isPermissionError,
  listedShareGroupsOf,
} from '../engine/index.ts'
import { hasJobIds } from './job-ids-level.ts'

/** Each applies to one partition. Null is no limit. */
export interface GroupLimits {
  /** Jobs a second. */
  readonly rate: number | null
  readonly running: number | null
}

export interface LimitChanges {
  readonly rate?: number | null | undefined
  readonly running?: number | null | undefined
  readonly perPartition?: boolean | undefined
}

/** A change is stored by then. A broker that is slower than this to learn of it does not hold up the caller. */
const maxSpreadMs = 2000
const spreadCheckMs = 5

/** Reads the settings of a group. `partitions` is the number for which the limits were chosen. */
export function groupLimitsOf(settings: ReadonlyMap<string, string | null>) {
  const numberOf = (key: string) => (settings.get(key) ? Number(settings.get(key)) : null)
  const limits: GroupLimits = { rate: numberOf(groupLimitKeys.rate), running: numberOf(groupLimitKeys.running) }
  const partitions = numberOf(groupLimitKeys.partitions) ?? 1
  return { isPaused: isTrue(settings.get(groupLimitKeys.paused)), limits, partitions }
}

export async function setGroupPaused(cluster: Cluster, groupId: string, isPaused: boolean): Promise<void> {
  await hasJobIds(cluster)
  await changeSettings(cluster, groupId, new Map([[groupLimitKeys.paused, isPaused ? 'true' : null]]))
}

/** `topic` is one that the group reads, or is going to read. Throws `UsageError` if the limits would be multiplied unasked. */
export async function setGroupLimits(cluster: Cluster, groupId: string, topic: string, changes: LimitChanges) {
  await hasJobIds(cluster)
  const values = new Map<string, string | null>()
  for (const name of ['rate', 'running'] as const) {
    if (changes[name] !== undefined)
      values.set(groupLimitKeys[name], changes[name] === null ? null : `${changes[name]}`)
  }
  if ([...values.values()].some((value) => value !== null)) {
    const topics = new Set([topic, ...(await fetchShareOffsets(cluster, groupId)).map((each) => each.topic)])
    const count = await partitionCountOf(cluster, [...topics])
    if (count > 1 && changes.perPartition !== true) {
      const reading = `Group ${groupId} has ${count} partitions in ${[...topics].join(', ')}, and the limits apply to each`
      throw new UsageError(
        `${reading}, so it could reach ${count} times as much. Divide them, and pass perPartition: true`,
      )
    }
    values.set(groupLimitKeys.partitions, count > 1 ? `${count}` : null)
  } else if (values.size === 2) values.set(groupLimitKeys.partitions, null)
  await changeSettings(cluster, groupId, values)
}

/** Another group of the topic that has limits and no worker, as after a rename. Only those that this user may see count. */
export async function findIdleLimitedGroup(cluster: Cluster, topic: string, ownGroupId: string) {
  for (const groupId of (await limitsInTopic(cluster, topic)).keys()) {
    if (groupId === ownGroupId) continue
    if ((await describeMembership(cluster, groupId).catch(unlessDenied))?.members.length === 0) return groupId
  }
  return undefined
}

/** Says what further partitions do to the limits of a topic's groups. Only the groups that this user may see count. */
export async function limitWarningsOf(cluster: Cluster, topic: string): Promise<string[]> {
  const warnings: string[] = []
  for (const [groupId, { running }] of await limitsInTopic(cluster, topic)) {
    const keys =
      running === 1 ? '. Keys move too, so two jobs of one key can run at once until the present jobs have ended' : ''
    warnings.push(
      `The limits of group ${groupId} apply to each partition of ${topic}, so more partitions raise them${keys}`,
    )
  }
  return warnings
}

/** By group, also for those that have had no worker yet. */
async function limitsInTopic(cluster: Cluster, topic: string): Promise<Map<string, GroupLimits>> {
  const found = new Map<string, GroupLimits>()
  for (const groupId of await listedShareGroupsOf(cluster, topic, { withRemembered: true })) {
    const { limits } = groupLimitsOf((await groupSettingsOf(cluster, groupId).catch(unlessDenied)) ?? new Map())
    if ((limits.rate ?? limits.running) !== null) found.set(groupId, limits)
  }
  return found
}

function unlessDenied(error: unknown): undefined {
  if (!isPermissionError(error)) throw error
}

/** From fresh metadata. A topic that is gone has none. */
export async function partitionCountOf(cluster: Cluster, topics: readonly string[]): Promise<number> {
  const metadata = await cluster.retrying(() => cluster.refresh(topics))
  return metadata.topics.reduce((sum, { partitions }) => sum + partitions.length, 0)
}

/** Null deletes a key. Waits for the brokers, so that a job that is added after a pause is not handed out. */
async function changeSettings(cluster: Cluster, groupId: string, values: ReadonlyMap<string, string | null>) {
  const changes = Array.from(
    values,
    ([key, value]) => ({ operation: value === null ? 'delete' : 'set', key, value }) as const,
  )
  await cluster.retrying(async () => {
    const refusal = await alterConfigs(cluster, { kind: 'group', name: groupId }, changes, false)
    if (refusal !== undefined) throw refusal
  })
  const { clock, timers } = cluster.platform
  const deadlineMs = clock.monotonic() + maxSpreadMs
  const waitFor = async (brokerId: number) => {
    const broker = await cluster.broker(brokerId)
    while (clock.monotonic() < deadlineMs && !(await hasSettings(broker, groupId, values))) {
      await pause(timers, spreadCheckMs, { keepsAlive: true })
    }
  }
  const unlessDown = (error: unknown) => (error instanceof RookeryError ? undefined : Promise.reject(error))
  const waits = [...cluster.addresses.keys()].map((brokerId) => waitFor(brokerId).catch(unlessDown))
  await within(timers, maxSpreadMs, Promise.all(waits))
}

async function hasSettings(broker: BrokerConnection, groupId: string, values: ReadonlyMap<string, string | null>) {
  const resource = { resourceType: resourceTypes.group, resourceName: groupId, configurationKeys: [...values.keys()] }
  const { results } = await broker.call(apis.DescribeConfigs, { resources: [resource] })
  const actual = new Map(results[0]?.configs.map(({ name, value }) => [name, value]))
  return [...values].every(([key, value]) => (actual.get(key) ?? null) === value)
}
