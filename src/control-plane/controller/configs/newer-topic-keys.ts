import { type MetadataImage, metadataVersion, type SupportedFeature, scheduleVersion } from '../../metadata/index.ts'

/**
 * The topic settings that the first release did not know, each with the highest `metadata.version` of the first release that
 * does. That level is all that a node tells about its release.
 */
export const newerTopicKeys: ReadonlyMap<string, number> = new Map([
  ['errors.deadletterqueue.group.enable', 4],
  ['confluent.key.schema.validation', 4],
  ['confluent.value.schema.validation', 4],
  ['schema.registry.store', 4],
  ['mirror.source', 4],
  ['mirror.state', 4],
  ['mirror.caught.up.ms', 4],
  ['mirror.promoted.offsets', 4],
  ['mirror.copied', 5],
  ['mirror.finished.offsets', 5],
  ['mirror.paused.schedule', 5],
  ['schedule.target', 5],
  ['schedule.paused', 5],
  ['schedule.max.pending', 5],
  ['remote.copy.lag.ms', 5],
  ['remote.copy.lag.bytes', 5],
  ['max.decompressed.message.bytes', 5],
])

/** The same for later settings, whose release shows only in its highest `schedule.version`. */
export const newerScheduleKeys: ReadonlyMap<string, number> = new Map([['schedule.max.kept', scheduleVersion.jobIds]])

/**
 * The reason to refuse these topic settings, if a broker is too old for one. It would ignore the setting, and as the controller
 * it would refuse every change of the topic.
 */
export function newerKeyFault({ cluster }: MetadataImage, keys: Iterable<string>): string | undefined {
  for (const key of keys) {
    const { feature } = newerScheduleKeys.has(key) ? scheduleVersion : metadataVersion
    const level = newerScheduleKeys.get(key) ?? newerTopicKeys.get(key) ?? 0
    const isTooOld = ({ name, maxLevel }: SupportedFeature) => name === feature && maxLevel < level
    const old = level === 0 ? undefined : [...cluster.brokers()].find(({ features }) => features.some(isTooOld))
    if (old !== undefined) return `Broker ${old.brokerId} runs a release that does not know ${key}: upgrade it first`
  }
  return undefined
}
