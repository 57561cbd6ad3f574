import type { Uuid } from '../../../foundation/base/index.ts'
import {
  isInternalTopic,
  isSchemaStore,
  offsetsTopic,
  schemaStoreKey,
  shareStateTopic,
  transactionsTopic,
} from '../../../foundation/config/index.ts'
import {
  hasTransactions,
  type MetadataImage,
  type MetadataRecord,
  shareVersion,
  type TopicImage,
} from '../../metadata/index.ts'
import type { ControllerSettings, Decision } from '../decision.ts'
import type { DeleteTopicRequest, DeleteTopicResult } from '../requests.ts'
import { withTieringFeature } from './tiered-topics.ts'

/**
 * Deletes each topic independently. One that is named twice, also once by name and once by id, is deleted once: the
 * second is refused.
 */
export function deleteTopics(
  image: MetadataImage,
  requests: readonly DeleteTopicRequest[],
  context: { readonly settings: ControllerSettings; readonly validateOnly: boolean },
): Decision<readonly DeleteTopicResult[]> {
  const deleted = new Set<Uuid>()
  const response = requests.map((request): DeleteTopicResult => {
    if (!context.settings.topicDeletionEnabled) {
      return { ok: false, reason: 'topic-deletion-disabled', message: 'delete.topic.enable is false' }
    }
    const topic = find(image, request)
    if (topic === undefined) return unknown(request)
    if (topic.name === transactionsTopic && hasTransactions(image)) {
      const message = `Topic ${topic.name} cannot be deleted: open transactions would never end`
      return { ok: false, reason: 'invalid-request', message }
    }
    if (topic.name === offsetsTopic && !namesAllTopics(image, requests)) {
      const message = `Topic ${topic.name} cannot be deleted while other topics stay: every group would lose its offsets. Delete the groups instead`
      return { ok: false, reason: 'invalid-request', message }
    }
    if (topic.name === shareStateTopic && (image.features.get(shareVersion.feature) ?? 0) > 0) {
      const message = `Topic ${topic.name} cannot be deleted: share groups would get no more records`
      return { ok: false, reason: 'invalid-request', message }
    }
    if (isSchemaStore(image.configs.of('topic', topic.name))) {
      const remedy = `turn the registry off on every broker, then delete the topic's setting ${schemaStoreKey}`
      const message = `Topic ${topic.name} cannot be deleted while it holds the schema registry's data: ${remedy}`
      return { ok: false, reason: 'invalid-request', message }
    }
    if (deleted.has(topic.topicId)) {
      return { ok: false, reason: 'invalid-request', message: `Topic ${topic.name} is in the request twice` }
    }
    deleted.add(topic.topicId)
    return { ok: true, name: topic.name, topicId: topic.topicId }
  })
  const records = [...deleted].map((topicId): MetadataRecord => ({ type: 'RemoveTopic', topicId }))
  return { records: context.validateOnly ? [] : withTieringFeature(image, records), response }
}

/** The teardown of a test deletes all that it has listed. No offset is worth anything afterwards. */
function namesAllTopics(image: MetadataImage, requests: readonly DeleteTopicRequest[]): boolean {
  const named = new Set(requests.map((request) => find(image, request)))
  return [...image.topics.all()].every((topic) => named.has(topic) || isInternalTopic(topic.name))
}

function find(image: MetadataImage, request: DeleteTopicRequest): TopicImage | undefined {
  return 'name' in request ? image.topics.byName(request.name) : image.topics.byId(request.topicId)
}

function unknown(request: DeleteTopicRequest): DeleteTopicResult {
  if ('name' in request) {
    return { ok: false, reason: 'unknown-topic', message: `Topic ${JSON.stringify(request.name)} does not exist` }
  }
  return { ok: false, reason: 'unknown-topic-id', message: `Topic id ${request.topicId} does not exist` }
}
