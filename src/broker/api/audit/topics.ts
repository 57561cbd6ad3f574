/** Audit rules for topics, their replicas and their records. */
import { partitionName } from '../../../foundation/base/index.ts'
import { apis } from '../../../foundation/protocol/index.ts'
import { type AuditRule, codesBy, defineRule, partitionCodes, resultsBy, shownSetting } from './rule.ts'

export const topicRules: readonly AuditRule[] = [
  defineRule({
    api: apis.CreateTopics,
    message: 'topic created',
    attempts({ topics }, response) {
      const responses = new Map(response?.topics.map((each) => [each.name, each]))
      return topics.map(({ name, numPartitions, replicationFactor, configs }) => ({
        resource: `topic ${name}`,
        value: {
          partitions: responses.get(name)?.numPartitions ?? numPartitions,
          replicationFactor: responses.get(name)?.replicationFactor ?? replicationFactor,
          configs: Object.fromEntries(configs.map((each) => [each.name, shownSetting('topic', each.name, each.value)])),
        },
        errorCode: responses.get(name)?.errorCode,
      }))
    },
  }),
  defineRule({
    api: apis.CreatePartitions,
    message: 'partitions added',
    attempts({ topics }, response) {
      const takeCode = codesBy(response?.results, ({ name }) => name)
      return topics.map(({ name, count }) => ({
        resource: `topic ${name}`,
        value: { partitions: count },
        errorCode: takeCode(name),
      }))
    },
  }),
  defineRule({
    api: apis.DeleteTopics,
    message: 'topic deleted',
    attempts({ topics, topicNames }, response) {
      // Only the response has the name of a topic that was deleted by id.
      const named: readonly { name?: string | null; topicId?: string | undefined; errorCode?: number }[] =
        response?.responses ?? [...topics, ...topicNames.map((name) => ({ name }))]
      return named.map(({ name, topicId, errorCode }) => ({ resource: `topic ${name ?? topicId}`, errorCode }))
    },
  }),
  defineRule({
    api: apis.DeleteRecords,
    message: 'records deleted',
    attempts({ topics }, response) {
      const takeResult = resultsBy(
        response?.topics.flatMap(({ name, partitions }) =>
          partitions.map((each) => ({ ...each, key: partitionName(name, each.partitionIndex) })),
        ),
        ({ key }) => key,
      )
      return topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex, offset }) => {
          const partition = partitionName(name, partitionIndex)
          const { lowWatermark = -1, errorCode } = takeResult(partition) ?? {}
          const value = { beforeOffset: lowWatermark < 0 ? offset : lowWatermark }
          return { resource: `partition ${partition}`, value, errorCode }
        }),
      )
    },
  }),
  defineRule({
    api: apis.AlterPartitionReassignments,
    message: 'reassignment changed',
    attempts({ topics }, response) {
      const takeCode = partitionCodes(response?.responses, ({ name }) => name)
      return topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partitionIndex, replicas }) => ({
          resource: `partition ${partitionName(name, partitionIndex)}`,
          value: replicas === null ? 'cancelled' : { replicas },
          errorCode: takeCode(partitionName(name, partitionIndex)),
        })),
      )
    },
  }),
  defineRule({
    api: apis.AlterReplicaLogDirs,
    message: 'log directory of a replica changed',
    attempts({ dirs }, response) {
      const takeCode = partitionCodes(response?.results, ({ topicName }) => topicName)
      return dirs.flatMap(({ path, topics }) =>
        topics
          .flatMap(({ name, partitions }) => partitions.map((index) => partitionName(name, index)))
          .map((name) => ({ resource: `partition ${name}`, value: { directory: path }, errorCode: takeCode(name) })),
      )
    },
  }),
  defineRule({
    api: apis.ElectLeaders,
    message: 'leader elected on request',
    attempts({ electionType, topicPartitions }, response, { services }) {
      const election = electionType === 0 ? 'preferred' : 'unclean'
      if (response === undefined) {
        const resources = topicPartitions?.map(({ topic }) => `topic ${topic}`) ?? ['cluster']
        return resources.map((resource) => ({ resource, value: { election }, errorCode: undefined }))
      }
      const { topics } = services.coordination.image
      return response.replicaElectionResults.flatMap(({ topic, partitionResult }) =>
        partitionResult.map(({ partitionId, errorCode }) => ({
          resource: `partition ${partitionName(topic, partitionId)}`,
          value: { election, leader: topics.byName(topic)?.partitions[partitionId]?.leader },
          errorCode,
        })),
      )
    },
  }),
  defineRule({
    api: apis.WriteTxnMarkers,
    message: 'transaction ended on request',
    // A coordinator sends its broker epoch.
    applies: ({ senderEpoch }, { permissions }) => !permissions.has('clusterAction', 'cluster') || senderEpoch < 0,
    attempts: ({ markers }, response) =>
      markers.flatMap(({ producerId, transactionResult, topics }, i) => {
        const takeCode = partitionCodes(response?.markers[i]?.topics, ({ name }) => name)
        const value = { producerId, result: transactionResult ? 'commit' : 'abort' }
        return topics
          .flatMap(({ name, partitionIndexes }) => partitionIndexes.map((index) => partitionName(name, index)))
          .map((name) => ({ resource: `partition ${name}`, value, errorCode: takeCode(name) }))
      }),
  }),
]
