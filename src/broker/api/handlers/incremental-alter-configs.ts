import type { ConfigChange } from '../../../control-plane/coordination/index.ts'
import { apis, configOperations } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { allRefused, alterResources } from '../configs/config-resources.ts'
import { markQueues } from '../configs/queue-marks.ts'

/**
 * IncrementalAlterConfigs, 0 to 1.
 *
 *   1  flexible
 *
 * Changes single keys: 0 sets, 1 deletes, 2 appends to a list, 3 subtracts from it. A list that isn't set begins as the
 * built-in default. To delete what isn't set is no error. Another operation is an invalid request, where Kafka answers an
 * unknown error. Resources as in AlterConfigs.
 */
export const incrementalAlterConfigs = defineApi({
  api: apis.IncrementalAlterConfigs,
  versions: { min: 0, max: 1 },
  access: { list: { kind: 'topic', requestFields: ['resources'], responseField: 'responses' }, each: 'alterConfigs' },
  async handle({ resources, validateOnly, queueTopics, limitedGroup }, context) {
    if (!validateOnly) markQueues(queueTopics, limitedGroup, context)
    const responses = await alterResources(
      resources,
      ({ configs }) => {
        const changes = new Map<string, ConfigChange>()
        for (const { name, configOperation, value } of configs) {
          const change = changeOf(configOperation, value)
          if (typeof change === 'object' && change !== null && 'problem' in change) {
            return { ok: false, message: `${change.problem}: ${name}` }
          }
          changes.set(name, change)
        }
        return { ok: true, changes, replaces: false }
      },
      validateOnly,
      context,
    )
    return { body: { responses } }
  },
  errorResponse: ({ resources }, errorCode) => ({ responses: allRefused(resources, errorCode) }),
})

function changeOf(operation: number, value: string | null): ConfigChange | { readonly problem: string } {
  if (operation === configOperations.delete) return null
  if (value === null) return { problem: 'The value must not be null' }
  if (operation === configOperations.set) return value
  if (operation === configOperations.append) return { append: value }
  if (operation === configOperations.subtract) return { subtract: value }
  return { problem: `Unknown config operation ${operation}` }
}
