import type { MetadataDelta, MetadataImage } from '../../../control-plane/metadata/index.ts'
import { openAuthenticators, ScramSessions } from '../../../control-plane/security/index.ts'
import { LoopScheduler, type WorkKind } from '../../../foundation/network/index.ts'
import { type Platform, readUrl } from '../../../foundation/platform/index.ts'
import {
  type ApiServices,
  ClientSteering,
  type DataServices,
  Dispatcher,
  type Forwarding,
  type Interceptor,
  nodeApis,
} from '../../api/index.ts'
import { KeepReasons } from '../../retention/index.ts'
import { type NodeTime, waitPlatformOf } from '../clock/node-time.ts'
import { LookupWatch } from '../inter-broker/lookup-watch.ts'
import { Listeners, type ListenersOptions } from '../listeners/listeners.ts'
import { MetadataAccount } from '../load/metadata-account.ts'
import { createReplicas, type ReplicaPorts, type Replicas, type ReplicasOptions } from '../replicas/replicas.ts'
import { ScheduleHost } from '../services/schedule-host.ts'
import type { ThreadTiering } from '../tiering/thread-tiering.ts'

const catchUpKind: WorkKind = { name: 'Replicate' }

interface ThreadOptions extends ReplicasOptions, ReplicaPorts {
  readonly time?: NodeTime | undefined
  readonly tiering: ThreadTiering | undefined
  readonly interceptor?: Interceptor | undefined
  readonly threadCount: number
}

/** The first thread answers every API. A data thread forwards the requests that need more than its replicas. */
type ThreadServices =
  { readonly services: ApiServices } | { readonly services: DataServices; readonly forwarding: Forwarding }

/** The parts that every thread with partitions has: the first one, and each data thread. */
export interface ThreadParts {
  readonly replicas: Replicas
  readonly scheduler: LoopScheduler
  readonly schedules: ScheduleHost
  readonly keepReasons: KeepReasons
  readonly lookups: LookupWatch
  /** Undefined with `client.steering.enable=false`. */
  readonly steering: ClientSteering | undefined
  /** The platform for long polls and other waits of clients. */
  readonly waitPlatform: Platform
  /** Creates the thread's dispatcher, and paused listeners that pass their requests to it. */
  serve(
    services: ThreadServices,
    options: Pick<ListenersOptions, 'maxConnections' | 'guard' | 'threads'>,
  ): { readonly dispatcher: Dispatcher; readonly listeners: Listeners }
  openAuthenticators(): ReturnType<typeof openAuthenticators>
  applyDelta(delta: MetadataDelta, image: MetadataImage): void
  stop(): void
}

/** A feature that works on partitions is wired here, so that it runs on both kinds of thread. */
export function assembleThread(options: ThreadOptions): ThreadParts {
  const { config, platform, time, logger, metrics, image, tiering } = options
  const waitPlatform = waitPlatformOf(platform, time)
  const scheduler = new LoopScheduler(platform)
  const catchUp = scheduler.open('', { isConnection: false })
  catchUp.identify('(replication)', 'catch-up')
  const replicas = createReplicas({ ...options, platform: waitPlatform, catchUpTurn: () => catchUp.turn(catchUpKind) })
  const steering = config.values.clientSteeringEnable
    ? new ClientSteering({ brokerId: config.nodeId, clock: platform.clock, image })
    : undefined
  const schedules = new ScheduleHost({ ...options, replicas: replicas.manager, call: options.scheduleCall })
  const keepReasons = new KeepReasons({
    ...options,
    clock: (time?.rules ?? platform).clock,
    clockHoldOf: time?.holdOf,
    replicaOf: ({ topic, partition }) => replicas.manager.hosted(topic, partition),
    onNearlyFull: () => replicas.freeSpace(),
  })
  options.logs.setRetentionKeeper(keepReasons)
  const account = new MetadataAccount(options.heap, config.nodeId, options.threadCount)
  const lookups = new LookupWatch({ platform, config, image })
  const keyRefreshes = new AbortController()
  const sessions = new ScramSessions(image)
  const logins = {
    platform,
    logger,
    metrics,
    readUrl,
    signal: keyRefreshes.signal,
    image,
    sessions,
  }
  return {
    replicas,
    scheduler,
    schedules,
    keepReasons,
    lookups,
    steering,
    waitPlatform,
    serve(own, listening) {
      const { interceptor, certificates } = options
      const dispatcher =
        'forwarding' in own
          ? new Dispatcher({ ...own.services, steering }, nodeApis, interceptor, own.forwarding)
          : new Dispatcher({ ...own.services, steering }, nodeApis, interceptor)
      const common = { config, platform, logger, metrics, certificates, scheduler }
      return { dispatcher, listeners: new Listeners({ ...common, ...listening, handler: dispatcher }) }
    },
    openAuthenticators: () => openAuthenticators(config.saslListeners, logins),
    applyDelta(delta, next) {
      sessions.apply(delta, next)
      account.applyDelta(delta, next)
      replicas.manager.applyDelta(delta, next)
      replicas.applyConfig(next)
      schedules.applyDelta(delta, next)
      tiering?.applyDelta(delta, next, replicas.manager)
    },
    stop() {
      keyRefreshes.abort()
      lookups.stop()
      schedules.stop()
      replicas.stop()
    },
  }
}
