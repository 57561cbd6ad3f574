import { apis } from '../../../foundation/protocol/index.ts'
import { defineApi } from '../api.ts'
import { allRefused, alterResources } from '../configs/config-resources.ts'

/**
 * AlterConfigs, 0 to 2.
 *
 *   2  flexible
 *
 * Any broker accepts it for topics, groups and '', the default of all brokers. A broker's own settings must be sent to that
 * broker. Settings missing from the request are removed, so clients read all, change some and write all back. Kafka 4.4
 * never answers a request that names a resource twice; here both entries are refused. Unknown broker keys are refused,
 * whereas Kafka stores them. A topic keeps the keys that hold Rookery's own state, and a setting stays if its removal would
 * delete records.
 */
export const alterConfigs = defineApi({
  api: apis.AlterConfigs,
  versions: { min: 0, max: 2 },
  access: { list: { kind: 'topic', requestFields: ['resources'], responseField: 'responses' }, each: 'alterConfigs' },
  async handle({ resources, validateOnly }, context) {
    const responses = await alterResources(
      resources,
      ({ configs }) => {
        const changes = new Map<string, string>()
        for (const { name, value } of configs) {
          if (value === null) return { ok: false, message: `The value of ${name} must not be null` }
          changes.set(name, value)
        }
        return { ok: true, changes, replaces: true }
      },
      validateOnly,
      context,
    )
    return { body: { responses } }
  },
  errorResponse: ({ resources }, errorCode) => ({ responses: allRefused(resources, errorCode) }),
})
