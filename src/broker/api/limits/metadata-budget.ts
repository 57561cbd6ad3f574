import { maxRecordsPerRequest } from '../../../control-plane/controller/index.ts'
import {
  findCredential,
  findQuota,
  type MetadataImage,
  partitionBytes,
  topicBytes,
} from '../../../control-plane/metadata/index.ts'
import { type Api, type ApiMessage, apis, ErrorCode, type MessageType } from '../../../foundation/protocol/index.ts'
import type { RequestContext, ServedApi } from '../api.ts'
import { withReason } from '../routing/outage.ts'
import { heapClientOf } from './heap-client.ts'

/** Estimates the metadata that a request adds. It is 0 for a request that only changes or removes. */
type Estimate<Request> = (request: Request, image: MetadataImage, context: RequestContext) => number

function estimate<Request extends ApiMessage>(api: Api<Request, ApiMessage>, bytesOf: Estimate<MessageType<Request>>) {
  return [api.key, bytesOf as Estimate<unknown>] as const
}

/** A user, a quota or a group's settings, beside the texts of the request. */
const entryBytes = 600
const groupResource = 32

const estimates: ReadonlyMap<number, Estimate<unknown>> = new Map([
  estimate(apis.CreateTopics, ({ topics, validateOnly }, image, { services }) =>
    sum(validateOnly ? [] : topics, ({ name, numPartitions, assignments }) => {
      const count = numPartitions > 0 ? numPartitions : assignments.length || services.config.values.numPartitions
      return image.topics.byName(name) === undefined ? newTopicBytes(count) : 0
    }),
  ),
  estimate(apis.CreatePartitions, ({ topics, validateOnly }, image) =>
    sum(validateOnly ? [] : topics, ({ name, count }) => {
      const addedCount = count - (image.topics.byName(name)?.partitions.length ?? count)
      return addedCount > 0 ? newTopicBytes(addedCount) : 0
    }),
  ),
  estimate(apis.AlterUserScramCredentials, ({ upsertions }, { security }, context) =>
    entriesBytes(upsertions, ({ name, mechanism }) => findCredential(security, name, mechanism) === undefined, context),
  ),
  estimate(apis.AlterClientQuotas, ({ entries }, { security }, context) =>
    entriesBytes(
      entries.flatMap(({ entity, ops }) => ops.map((op) => ({ entity, ...op }))),
      ({ entity, key, remove }) => !remove && findQuota(security, entity, key) === undefined,
      context,
    ),
  ),
  estimate(apis.AlterConfigs, groupSettingsBytes),
  estimate(apis.IncrementalAlterConfigs, groupSettingsBytes),
])

/** The same API, which responds with POLICY_VIOLATION if the memory budget refuses the metadata that it would add. */
export function withMetadataBudget(served: ServedApi): ServedApi {
  const bytesOf = estimates.get(served.api.key)
  if (bytesOf === undefined) return served
  const handle: ServedApi['handle'] = (request, context) => {
    const { heap, coordination } = context.services
    const refusal = heap && metadataRefusalOf(bytesOf(request, coordination.image, context), context)
    if (refusal === undefined) return served.handle(request, context)
    return { body: withReason(served.errorResponse(request, ErrorCode.POLICY_VIOLATION, context.apiVersion), refusal) }
  }
  return { ...served, handle }
}

export function metadataRefusalOf(bytes: number, context: RequestContext): string | undefined {
  return bytes === 0 ? undefined : context.services.heap?.refusalOf('metadata', bytes, heapClientOf(context))
}

/** The controller refuses a topic with more partitions than it can write at once, with a better message. */
export function newTopicBytes(partitionCount: number): number {
  return partitionCount > maxRecordsPerRequest ? 0 : topicBytes + partitionCount * partitionBytes
}

/** Topics and brokers are bounded, but any name may have a group's settings. */
function groupSettingsBytes(
  { resources }: { readonly resources: readonly { readonly resourceType: number; readonly resourceName: string }[] },
  { configs }: MetadataImage,
  context: RequestContext,
): number {
  const isNew = ({ resourceType, resourceName }: (typeof resources)[number]) =>
    resourceType === groupResource && configs.of('group', resourceName).size === 0
  return entriesBytes(resources, isNew, context)
}

function entriesBytes<T>(
  entries: readonly T[],
  isNew: (entry: T) => boolean,
  { requestBytes }: RequestContext,
): number {
  const count = entries.filter(isNew).length
  return count === 0 ? 0 : count * entryBytes + requestBytes
}

function sum<T>(list: readonly T[], bytesOf: (each: T) => number): number {
  return list.reduce((total, each) => total + bytesOf(each), 0)
}
