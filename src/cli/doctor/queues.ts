import { counted, nameText, RookeryError, suggested } from '../../base/index.ts'
import { type Cluster, connectionFaultText, listGroups, QueueSurvey } from '../../client/index.ts'
import { shareStateTopic } from '../../config/index.ts'
import { type DoctorFinding, warn } from './finding.ts'

/** One finding for each topic in which jobs wait for a share group without workers. */
export async function checkQueues(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  if (!(await cluster.allTopics()).some(({ name }) => name === shareStateTopic)) return []
  return await findUnattended(cluster).catch((error: unknown) => {
    if (!(error instanceof RookeryError)) throw error
    return [warn('queues', `Unknown: ${connectionFaultText(error)}`, 'Run `rookery queues list` later')]
  })
}

async function findUnattended(cluster: Cluster): Promise<readonly DoctorFinding[]> {
  // The counts that need a scan are of no use here.
  const survey = new QueueSurvey(cluster, async () => false)
  const findings: DoctorFinding[] = []
  for (const { groupId, type, state } of await listGroups(cluster)) {
    if (type !== 'share' || state !== 'Empty') continue
    for (const { topic, waiting } of (await survey.describe(groupId)).topics) {
      if (!waiting) continue
      const message = `Group ${nameText(groupId)} has no worker for ${counted(waiting, 'waiting job')} in ${topic}`
      findings.push(
        warn('queues', message, `Start a worker, or run \`${suggested`rookery groups delete ${groupId}`}\``),
      )
    }
  }
  return findings
}
