import { chunksOf } from '../../../foundation/base/index.ts'
import { ErrorCode } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { expectNoError } from '../errors.ts'
import { listAllGroups, listGroups } from './groups.ts'
import { askShareOffsets } from './share-offsets.ts'

const groupsPerRequest = 500

/** The share groups that have begun to read a topic. A coordinator is asked about many groups at once, and only about this topic. */
export async function shareGroupsOf(cluster: Cluster, topicName: string): Promise<string[]> {
  const readers = await readersAmong(cluster, topicName, listGroups)
  // Without a group, all records of the topic count as jobs that wait. So that answer needs the listing that misses none.
  return readers.length > 0 ? readers : await readersAmong(cluster, topicName, listAllGroups)
}

function readersAmong(cluster: Cluster, topicName: string, list: (cluster: Cluster) => ReturnType<typeof listGroups>) {
  return cluster.retrying(async () => {
    const partitions = (await cluster.topic(topicName)).partitions.map(({ partition }) => partition)
    const groups = (await list(cluster)).filter(({ type }) => type === 'share')
    const readers: string[] = []
    for (const [coordinatorId, own] of Map.groupBy(groups, (group) => group.coordinatorId)) {
      for (const groupIds of chunksOf(
        own.map(({ groupId }) => groupId),
        groupsPerRequest,
      )) {
        const answers = await askShareOffsets(await cluster.broker(coordinatorId), groupIds, [
          { topicName, partitions },
        ])
        for (const { groupId, errorCode, errorMessage, offsets } of answers) {
          if (errorCode === ErrorCode.GROUP_ID_NOT_FOUND) continue
          expectNoError(`Offsets of group ${groupId}`, errorCode, errorMessage)
          if (offsets.some((each) => each.startOffset !== null || each.errorCode !== ErrorCode.NONE))
            readers.push(groupId)
        }
      }
    }
    return readers.sort()
  })
}
