import { scheduleTargetOf } from '../config/index.ts'
import type { RequestContext } from './api.ts'

/**
 * The reason why the caller may not give `topic` this `schedule.target`, if any. The broker delivers without a
 * permission check, so naming a target needs Write on it. A value that the topic has already needs nothing.
 */
export function scheduleTargetDenial(
  topic: string,
  configs: readonly { readonly name: string; readonly value: string | null }[],
  { permissions, services }: RequestContext,
): string | undefined {
  const target = scheduleTargetOf(new Map(configs.map(({ name, value }) => [name, value])))
  if (target === undefined || target === scheduleTargetOf(services.coordination.image.configs.of('topic', topic))) {
    return undefined
  }
  if (permissions.authorize('write', 'topic', target)) return undefined
  return `schedule.target=${target} needs the permission Write on topic ${target}`
}
