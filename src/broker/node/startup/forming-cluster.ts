import type { Admin, CreateTopicRequest, CreateTopicResult } from '../../../control-plane/coordination/index.ts'
import { someOf } from '../../../foundation/base/index.ts'
import { fullReplicationFactor, scheduleTargetOf } from '../../../foundation/config/index.ts'
import { type Platform, pause } from '../../../foundation/platform/index.ts'
import type { Logger } from '../../../foundation/telemetry/index.ts'

const retryMs = 250

/** True if the controller refuses a topic only until all voters have joined. */
export function isTooEarly(result: CreateTopicResult): boolean {
  return !result.ok && result.isForming === true
}

/**
 * `admin` for a cluster without `default.replication.factor`, where the number of brokers decides. A creation waits for
 * voters that have not joined yet. Nobody knows how many other brokers will come, so a topic with few replicas is logged.
 */
export function awaitingBrokers(
  admin: Admin,
  { clock, timers }: Pick<Platform, 'clock' | 'timers'>,
  logger: Logger,
): Admin {
  return {
    ...admin,
    async createTopics(requests, options) {
      // The other half of the time is left for the response, which names the missing nodes.
      const endMs = clock.monotonic() + options.timeoutMs / 2
      let results = await admin.createTopics(requests, options)
      while (results.some(isTooEarly) && clock.monotonic() + retryMs < endMs) {
        await pause(timers, retryMs, { keepsAlive: true })
        const early = requests.filter((_request, i) => isTooEarly(results[i]!))
        const retried = [...(await admin.createTopics(early, options))]
        results = results.map((result) => (isTooEarly(result) ? retried.shift()! : result))
      }
      const few = results.filter(
        (result, i) => result.ok && result.replicationFactor < fullReplicationFactor && takesDefault(requests[i]!),
      )
      if (few.length > 0 && options.validateOnly !== true) {
        const remedy =
          'when more brokers have joined, run rookery topics alter --replication-factor. If none will, set default.replication.factor'
        const topics = someOf(few.map(({ name }) => name))
        logger.warn({ topics, remedy }, 'topics created with fewer than 3 replicas: too few brokers are registered')
      }
      return results
    },
  }
}

function takesDefault({ replicationFactor, assignments, configs }: CreateTopicRequest): boolean {
  return replicationFactor === -1 && (assignments?.size ?? 0) === 0 && scheduleTargetOf(configs) === undefined
}
