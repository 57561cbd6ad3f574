/**
 * A request that replaces all settings removes those that it omits, and kafkajs has no other way to change one. An omission must
 * not delete records, so the compaction, a retention above the inherited one and `LogAppendTime` stay until a request names them.
 */
import {
  agreedAmong,
  builtInRetention,
  type MetadataImage,
  removesMore,
  retentionResource,
  votesOf,
} from '../../metadata/index.ts'
import type { ControllerSettings } from '../decision.ts'
import type { AlterConfigRequest } from '../requests.ts'

type Resource = Pick<AlterConfigRequest, 'resourceType' | 'resourceName'>

/** The keys that keep records from compaction, with their built-in defaults. */
const compactionDelays = new Map([
  ['min.compaction.lag.ms', 0],
  ['delete.retention.ms', 86_400_000],
])

/** The keys that can replace a client's timestamps. Without `LogAppendTime`, retention deletes records with old ones on arrival. */
const timestampTypeKeys = { topic: 'message.timestamp.type', broker: 'log.message.timestamp.type' }

/** Every key that `keptRetentionOf` may return. A replacement that names them all leaves nothing behind. */
export const keptRetentionKeys: Readonly<Record<'topic' | 'broker', readonly string[]>> = {
  topic: [...builtInRetention.keys(), ...compactionDelays.keys(), timestampTypeKeys.topic],
  broker: [
    ...[...builtInRetention.keys()].map((key) => `log.${key}`),
    ...[...compactionDelays.keys()].map((key) => `log.cleaner.${key}`),
    timestampTypeKeys.broker,
  ],
}

/** The settings of a topic or of brokers whose removal would delete records. */
export function keptRetentionOf(image: MetadataImage, resource: Resource, settings: ControllerSettings) {
  const { resourceType, resourceName } = resource
  const own = image.configs.of(resourceType, resourceName)
  const policies = own.has('cleanup.policy')
    ? [own.get('cleanup.policy')!]
    : inheritedValues(image, resource, 'cleanup.policy', settings)
  const mayCompact = resourceType === 'broker' || policies.some((policy) => policy.includes('compact'))
  const ofCompaction = [...own].filter(
    ([key, value]) => mayCompact && Number(value) > (compactionDelays.get(key.replace('log.cleaner.', '')) ?? Infinity),
  )
  const ofTimestamps = [...own].filter(
    ([key, value]) => Object.values(timestampTypeKeys).includes(key) && value === 'LogAppendTime',
  )
  const ofRetention = [...builtInRetention.keys()].flatMap((key) => {
    const name = resourceType === 'broker' ? `log.${key}` : key
    const value = own.get(name)
    if (value === undefined) return []
    const isKept =
      value.includes('compact') ||
      inheritedValues(image, resource, key, settings).some((inherited) => removesMore(key, inherited, value))
    return isKept ? [[name, value] as const] : []
  })
  return [...ofRetention, ...ofCompaction, ...ofTimestamps]
}

/** The values of a topic key that the brokers would use if the resource had none. */
function inheritedValues(image: MetadataImage, resource: Resource, key: string, settings: ControllerSettings) {
  const brokerIds = [...image.cluster.brokers()].map(({ brokerId }) => brokerId)
  const dynamicOf = (name: string) => image.configs.of('broker', name).get(`log.${key}`)
  // The file of a controller says nothing about the brokers of a cluster.
  const votes = votesOf(image.configs.of('broker', retentionResource.resourceName), key, brokerIds)
  const inFiles =
    settings.loneTopicDefaults?.get(key) ??
    (votes.length === 0 ? builtInRetention.get(key)! : agreedAmong(brokerIds.length, key, votes))
  const ofCluster = dynamicOf('') ?? inFiles
  if (resource.resourceType === 'broker') return [resource.resourceName === '' ? inFiles : ofCluster]
  return brokerIds.length === 0 ? [ofCluster] : brokerIds.map((id) => dynamicOf(`${id}`) ?? ofCluster)
}
