import { type Admin, type AlterConfigRequest, untilOutcomeKnown } from '../control-plane/coordination/index.ts'
import { isObject } from '../foundation/base/index.ts'
import {
  type BrokerValues,
  ConfigError,
  type ConfigProblem,
  type SettingValue,
  validateGroupOverrides,
} from '../foundation/config/index.ts'

/** Group settings under Kafka's keys, by group id: `{ mailers: { 'share.delivery.count.limit': 2 } }`. */
export type GroupDeclarations = Readonly<Record<string, Readonly<Record<string, SettingValue>>>>

/** Checks the option `groups` against the broker's limits. Throws `ConfigError`. */
export function groupRequests(groups: GroupDeclarations | undefined, values: BrokerValues): AlterConfigRequest[] {
  if (groups === undefined) return []
  if (!isObject(groups) || !Object.values(groups).every(isObject)) {
    const example = "{ mailers: { 'share.delivery.count.limit': 2 } }"
    throw new ConfigError([{ key: undefined, message: `groups: expected settings by group id, such as ${example}` }])
  }
  const problems: ConfigProblem[] = []
  const requests = Object.entries(groups).map(([groupId, settings]): AlterConfigRequest => {
    const changes = new Map(Object.entries(settings).map(([key, value]) => [key, String(value)]))
    const problem = validateGroupOverrides(changes, new Map(), values)
    if (problem !== undefined) problems.push({ key: undefined, message: `groups: ${groupId}: ${problem.message}` })
    return { resourceType: 'group', resourceName: groupId, changes, replaces: false }
  })
  if (problems.length > 0) throw new ConfigError(problems)
  return requests
}

/** Other settings that a group has in an old directory stay. Throws `ConfigError`, `CoordinationError`. */
export async function setDeclaredGroups(admin: Admin, requests: readonly AlterConfigRequest[]): Promise<void> {
  if (requests.length === 0) return
  const refused = (await untilOutcomeKnown(() => admin.alterConfigs(requests, { timeoutMs: 60_000 }))).find(
    (result) => !result.ok,
  )
  if (refused !== undefined) throw new ConfigError([{ key: undefined, message: `groups: ${refused.message}` }])
}
