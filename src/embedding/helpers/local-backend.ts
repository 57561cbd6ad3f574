import type { ConsumerFetches } from './consumer-fetches.ts'
import { waitForConsumers } from './consumer-waits.ts'
import { waitForCatchUp, waitForGroup } from './group-waits.ts'
import type { Observation } from './observation.ts'
import { type ProduceSettings, produce } from './produce.ts'
import { readQueue, waitForQueue } from './queue-waits.ts'
import { readRecords, waitForRecords } from './record-waits.ts'
import type { HelperBackend } from './test-helpers.ts'
import { tier } from './tier.ts'

/** The helpers of brokers that run in this process. */
export function localBackend(
  observation: Observation,
  fetches: ConsumerFetches,
  settings: ProduceSettings,
): HelperBackend {
  return {
    produce: (topic, records, options) => produce(observation, settings, topic, records, options),
    records: (topic, options) => readRecords(observation, topic, options),
    waitForRecords: (topic, count, options) => waitForRecords(observation, topic, count, options),
    waitForGroup: (groupId, state, options = {}) => waitForGroup(observation, groupId, state, options),
    waitForConsumers: (groupId, options = {}) => waitForConsumers(observation, fetches, groupId, options),
    waitForCatchUp: (groupId, options = {}) => waitForCatchUp(observation, groupId, options),
    queue: (groupId, topic, options = {}) => readQueue(observation, groupId, topic, options),
    waitForQueue: (groupId, topic, options = {}) => waitForQueue(observation, groupId, topic, options),
    tier: (topic, options = {}) => tier(observation, topic, options),
  }
}
