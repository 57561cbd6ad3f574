/**
 * The part of a failover that concerns clients. docs/internals/failover.md has the design.
 *
 *   client-failover.ts    connects the parts below to the `ClientSteering` of every thread
 *   fence-notices.ts      decides when clients are told about another broker's failure
 *   cut-off.ts            decides when this broker turns its clients away
 *   conditions.ts         names what impairs this broker, for health checks, metrics and tools
 */

import type { Coordination } from '../../../control-plane/coordination/index.ts'
import type { BrokerCondition } from '../../../foundation/base/index.ts'
import type { ParsedConfig } from '../../../foundation/config/index.ts'
import type { Platform } from '../../../foundation/platform/index.ts'
import type { Logger, Metrics } from '../../../foundation/telemetry/index.ts'
import type { ClientSteering, SteeringOrder } from '../../api/index.ts'
import type { FollowerWatch } from '../../replication/index.ts'
import type { NodeClock } from '../clock/node-clock.ts'
import { conditionsOf } from './conditions.ts'
import { CutOff } from './cut-off.ts'
import { FenceNotices } from './fence-notices.ts'

interface ClientFailoverOptions {
  readonly config: ParsedConfig
  readonly platform: Platform
  readonly logger: Logger
  readonly metrics: Metrics
  readonly coordination: Coordination
  readonly followers: FollowerWatch
  readonly nodeClock: Pick<NodeClock, 'condition'>
  /** The first thread's. Undefined with `client.steering.enable=false`. */
  readonly steering: ClientSteering | undefined
  /** Passes an order to the other data threads. */
  readonly publish: (order: SteeringOrder) => void
}

export class ClientFailover {
  readonly conditions: () => readonly BrokerCondition[]
  readonly #cutOff: CutOff
  readonly #notices: FenceNotices

  constructor({
    config,
    platform,
    logger,
    metrics,
    coordination,
    followers,
    nodeClock,
    steering,
    publish,
  }: ClientFailoverOptions) {
    const { nodeId: brokerId, values } = config
    const { clock, timers } = platform
    const image = () => coordination.image
    const noticeCount = metrics.counter('ClientNotices')
    const order = (order: SteeringOrder): void => {
      if (steering === undefined) return
      publish(order)
      steering.apply(order)
    }
    this.#notices = new FenceNotices({
      brokerId,
      listenerName: config.interBrokerListenerName,
      platform,
      image,
      onFence: () => order({ kind: 'fence' }),
      onNotice: (fencedIds, topics) => {
        noticeCount.value++
        logger.info({ fencedIds }, 'making clients refresh their metadata')
        order({ kind: 'notice', topics })
      },
    })
    this.#cutOff = new CutOff({
      brokerId,
      clock,
      timers,
      coordination,
      followers,
      heartbeatIntervalMs: values.brokerHeartbeatIntervalMs,
      sessionTimeoutMs: values.brokerSessionTimeoutMs,
      zookeeperSessionMs: config.zookeeper?.sessionTimeoutMs,
      fetchWaitMs: values.replicaFetchWaitMaxMs,
      onChange: (access) => {
        const fields = {
          steppedBackFor: coordination.brokerState.steppedBackFor,
          refusesWrites: steering !== undefined,
        }
        if (access === 'closed') logger.warn(fields, 'broker is cut off from the cluster')
        if (access === 'open') logger.info({}, 'broker is no longer cut off')
        order({ kind: 'access', access })
      },
    })
    this.conditions = () =>
      conditionsOf(this.#cutOff.isCutOff, coordination.brokerState, followers.slowIds).concat(nodeClock.condition ?? [])
    coordination.onMetadata((delta, next) => {
      if (steering !== undefined) this.#notices.applyDelta(delta, next)
      this.#cutOff.onMetadata()
    })
  }

  get isCutOff(): boolean {
    return this.#cutOff.isCutOff
  }

  stop(): void {
    this.#notices.stop()
    this.#cutOff.stop()
  }
}
