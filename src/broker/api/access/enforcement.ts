/** Applies an API's `access` rule before its handler runs. A broker without an authorizer does not use this file. */

import {
  type Operation,
  type Permissions,
  type ResourceType,
  unrestricted,
} from '../../../control-plane/security/index.ts'
import type { Uuid } from '../../../foundation/base/index.ts'
import { isScheduleTransactionalId } from '../../../foundation/config/index.ts'
import { ErrorCode, resourceTypes } from '../../../foundation/protocol/index.ts'
import type { DataContext, Reply, RequestContext, ServedApi } from '../api.ts'
import { type Access, elementsOf, type Fields, fieldOf, joinResponses, type SubjectList, topicOf } from './access.ts'

const denialCodes: Readonly<Record<ResourceType, ErrorCode>> = {
  user: ErrorCode.DELEGATION_TOKEN_AUTHORIZATION_FAILED,
  topic: ErrorCode.TOPIC_AUTHORIZATION_FAILED,
  group: ErrorCode.GROUP_AUTHORIZATION_FAILED,
  cluster: ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  transactionalId: ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
}

type Handled = ReturnType<ServedApi['handle']>

/** The same API, whose handler gets only the permitted part of a request. `errorResponse` covers the rest. */
export function withEnforcement(served: ServedApi): ServedApi {
  const { access } = served
  const { list, each, orCluster } = access
  const handle = (request: Fields, context: RequestContext): Handled => {
    const { permissions, apiVersion } = context
    if (permissions === unrestricted) return served.handle(request as never, context)
    const denied = deniedWhole(access, request, context)
    if (denied !== undefined)
      return refusal(request, served.errorResponse(request as never, denialCodes[denied], apiVersion))
    if (
      list === undefined ||
      each === undefined ||
      (orCluster !== undefined && permissions.has(orCluster, 'cluster'))
    ) {
      return served.handle(request as never, context)
    }
    const denials = elementsOf(request, list).map((element) => deniedElement(list, each, element, context))
    if (denials.every((type) => type === undefined)) return served.handle(request as never, context)
    return handlePermitted(served, request, list, denials, context)
  }
  return { ...served, handle }
}

/**
 * True if `access` permits all of a request that another broker will handle. An unknown topic id is not permitted,
 * because that broker may know it already.
 */
export function isPermittedWhole(access: Access, request: Fields, context: RequestContext): boolean {
  const { list, each } = access
  if (context.permissions === unrestricted) return true
  if (deniedWhole(access, request, context) !== undefined) return false
  if (list === undefined || each === undefined) return true
  const { topics } = context.services.coordination.image
  return elementsOf(request, list).every(
    (element) =>
      topicOf(element, (topicId) => topics.byId(topicId)?.name) !== undefined &&
      deniedElement(list, each, element, context) === undefined,
  )
}

/** The type of the resource that fails the whole request, if any. The order is Kafka's. */
function deniedWhole(access: Access, request: Fields, { permissions }: RequestContext): ResourceType | undefined {
  const { cluster, transactionalId, group, list } = access
  if (cluster !== undefined && !permissions.authorize(cluster, 'cluster')) return 'cluster'
  if (transactionalId !== undefined && request.transactionalId !== null) {
    if (!permissions.authorize(transactionalId, 'transactionalId', request.transactionalId as string))
      return 'transactionalId'
    const isReserved = isScheduleTransactionalId(request.transactionalId as string)
    if (isReserved && !permissions.authorize('clusterAction', 'cluster')) return 'transactionalId'
  }
  if (group === undefined || (list?.kind === 'group' && elementsOf(request, list).length > 0)) return undefined
  return permissions.authorize(group, 'group', request.groupId as string) ? undefined : 'group'
}

function deniedElement(
  { kind, idsFromVersion = Number.POSITIVE_INFINITY }: SubjectList,
  operation: Operation,
  element: unknown,
  { apiVersion, permissions, services }: RequestContext,
): ResourceType | undefined {
  const { groupId = element, resourceType = resourceTypes[kind], resourceName, topicId } = element as Fields
  if (resourceType === resourceTypes.group) {
    return permissions.authorize(operation, 'group', (resourceName ?? groupId) as string) ? undefined : 'group'
  }
  if (resourceType !== resourceTypes.topic) return permissions.authorize(operation, 'cluster') ? undefined : 'cluster'
  // The handler refuses an unknown id. It looks into the same image, because it runs in this turn.
  const nameOf = (id: Uuid) => services.coordination.image.topics.byId(id)?.name
  const topic = apiVersion >= idsFromVersion ? nameOf(topicId as Uuid) : topicOf(element, nameOf)
  return topic === undefined || permissions.authorize(operation, 'topic', topic) ? undefined : 'topic'
}

function handlePermitted(
  served: ServedApi,
  request: Fields,
  list: SubjectList,
  denials: readonly (ResourceType | undefined)[],
  context: RequestContext,
): Handled {
  const parts = Map.groupBy(elementsOf(request, list), (_, i) => denials[i])
  const requestFor = (elements: readonly unknown[]) => ({ ...request, [fieldOf(request, list)]: elements }) as never
  const refused = [...parts].flatMap(([type, elements]) =>
    type === undefined ? [] : [served.errorResponse(requestFor(elements), denialCodes[type], context.apiVersion)],
  )
  const permitted = parts.get(undefined)
  if (permitted === undefined) return refusal(request, joinResponses(served, refused))
  return Promise.resolve(served.handle(requestFor(permitted), context)).then((reply) => {
    if (reply === 'none') return closed
    return 'close' in reply ? reply : { ...reply, body: joinResponses(served, [reply.body, ...refused]) as never }
  })
}

/** Produce with acks=0 has no response. As in Kafka, a closed connection tells the client. */
const closed = { close: 'Produce with acks=0 was rejected: not authorized' }

function refusal(request: Fields, body: Fields): Reply<never> {
  return request.acks === 0 ? closed : { body: body as never }
}

/** The time for which the client may still get records. A long poll waits no longer, and is empty if it ends later. */
export function loginLeftMs({ session }: DataContext): number {
  return session.loginLeftMs?.() ?? Number.POSITIVE_INFINITY
}

/** The longest that a fetch may wait for records, whatever it asks for. */
export function pollLimitMs(context: DataContext): number {
  return Math.min(Math.ceil(loginLeftMs(context)), context.maxPollMs ?? Number.POSITIVE_INFINITY)
}

/** The client's permissions now. Those of the context are from the request's start, and a fetch may wait for hours. */
export function currentPermissions({ services, session }: DataContext): Permissions {
  return services.authorizer?.permissionsOf(session, services.coordination.image) ?? unrestricted
}
