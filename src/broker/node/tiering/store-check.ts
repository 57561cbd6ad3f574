import type { Admin } from '../../../control-plane/coordination/index.ts'
import type { MetadataImage } from '../../../control-plane/metadata/index.ts'
import { isTieredTopic } from '../../../foundation/config/index.ts'
import { askUnrefused } from '../startup/directory-collisions.ts'

interface Options {
  readonly image: () => MetadataImage
  /** The reason why this broker cannot use its store, if any. */
  readonly accessError: () => Promise<string | undefined>
}

const enableKey = 'remote.storage.enable'

/** `admin`, except that it refuses to switch tiering on while the store cannot be written. The controller has no store. */
export function checkingStore(admin: Admin, { image, accessError }: Options): Admin {
  const messagesFor = async (switchesOn: readonly boolean[]) => {
    const error = switchesOn.includes(true) ? await accessError() : undefined
    return switchesOn.map((isOn) => (isOn && error !== undefined ? `${enableKey}=true: ${error}` : undefined))
  }
  return {
    ...admin,
    async createTopics(requests, options) {
      const messages = await messagesFor(
        requests.map(({ name, configs }) => isTieredTopic(configs) && image().topics.byName(name) === undefined),
      )
      return await askUnrefused(requests, messages, 'invalid-config', (rest) => admin.createTopics(rest, options))
    },
    async alterConfigs(requests, options) {
      const messages = await messagesFor(
        requests.map(({ resourceType, resourceName, changes }) => {
          const value = changes.get(enableKey)
          if (resourceType !== 'topic' || typeof value !== 'string') return false
          return (
            isTieredTopic(new Map([[enableKey, value]])) && !isTieredTopic(image().configs.of('topic', resourceName))
          )
        }),
      )
      const named = requests.map((request) => ({ name: request.resourceName, request }))
      return await askUnrefused(named, messages, 'invalid-config', (rest) =>
        admin.alterConfigs(
          rest.map(({ request }) => request),
          options,
        ),
      )
    },
  }
}
