/** `pause`, `resume` and `setLimits`. They store settings of a group, which would succeed with any name, so they check it first. */
import { type Cluster, groupSettingsOf, isPermissionFault } from '../engine/index.ts'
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
  if (problem !== undefined) throw invalid([`setLimits: ${problem}. ${advice}`])
  await setGroupLimits(cluster, groupId, topic, limits)
  if (limits.rate || limits.running) await markAsQueues(cluster, [topic], groupId)
}

async function mayBePaused(cluster: Cluster, groupId: string): Promise<boolean> {
  try {
    return groupLimitsOf(await groupSettingsOf(cluster, groupId)).isPaused
  } catch (error) {
    if (isPermissionFault(error)) return true
    throw error
  }
}
