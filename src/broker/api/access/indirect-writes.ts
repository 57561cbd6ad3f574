/**
 * The broker writes scheduled records and dead letters with its own permissions, to a topic that a setting names.
 * So naming the topic needs Write on it, and a DENY on it stops the client's new records.
 */

import { type Permissions, unrestricted } from '../../../control-plane/security/index.ts'
import { scheduleTargetOf } from '../../../foundation/config/index.ts'
import type { DataContext, RequestContext } from '../api.ts'

const targetKeys = { topic: 'schedule.target', group: 'errors.deadletterqueue.topic.name' } as const

/** The reason why the caller may not give these settings to a topic or group, if any. An unchanged value needs nothing. */
export function targetDenial(
  kind: keyof typeof targetKeys,
  resourceName: string,
  configs: readonly { readonly name: string; readonly value: string | null }[],
  { permissions, services }: RequestContext,
): string | undefined {
  const key = targetKeys[kind]
  const target = configs.findLast(({ name }) => name === key)?.value?.trim()
  if (!target || target === services.coordination.image.configs.of(kind, resourceName).get(key)?.trim())
    return undefined
  if (permissions.authorize('write', 'topic', target)) return undefined
  return `${key}=${target} needs the permission Write on topic ${target}`
}

/** True if `topic` is a schedule topic, and a DENY keeps the client from writing to its target. */
export function schedulesPastDeny(topic: string, { permissions, services }: DataContext): boolean {
  if (permissions === unrestricted) return false
  const target = scheduleTargetOf(services.coordination.image.configs.of('topic', topic))
  return target !== undefined && permissions.isDeniedWrite(target)
}

/** True if the client could write a job to `topic`, fail it, and so have it copied to a topic that a DENY closes to it. */
export function deadLettersPastDeny(
  groupId: string,
  topic: string,
  permissions: Permissions,
  { services }: RequestContext,
): boolean {
  if (permissions === unrestricted) return false
  const { deadLetterTopic, deadLetterCopyRecord } = services.groupSettings(groupId)
  if (deadLetterTopic === undefined || !deadLetterCopyRecord) return false
  return permissions.has('write', 'topic', topic) && permissions.isDeniedWrite(deadLetterTopic)
}
