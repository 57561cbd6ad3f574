/** `pause`, `resume` and `setLimits`. They store settings of a group, which would succeed with any name, so they check it first. */
import { type Cluster, groupSettingsOf, isPermissionError } from '../engine/index.ts'
import { groupLimitsOf, groupNameProblem, setGroupLimits, setGroupPaused } from '../jobs/index.ts'
import { invalid } from './options.ts'
import { markAsQueues } from './queue-topic.ts'
import type { Limits } from './types.ts'

export async function pauseGroup(cluster: Cluster, topic: string, given: string | undefined, isPaused: boolean) {
  const groupId = given ?? topic
  const problem = await groupNameProblem(cluster, topic, given)
  // A pause that was set before another group began must not last for ever.
  if (problem !== undefined && (isPaused || !(await mayBePaused(cluster, groupId))))
    throw invalid([`${isPaused ? 'pause' : 'resume'}: ${problem}. Pass the name of the workers' group`])
  await setGroupPaused(cluster, groupId, isPaused)
}

export async function limitGroup(cluster: Cluster, topic: string, given: string | undefined, limits: Limits) {
  const groupId = given ?? topic
  const problem = await groupNameProblem(cluster, topic, given, { mayBeNew: limits.newGroup === true })
  const advice =
    "Pass the name of the workers' group first. For a second group before its first worker, add newGroup: true"
  const isRemoval = !limits.rate && !limits.running
  // Limits outlast their group, and `LIMITS_UNUSED` asks for their removal.
  if (problem !== undefined && !(isRemoval && (await mayBeLimited(cluster, groupId))))
    throw invalid([`setLimits: ${problem}. ${advice}`])
  await setGroupLimits(cluster, groupId, topic, limits)
  if (!isRemoval) await markAsQueues(cluster, [topic], groupId)
}

async function mayBePaused(cluster: Cluster, groupId: string): Promise<boolean> {
  return (await controlsOf(cluster, groupId))?.isPaused ?? true
}

async function mayBeLimited(cluster: Cluster, groupId: string): Promise<boolean> {
  const limits = (await controlsOf(cluster, groupId))?.limits
  return limits === undefined || (limits.rate ?? limits.running) !== null
}

/** Undefined if this user may not read the group's settings. */
async function controlsOf(cluster: Cluster, groupId: string) {
  try {
    return groupLimitsOf(await groupSettingsOf(cluster, groupId))
  } catch (error) {
    if (isPermissionError(error)) return undefined
    throw error
  }
}
