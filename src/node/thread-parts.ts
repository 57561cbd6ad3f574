import type { MetadataDelta, MetadataImage } from '../metadata/index.ts'
import { readUrl } from '../platform/index.ts'
import { openAuthenticators } from '../security/index.ts'
import { type NodeTime, waitPlatformOf } from './node-time.ts'
import { createReplicas, type ReplicaPorts, type Replicas, type ReplicasOptions } from './replicas.ts'
import { retentionHoldsOf } from './retention-holds.ts'
import { ScheduleHost } from './schedule-host.ts'
import type { ThreadTiering } from './tiering/thread-tiering.ts'

interface ThreadOptions extends ReplicasOptions, ReplicaPorts {
  readonly time?: NodeTime | undefined
  readonly tiering: ThreadTiering | undefined
}

/** The parts that every thread with partitions has: the first one, and each data thread. */
export interface ThreadParts {
  readonly replicas: Replicas
  readonly schedules: ScheduleHost
  openAuthenticators(): ReturnType<typeof openAuthenticators>
  applyDelta(delta: MetadataDelta, image: MetadataImage): void
  stop(): void
}

/** A feature that works on partitions is wired here, so that it runs on both kinds of thread. */
export function assembleThread(options: ThreadOptions): ThreadParts {
  const { config, platform, time, logger, metrics, image, tiering } = options
  const replicas = createReplicas({ ...options, platform: waitPlatformOf(platform, time) })
  const schedules = new ScheduleHost({ ...options, replicas: replicas.manager, call: options.scheduleCall })
  const extensionMs = config.values.logRetentionShareExtensionMs
  options.logs.setRetentionHolds(retentionHoldsOf({ ...options, clock: (time?.rules ?? platform).clock, extensionMs }))
  const keyRefreshes = new AbortController()
  const logins = { platform, logger, metrics, readUrl, signal: keyRefreshes.signal, image }
  return {
    replicas,
    schedules,
    openAuthenticators: () => openAuthenticators(config.saslListeners, logins),
    applyDelta(delta, next) {
      replicas.manager.applyDelta(delta, next)
      replicas.applyConfig(next)
      schedules.applyDelta(delta, next)
      tiering?.applyDelta(delta, next, replicas.manager)
    },
    stop() {
      keyRefreshes.abort()
      schedules.stop()
      replicas.stop()
    },
  }
}
