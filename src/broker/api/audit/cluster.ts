/** Audit rules for settings, security and the cluster's members. */
import { addressText } from '../../../foundation/base/index.ts'
import {
  apis,
  configOperations,
  decodeAcl,
  ownApis,
  resourceTypes,
  scramMechanisms,
} from '../../../foundation/protocol/index.ts'
import type { AskedResource } from '../configs/config-resources.ts'
import { type Attempt, type AuditRule, codesBy, defineRule, shownSetting } from './rule.ts'

export const clusterRules: readonly AuditRule[] = [
  defineRule({
    api: apis.AlterConfigs,
    message: 'settings replaced',
    attempts: ({ resources }, response) => settingsAttempts(resources, response?.responses),
  }),
  defineRule({
    api: apis.IncrementalAlterConfigs,
    message: 'settings changed',
    attempts: ({ resources }, response) => settingsAttempts(resources, response?.responses),
  }),
  defineRule({
    api: ownApis.DiscardStrayLog,
    message: 'set-aside log discarded',
    attempts: ({ path }, response) => [{ resource: `directory ${path}`, errorCode: response?.errorCode }],
  }),
  defineRule({
    api: apis.CreateAcls,
    message: 'acls created',
    attempts: ({ creations }, response) =>
      creations.map(({ resourcePatternType, ...acl }, i) =>
        aclAttempt({ ...acl, patternType: resourcePatternType }, response?.results[i]?.errorCode),
      ),
  }),
  defineRule({
    api: apis.DeleteAcls,
    message: 'acls deleted',
    attempts: ({ filters }, response) =>
      response?.filterResults.flatMap(({ matchingAcls }) =>
        matchingAcls.map((acl) => aclAttempt({ ...acl, patternType: acl.patternType! }, acl.errorCode)),
      ) ?? filters.map((filter) => ({ resource: 'cluster', value: { filter }, errorCode: undefined })),
  }),
  defineRule({
    api: apis.AlterClientQuotas,
    message: 'quotas changed',
    attempts: ({ entries }, response) =>
      entries.map(({ entity, ops }, i) => ({
        resource: entity.map(({ entityType, entityName }) => `${entityType} ${entityName ?? '<default>'}`).join(', '),
        value: Object.fromEntries(ops.map(({ key, value, remove }) => [key, remove ? null : value])),
        errorCode: response?.entries[i]?.errorCode,
      })),
  }),
  defineRule({
    api: apis.AlterUserScramCredentials,
    message: 'users changed',
    attempts({ deletions, upsertions }, response) {
      const takeCode = codesBy(response?.results, ({ user }) => user)
      const attemptOf = ({ name, mechanism }: (typeof deletions)[number], password: string): Attempt => ({
        resource: `user ${name}`,
        value: { mechanism: scramMechanisms.find(({ id }) => id === mechanism)?.name, password },
        errorCode: takeCode(name),
      })
      return [
        ...deletions.map((each) => attemptOf(each, 'deleted')),
        ...upsertions.map((each) => attemptOf(each, 'set')),
      ]
    },
  }),
  defineRule({
    api: apis.UpdateFeatures,
    message: 'feature level changed',
    attempts: ({ featureUpdates }, response) =>
      featureUpdates.map(({ feature, maxVersionLevel }) => ({
        resource: `feature ${feature}`,
        value: { level: maxVersionLevel },
        errorCode: response?.errorCode,
      })),
  }),
  defineRule({
    api: apis.AddRaftVoter,
    message: 'voter added',
    attempts: ({ voterId, voterDirectoryId, listeners: [listener] }, response) => [
      {
        resource: `node ${voterId}`,
        value: { directoryId: voterDirectoryId, endpoint: listener && addressText(listener) },
        errorCode: response?.errorCode,
      },
    ],
  }),
  defineRule({
    api: apis.RemoveRaftVoter,
    message: 'voter removed',
    attempts: ({ voterId }, response) => [{ resource: `node ${voterId}`, errorCode: response?.errorCode }],
  }),
  defineRule({
    api: apis.UnregisterBroker,
    message: 'broker unregistered',
    attempts: ({ brokerId }, response) => [{ resource: `node ${brokerId}`, errorCode: response?.errorCode }],
  }),
  defineRule({
    api: apis.UnregisterController,
    message: 'controller unregistered',
    attempts: ({ controllerId }, response) => [{ resource: `node ${controllerId}`, errorCode: response?.errorCode }],
  }),
]

/** Log levels are missing: `alterLoggers` writes their line, because a new level may hide it. */
const configKinds: ReadonlyMap<number, string> = new Map([
  [resourceTypes.topic, 'topic'],
  [resourceTypes.group, 'group'],
  [resourceTypes.broker, 'broker'],
])

/** The responses are in the order of the resources. */
function settingsAttempts(
  resources: readonly AskedResource[],
  responses: readonly { readonly errorCode: number }[] | undefined,
): Attempt[] {
  return resources.flatMap(({ resourceType, resourceName, configs }, i) => {
    const kind = configKinds.get(resourceType)
    if (kind === undefined) return []
    const value = Object.fromEntries(configs.map((each) => [each.name, shownValue(each, kind)]))
    return [{ resource: `${kind} ${resourceName || '<default>'}`, value, errorCode: responses?.[i]?.errorCode }]
  })
}

function shownValue(
  { name, value, configOperation }: AskedResource['configs'][number] & { readonly configOperation?: number },
  kind: string,
): unknown {
  if (configOperation === configOperations.delete) return null
  const text = shownSetting(kind, name, value)
  if (configOperation === configOperations.append) return { append: text }
  return configOperation === configOperations.subtract ? { subtract: text } : text
}

function aclAttempt(binding: Parameters<typeof decodeAcl>[0], errorCode: number | undefined): Attempt {
  const { resourceType, resourceName, ...value } = decodeAcl(binding)
  return { resource: `${resourceType} ${resourceName}`, value, errorCode }
}
