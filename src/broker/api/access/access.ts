/**
 * `Access`: the resources that an API touches and the ACL operation that it needs on them, as in Kafka's `KafkaApis`.
 * Also splits a request by resource, for code that treats all APIs alike.
 */

import type { Operation } from '../../../control-plane/security/index.ts'
import { type Uuid, zeroUuid } from '../../../foundation/base/index.ts'
import { coordinatorKeyTypes, resourceTypes } from '../../../foundation/protocol/index.ts'

/** A request or response of any API. */
export type Fields = Readonly<Record<string, unknown>>

/** Returns undefined if no topic has the id. */
export type TopicNames = (topicId: Uuid) => string | undefined

/** The resources to look for. A missing field matches everything. */
interface Wanted {
  readonly topic?: string
  readonly group?: string
}

/** A request in two: the part that names the wanted resource, and the rest (undefined if nothing is left). */
export interface Split {
  readonly part: Fields
  readonly rest: Fields | undefined
}

/** A list in a request. Each element has its own element in a list of the response. */
export interface SubjectList<RequestField extends string = string, ResponseField extends string = string> {
  readonly kind: 'topic' | 'group'
  /** The field of the request. Two if the name depends on the version; the other one is empty then. */
  readonly requestFields: readonly RequestField[]
  readonly responseField: ResponseField
  /** The response has one error code for all elements. */
  readonly failsWhole?: true
  /** From this version on, an element has a topic id and no name. */
  readonly idsFromVersion?: number
}

export interface Access<RequestField extends string = string, ResponseField extends string = string> {
  readonly list?: SubjectList<RequestField, ResponseField>
  /** Needed on each element of `list`. */
  readonly each?: Operation
  /** On the cluster, this replaces `each`. */
  readonly orCluster?: Operation
  /** Needed on the group, if the request names a single one. */
  readonly group?: Operation
  /** Needed on the transactional id, if the request has one. */
  readonly transactionalId?: Operation
  readonly cluster?: Operation
  /** The rule depends on more than these fields can say, so the handler applies it. The text gives the reason. */
  readonly byHandler?: string
  /** Needs no permission. */
  readonly isPublic?: true
}

/** The parts of a served API that say which resources its requests name. */
interface ApiAccess {
  readonly api: { readonly name: string }
  readonly access: Access
}

/**
 * Splits off the part of a request that names the wanted resource; undefined if there is none. A request for all topics
 * names none.
 */
export function splitRequest(
  served: ApiAccess,
  request: Fields,
  wanted: Wanted,
  nameOf: TopicNames,
): Split | undefined {
  const whole = { part: request, rest: undefined }
  const api = served.api.name
  const { list } = served.access
  const elements = list === undefined ? [] : elementsOf(request, list)
  if (wanted.group !== undefined && !(list?.kind === 'group' && elements.length > 0)) {
    if (singleGroupOf(api, request) !== wanted.group) return undefined
  }
  const isWanted = (element: unknown): boolean =>
    list?.kind === 'topic'
      ? wanted.topic === undefined || topicOf(element, nameOf) === wanted.topic
      : (wanted.group === undefined || groupOf(api, request, element) === wanted.group) &&
        (wanted.topic === undefined || namesTopic(element, wanted.topic, nameOf))
  if (elements.length > 0) return narrowed(request, list!, elements, isWanted)
  if (wanted.topic === undefined) return whole
  // Up to version 7 OffsetFetch is about one group.
  return api === 'OffsetFetch' && namesTopic(request, wanted.topic, nameOf) ? whole : undefined
}

function narrowed(
  request: Fields,
  list: SubjectList,
  elements: readonly unknown[],
  isWanted: (element: unknown) => boolean,
): Split | undefined {
  const field = fieldOf(request, list)
  const part = elements.filter(isWanted)
  if (part.length === 0) return undefined
  if (part.length === elements.length || list.failsWhole === true) return { part: request, rest: undefined }
  const rest = elements.filter((element) => !isWanted(element))
  return { part: { ...request, [field]: part }, rest: { ...request, [field]: rest } }
}

/** Merges the responses to the parts of a request: the first response gets the elements of the others. */
export function joinResponses({ access }: ApiAccess, responses: readonly Fields[]): Fields {
  const [first = {}] = responses
  const field = access.list?.responseField
  if (responses.length < 2 || field === undefined) return first
  return {
    ...first,
    [field]: responses.flatMap((response) => (response[field] as readonly unknown[] | undefined) ?? []),
  }
}

/** Whether an element of a list, or anything with a list of `topics`, is about a topic. */
function namesTopic(holder: unknown, topic: string, nameOf: TopicNames): boolean {
  const { topics: listed } = holder as Fields
  return Array.isArray(listed) && listed.some((each) => topicOf(each, nameOf) === topic)
}

/** The topic that an element of a list is about; undefined for a resource of another type, or an id that nobody knows. */
export function topicOf(element: unknown, nameOf: TopicNames): string | undefined {
  if (typeof element === 'string') return element
  const { topicId, resourceType, resourceName, name, topic, topicName } = element as Fields
  if (resourceType !== undefined) return resourceType === resourceTypes.topic ? (resourceName as string) : undefined
  if (topicId !== undefined && topicId !== zeroUuid) return nameOf(topicId as Uuid)
  return (name ?? topic ?? topicName) as string | undefined
}

function groupOf(api: string, request: Fields, element: unknown): string | undefined {
  if (api === 'FindCoordinator' && request.keyType !== coordinatorKeyTypes.group) return undefined
  return typeof element === 'string' ? element : ((element as Fields).groupId as string)
}

/** The group that all of the request is about. */
function singleGroupOf(api: string, request: Fields): string | undefined {
  if (api === 'FindCoordinator') {
    return request.keyType === coordinatorKeyTypes.group ? (request.key as string) : undefined
  }
  return request.groupId as string | undefined
}

export function fieldOf(request: Fields, { requestFields }: SubjectList): string {
  return (
    requestFields.find((field) => ((request[field] as readonly unknown[] | null)?.length ?? 0) > 0) ?? requestFields[0]!
  )
}

export function elementsOf(request: Fields, list: SubjectList): readonly unknown[] {
  return (request[fieldOf(request, list)] as readonly unknown[] | null) ?? []
}
