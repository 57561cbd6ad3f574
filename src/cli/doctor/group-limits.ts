import { type Cluster, fetchShareOffsets, groupSettingsOf, isPermissionError } from '../../client/engine/index.ts'
import { groupLimitsOf, partitionCountOf } from '../../client/jobs/index.ts'
import { counted, nameText, suggested } from '../../foundation/base/index.ts'
import { type DoctorFinding, warn } from './finding.ts'

/** Finds that a share group is paused, or has got more partitions than its limits were chosen for. */
export async function checkGroupLimits(cluster: Cluster, groupId: string): Promise<DoctorFinding[]> {
  const settings = await groupSettingsOf(cluster, groupId).catch((error: unknown) =>
    isPermissionError(error) ? new Map<string, string>() : Promise.reject(error),
  )
  const { isPaused, limits, partitions } = groupLimitsOf(settings)
  const subject = `Group ${nameText(groupId)}`
  const findings: DoctorFinding[] = []
  if (isPaused) {
    const advice = `Run \`${suggested`rookery queues resume ${groupId}`}\` before retention deletes its jobs`
    findings.push(warn('queues', `${subject} is paused, so its workers get no jobs`, advice))
  }
  if (limits.rate === null && limits.running === null) return findings
  const topics = new Set((await fetchShareOffsets(cluster, groupId)).map(({ topic }) => topic))
  const count = await partitionCountOf(cluster, [...topics])
  if (count <= partitions) return findings
  const message = `${subject} has limits that were chosen for ${counted(partitions, 'partition')}, but they apply to each of its ${count}`
  return [...findings, warn('queues', message, 'Divide the limits, and call setLimits again with perPartition: true')]
}
