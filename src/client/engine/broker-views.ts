/** Compares the metadata of all brokers. A broker that is cut off from the others answers without an error. */
import { addressText } from '../../foundation/base/index.ts'
import type { Timers } from '../../foundation/platform/index.ts'
import type { MetadataResponse } from '../../foundation/protocol/index.ts'
import type { Address, MetadataBroker } from './metadata-brokers.ts'

/** One broker's metadata. */
export interface BrokerView extends MetadataBroker {
  readonly metadata: MetadataResponse
  /** The broker's position in the metadata log, which ApiVersions tells as the epoch of the features. -1 if unknown. */
  readonly metadataOffset: number
}

export interface Comparison {
  readonly newest: BrokerView
  readonly views: readonly BrokerView[]
  /** The brokers that `newest` lists, and that have not answered. */
  readonly silentIds: readonly number[]
  /** `newest` lists no other broker, or more than half of its brokers have answered. */
  readonly isConfirmed: boolean
}

interface Inquiry {
  readonly timers: Pick<Timers, 'set'>
  readonly addresses: readonly Address[]
  /** The wait for silent brokers. */
  readonly silenceMs: number
  /** The wait for silent brokers while the newest view is not confirmed. */
  readonly timeoutMs: number
  /** Undefined if the broker has no usable response. */
  ask(address: Address): Promise<BrokerView | undefined>
}

/** Asks `addresses`, and every broker that a response lists. Among equal views `first` wins. */
export function compareViews(first: BrokerView, inquiry: Inquiry): Promise<Comparison> {
  const { promise, resolve, reject } = Promise.withResolvers<Comparison>()
  const views = [first]
  const asked = new Set([addressText(first.address)])
  let [pendingCount, isOverdue, isOver] = [0, false, false]
  const check = () => {
    const responded = new Set(views.map(({ address }) => addressText(address)))
    const hasAllResponses = ({ metadata: { brokers } }: BrokerView) =>
      brokers.length > 1 && brokers.every((broker) => responded.has(addressText(broker)))
    if (pendingCount > 0 && !isOverdue && !views.some(hasAllResponses)) return
    const comparison = compare(views)
    if (pendingCount === 0 || hasAllResponses(comparison.newest) || (isOverdue && comparison.isConfirmed))
      resolve(comparison)
  }
  const askAll = (addresses: readonly Address[]) => {
    for (const { host, port } of addresses) {
      if (asked.has(addressText({ host, port }))) continue
      asked.add(addressText({ host, port }))
      pendingCount++
      inquiry.ask({ host, port }).then(onResponse).catch(reject)
    }
    check()
  }
  const onResponse = (view: BrokerView | undefined) => {
    if (isOver) return
    pendingCount--
    if (view === undefined || view.metadata.clusterId !== first.metadata.clusterId) return check()
    views.push(view)
    askAll(view.metadata.brokers)
  }
  const timers = [
    inquiry.timers.set(inquiry.silenceMs, () => {
      isOverdue = true
      check()
    }),
    inquiry.timers.set(inquiry.timeoutMs, () => resolve(compare(views))),
  ]
  askAll([...first.metadata.brokers, ...inquiry.addresses])
  return promise.finally(() => {
    isOver = true
    for (const timer of timers) timer.cancel()
  })
}

export function lists({ brokers }: MetadataResponse, address: Address): boolean {
  return brokers.some(({ host, port }) => host === address.host && port === address.port)
}

/**
 * The newest leader epochs win. A cut may have changed no leader, so next come the brokers that the fewest others have
 * dropped, and then the position in the metadata log. An address that no broker advertises counts as dropped by all: it
 * may be a load balancer, and lead to any broker.
 */
function compare(views: readonly BrokerView[]): Comparison {
  const votes = new Map(views.map((view) => [view, views.filter((each) => lists(each.metadata, view.address)).length]))
  const leadOf = (view: BrokerView, other: BrokerView) =>
    epochLead(view.metadata, other.metadata) ||
    votes.get(view)! - votes.get(other)! ||
    view.metadataOffset - other.metadataOffset
  const newest = views.reduce((best, view) => (leadOf(view, best) > 0 ? view : best))
  const { brokers } = newest.metadata
  const responded = new Set(views.map(({ address }) => addressText(address)))
  const silentIds = brokers.filter((broker) => !responded.has(addressText(broker))).map(({ nodeId }) => nodeId)
  const isConfirmed = brokers.length <= 1 || brokers.length - silentIds.length > silentIds.length
  return { newest, views: [...views], silentIds, isConfirmed }
}

/** The partitions in which `left` has the newer leader epoch, less those in which `right` has it. */
function epochLead(left: MetadataResponse, right: MetadataResponse): number {
  const others = new Map(right.topics.map((topic) => [topic.name, topic]))
  let lead = 0
  for (const { name, topicId, partitions } of left.topics) {
    const other = others.get(name)
    if (other?.topicId !== topicId) continue
    const epochs = new Map(other.partitions.map(({ partitionIndex, leaderEpoch }) => [partitionIndex, leaderEpoch]))
    for (const { partitionIndex, leaderEpoch } of partitions) {
      const otherEpoch = epochs.get(partitionIndex) ?? -1
      if (leaderEpoch >= 0 && otherEpoch >= 0) lead += Math.sign(leaderEpoch - otherEpoch)
    }
  }
  return lead
}
