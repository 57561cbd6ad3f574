/** Audit rules for the clearing of a queue. It takes many requests, and each that ends jobs gets a line. */
import { partitionName } from '../../../foundation/base/index.ts'
import { type ChangeJobsRequest, ownApis } from '../../../foundation/protocol/index.ts'
import { type AuditRule, defineRule } from './rule.ts'

/** Any other change is about one id, which is an application's everyday traffic. */
const clearsPending = ({ kind, id }: ChangeJobsRequest['changes'][number]) => kind === 'clear' && id === null

export const jobRules: readonly AuditRule[] = [
  defineRule({
    api: ownApis.ClearJobs,
    message: 'jobs cleared',
    applies: ({ ranges }) => ranges.length > 0,
    attempts({ groupId, topicId, partition }, response, { services }) {
      if (response?.endedCount === 0) return []
      const topic = services.coordination.image.topics.byId(topicId)?.name ?? topicId
      const value = { partition: partitionName(topic, partition), offsets: response?.endedCount }
      return [{ resource: `group ${groupId}`, value, errorCode: response?.errorCode }]
    },
  }),
  defineRule({
    api: ownApis.ChangeJobs,
    message: 'jobs cleared',
    applies: ({ changes }) => changes.some(clearsPending),
    attempts({ topicName, partition, changes }, response) {
      const isCleared = (index: number) =>
        response === undefined || response.results?.[index]?.outcomes?.[0] === 'cancelled'
      const value = { jobs: changes.filter((change, index) => clearsPending(change) && isCleared(index)).length }
      const resource = `partition ${partitionName(topicName, partition)}`
      return value.jobs === 0 ? [] : [{ resource, value, errorCode: response?.errorCode }]
    },
  }),
]
