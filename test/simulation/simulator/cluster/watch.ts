import type { NodeParts } from '../../../../src/broker/node/index.ts'
import type { Partition } from '../../../../src/broker/replication/index.ts'
import {
  type MetadataImage,
  type PartitionImage,
  snapshotRecords,
  type TopicImage,
} from '../../../../src/control-plane/metadata/index.ts'
import type { BrokerId, TopicPartition } from '../../../../src/foundation/base/index.ts'
import { BatchView, openRecordBytes, readMarker, readRecords } from '../../../../src/foundation/protocol/index.ts'
import type { PartitionLog } from '../../../../src/storage/log/index.ts'
import { getOrMake, PropertyViolation } from '../checkers/checker.ts'
import type { LogStarts } from './log-starts.ts'
import { checkLists } from './push-checks.ts'
import { checkSettings, compareProducers } from './replica-state.ts'
import type { ClusterScenario } from './scenario.ts'
import { nodeIdOf, nodeName, nodeNames } from './world.ts'

const readBytes = 1 << 20

type ThreadParts = Pick<NodeParts, 'replicas' | 'logs'>

interface Watched {
  readonly node: string
  readonly nodeId: BrokerId
  readonly parts: NodeParts
  /** The first thread included. */
  readonly threads: ThreadParts[]
  image: MetadataImage | undefined
}

/** What is known of one partition, over all nodes and times. */
interface Known {
  /** Who led in each leader epoch. */
  readonly leaders: Map<number, string>
  /** The highest high watermark that any leader had. */
  committed: number
}

/**
 * Looks into all nodes after each event, as nobody in the cluster can:
 *
 * - one leader in a Raft term and in a partition's leader epoch;
 * - images of one index are equal;
 * - a new leader has all that is committed, and so has everybody in the ISR or eligible to lead, whatever leader may be left over;
 * - the ISR that the controller knows is within the largest that the leader counts with.
 */
export class ClusterWatch {
  readonly starts: LogStarts
  readonly #watched = new Map<string, Watched>()
  readonly #leaderOfTerm = new Map<number, number>()
  readonly #images = new Map<number, string>()
  readonly #known = new Map<string, Known>()
  readonly #scenario: ClusterScenario
  /** Below these offsets records were deleted, and said to be. */
  readonly #deleted = new Map<string, number>()
  /** Nodes that began with an empty disk, with the broker epoch of the run before. */
  readonly #wiped = new Map<string, number | undefined>()
  /** The node whose disk may have damage that nobody has found. */
  #damaged: string | undefined
  #newest: MetadataImage | undefined
  #events = 0

  constructor(scenario: ClusterScenario, starts: LogStarts) {
    this.starts = starts
    this.#scenario = scenario
  }

  /** The newest image that any node has published. */
  get newest(): MetadataImage | undefined {
    return this.#newest
  }

  /** Every voter was restored from a copy, so the newest entries will be written anew. */
  onHistoryLost(): void {
    this.#images.clear()
    this.#leaderOfTerm.clear()
    this.#known.clear()
    this.#newest = undefined
  }

  /** A node's parts are made, before it starts. */
  onAssembled(node: string, parts: NodeParts): void {
    this.#watched.set(node, { node, nodeId: nodeIdOf(node) as BrokerId, parts, threads: [parts], image: undefined })
  }

  /** Call after `onAssembled`, for each further data thread. */
  onThreadAssembled(node: string, parts: ThreadParts): void {
    this.#watched.get(node)!.threads.push(parts)
  }

  /** One for each data thread. */
  logManagersAt(node: string) {
    return this.#watched.get(node)?.threads.map(({ logs }) => logs) ?? []
  }

  logAt(node: string, topic: string, partition: number): PartitionLog | undefined {
    let found: PartitionLog | undefined
    for (const { logs } of this.#watched.get(node)?.threads ?? []) {
      const log = logs.get(topic, partition)
      if (log && found) fail('a partition has one thread', `Two threads of ${node} have ${topic}-${partition}`)
      found ??= log
    }
    return found
  }

  #ledAt(node: string, topic: string, { partition, leaderEpoch }: PartitionImage): Partition | undefined {
    for (const { replicas } of this.#watched.get(node)?.threads ?? []) {
      const led = replicas.led(topic, partition, leaderEpoch)
      if (led !== undefined) return led
    }
    return undefined
  }

  /** The leading replica, by the newest metadata. Undefined until its node has taken the role. */
  leaderOf({ topic, partition }: TopicPartition): Partition | undefined {
    const image = this.#newest?.topics.byName(topic)?.partitions[partition]
    return image && this.#ledAt(nodeName(image.leader), topic, image)
  }

  /** The highest high watermark that any leader has had. */
  committedOffsetOf({ topic, partition }: TopicPartition): number {
    return this.#known.get(`${this.#newest?.topics.byName(topic)?.topicId}/${partition}`)?.committed ?? 0
  }

  /** Its process ended. */
  onEnded(node: string): void {
    this.#watched.delete(node)
  }

  /** Its disk is empty, and until it is registered again nobody but its machine knows. */
  onWiped(node: string): void {
    this.#wiped.set(node, this.#brokerEpochOf(node))
  }

  /** Every replica of the partition has lost its records, while none of them serves. */
  onGivenUp({ topic, partition }: TopicPartition): void {
    this.#knownOf(`${this.#newest?.topics.byName(topic)?.topicId}/${partition}`).committed = 0
  }

  onDamaged(node: string): void {
    this.#damaged = node
  }

  get hasDamage(): boolean {
    return this.#damaged !== undefined
  }

  /**
   * The partitions without a leader in which one damaged disk can cause a wait for an operator. After a crash, a replica
   * is in doubt if its last batch follows a gap. So all replicas of a mirrored or compacted topic can be in doubt at once.
   */
  leaderlessWithGaps(): TopicPartition[] {
    const image = this.#newest
    if (image === undefined || !this.hasDamage) return []
    return topicPartitionsOf(image).flatMap(({ topic, partition: { partition, leader, leaderRecoveryState } }) => {
      if (leader >= 0 || leaderRecoveryState !== 'recovering') return []
      const configs = image.configs.of('topic', topic.name)
      const mayHaveGaps = configs.has('mirror.source') || configs.get('cleanup.policy')?.includes('compact')
      return mayHaveGaps ? [{ topic: topic.name, partition }] : []
    })
  }

  isDamaged(brokerId: number): boolean {
    return this.#damaged === nodeName(brokerId)
  }

  /** The running replicas that may lead a partition of the topic. `isCurrent`: the node has the newest metadata. */
  candidatesOf(name: string) {
    const topic = this.#newest?.topics.byName(name)
    return (topic?.partitions ?? []).flatMap((partition) =>
      [...this.#watched.values()].flatMap((watched) => {
        const { node, nodeId, parts } = watched
        const log = this.#candidateLog(watched, topic!, partition)
        const isCurrent = parts.coordination.image.index === this.#newest!.index
        return log === undefined ? [] : [{ node, log, isLeader: partition.leader === nodeId, isCurrent }]
      }),
    )
  }

  #candidateLog({ node, nodeId, parts }: Watched, topic: TopicImage, image: PartitionImage) {
    const { partition, isr, elr, leader, leaderRecoveryState } = image
    // Such an ISR only holds the place of the longest log.
    if (leader < 0 && leaderRecoveryState === 'recovering') return undefined
    if (!isr.includes(nodeId) && !elr.includes(nodeId)) return undefined
    const log = this.logAt(node, topic.name, partition)
    if (log?.topicId !== topic.topicId || !log.isOnline) return undefined
    // A run that lost records is not in the ISR. That the run before it was, the controller knows at its registration.
    const lacks = this.#scenario.isVolatile || this.#wiped.has(node) || this.#damaged === node
    return lacks && this.#brokerEpochOf(node) !== parts.coordination.brokerEpoch ? undefined : log
  }

  /** Whether the cluster knows that the disk is another one. */
  knowsOfWipe(node: string): boolean {
    const before = this.#wiped.get(node)
    return before === undefined || before !== this.#brokerEpochOf(node)
  }

  #brokerEpochOf(node: string): number | undefined {
    return this.#newest?.cluster.broker(nodeIdOf(node) as BrokerId)?.brokerEpoch
  }

  /** Records were deleted, which was acknowledged. */
  onDeleted(topicId: string, partition: number, lowWatermark: number): void {
    const key = `${topicId}/${partition}`
    this.#deleted.set(key, Math.max(this.#deleted.get(key) ?? 0, lowWatermark))
  }

  /** Whether the cluster loses nothing with the disk of a node: whatever it has is at another one, in sync. */
  isSpare(node: string): boolean {
    if (this.#newest === undefined || this.#watched.size < nodeNames.length) return false
    const nodeId = nodeIdOf(node) as BrokerId
    for (const { partition } of topicPartitionsOf(this.#newest)) {
      const { isr, replicas } = partition
      if (replicas.includes(nodeId) && isr.every((member) => member === nodeId)) return false
    }
    return true
  }

  /** `only`: the one node in which something may have changed; undefined when that can't be said. Throws `PropertyViolation`. */
  afterEvent(only: string | undefined): void {
    // All replicas are looked at now and then, and with each new image.
    let isLook = ++this.#events % (this.#scenario.isShort ? 64 : 16) === 0
    for (const watched of this.#watched.values()) {
      if (only !== undefined && watched.node !== only && !isLook) continue
      const { image } = watched.parts.coordination
      if (image !== watched.image) {
        watched.image = image
        this.#onImage(watched, image)
        isLook = true
      }
      this.#lookAtTerm(watched)
      if (isLook) this.#lookAtLeaderships(watched, image)
    }
    if (isLook) this.#lookAtReplicas()
  }

  /** Every node has the same metadata, is unfenced, and every ISR is full. */
  get isWhole(): boolean {
    return this.whyNotWhole() === undefined
  }

  whyNotWhole(): string | undefined {
    const all = [...this.#watched.values()]
    if (all.length < nodeNames.length) return `${nodeNames.length - all.length} brokers are down`
    const indexes = all.map(({ parts }) => parts.coordination.image.index)
    if (new Set(indexes).size > 1) {
      const quorums = all.map(({ node, parts }) => `${node} ${JSON.stringify(parts.coordination.state)}`)
      return `the nodes have come to entries ${indexes}: ${quorums.join(', ')}`
    }
    const { image } = all[0]!.parts.coordination
    const brokers = [...image.cluster.brokers()]
    const active = brokers.filter(({ fenced, inControlledShutdown }) => !fenced && !inControlledShutdown)
    if (active.length < nodeNames.length) return `${active.length} brokers are active`
    for (const { topic, partition, key } of topicPartitionsOf(image)) {
      const { leader, isr, replicas, addingReplicas, removingReplicas } = partition
      const isMoving = addingReplicas.length > 0 || removingReplicas.length > 0
      if (leader < 0 || isr.length < replicas.length || isMoving) {
        return `${topic.name}-${partition.partition}: leader ${leader}, ISR ${isr} of ${replicas}, ELR ${partition.elr}, epochs ${partition.leaderEpoch} and ${partition.partitionEpoch}, adding ${addingReplicas}, removing ${removingReplicas}`
      }
      if (this.#committedBehind(topic, partition, key))
        return `${topic.name}-${partition.partition}: not all is committed`
      const misplaced = this.#misplaced(topic, partition)
      if (misplaced !== undefined) return misplaced
    }
    return undefined
  }

  /** Logs begin where the leader's does, or, by their own retention, later; who is no replica any more has none. */
  #misplaced(topic: TopicImage, { partition, leader, replicas }: PartitionImage): string | undefined {
    const name = `${topic.name}-${partition}`
    const start = this.logAt(nodeName(leader), topic.name, partition)?.logStartOffset ?? 0
    for (const { node, nodeId } of this.#watched.values()) {
      const log = this.logAt(node, topic.name, partition)
      const isReplica = replicas.includes(nodeId as BrokerId)
      if (isReplica !== (log !== undefined)) return `${name} is ${isReplica ? 'not' : 'still'} at ${node}`
      if (log === undefined) continue
      if (log.topicId !== topic.topicId) return `${node} has ${name} of the topic ${log.topicId}`
      if (log.logStartOffset < start) return `${name} begins at ${start}, and at ${node} at ${log.logStartOffset}`
    }
    return undefined
  }

  /**
   * All replicas of all partitions are equal in what is committed, from where the last of them begins; of compacted ones, which
   * each replica compacts by itself, in the last record of each key. So are their producers and settings. For a cluster that is whole.
   */
  async compareLogs(): Promise<void> {
    for (const { topic, partition: image, key } of this.#newest === undefined ? [] : topicPartitionsOf(this.#newest)) {
      const name = `${topic.name}-${image.partition}`
      const { committed } = this.#knownOf(key)
      const sound = image.replicas.map(nodeName).filter((node) => node !== this.#damaged)
      const replicas = sound.map((node) => {
        const log = this.logAt(node, topic.name, image.partition)
        if (log === undefined) fail('replicas are equal', `${node} has no log of ${name}`)
        return { node, log }
      })
      const overrides = this.#newest!.configs.of('topic', topic.name)
      for (const replica of replicas) checkSettings(replica, overrides)
      for (const other of replicas.slice(1))
        compareProducers(replicas[0]!, other, this.#scenario.forgetsProducers === true)
      const isCompacted = overrides.get('cleanup.policy') === 'compact'
      const start = Math.max(...replicas.map(({ log }) => log.localStartOffset))
      let first: { readonly node: string; readonly content: Buffer } | undefined
      for (const { node, log } of replicas) {
        const whole = await contentOf(log, start, committed)
        if (log.localStartOffset > start) break // retention was faster
        const content = isCompacted ? lastOfEachKey(whole) : whole
        first ??= { node, content }
        if (content.equals(first.content)) continue
        const at = content.findIndex((byte, i) => byte !== first?.content[i])
        fail('replicas are equal', `${name} differs between ${first.node} and ${node} at byte ${at}`)
      }
    }
  }

  #committedBehind(topic: TopicImage, { partition, replicas }: PartitionImage, key: string): boolean {
    const known = this.#known.get(key)?.committed ?? 0
    for (const nodeId of replicas) {
      const log = this.logAt(nodeName(nodeId), topic.name, partition)
      if (log === undefined || log.storedOffset < known || log.logEndOffset > known) return true
    }
    return false
  }

  #onImage(watched: Watched, image: MetadataImage): void {
    if (image.index === 0) return
    const text = JSON.stringify([...snapshotRecords(image)])
    const known = getOrMake(this.#images, image.index, () => text)
    if (known !== text) {
      fail('images are equal', `${watched.node} at entry ${image.index} has ${text}, another node ${known}`)
    }
    if (this.#newest === undefined || image.index > this.#newest.index) this.#newest = image
  }

  #lookAtTerm({ node, parts }: Watched): void {
    const { controllerId, controllerEpoch: term } = parts.coordination.state
    if (controllerId === null) return
    const leader = getOrMake(this.#leaderOfTerm, term, () => controllerId as number)
    if (leader !== controllerId) {
      fail('a term has one leader', `In term ${term} ${leader} leads, and for ${node} ${controllerId}`)
    }
  }

  #lookAtLeaderships({ node, nodeId }: Watched, image: MetadataImage): void {
    for (const { topic, partition, key } of topicPartitionsOf(image)) {
      if (partition.leader !== nodeId) continue
      const led = this.#ledAt(node, topic.name, partition)
      if (led?.log.topicId !== topic.topicId) continue
      checkLists(node, led)
      const known = this.#knownOf(key)
      const leader = known.leaders.get(partition.leaderEpoch)
      if (leader === undefined) {
        known.leaders.set(partition.leaderEpoch, node)
        // Each epoch begins after all that earlier ones committed. A later epoch may have been seen before it.
        const isNewest = Math.max(...known.leaders.keys()) === partition.leaderEpoch
        if (isNewest && led.log.logEndOffset < known.committed) {
          fail(
            'leaders have all that is committed',
            `${node} leads ${nameOf(topic, partition)} in epoch ${partition.leaderEpoch} with ${led.log.logEndOffset} records, and ${known.committed} are committed`,
          )
        }
      } else if (leader !== node) {
        fail(
          'a leader epoch has one leader',
          `${leader} and ${node} led ${nameOf(topic, partition)} in epoch ${partition.leaderEpoch}`,
        )
      }
      if (!this.#scenario.isScripted) known.committed = Math.max(known.committed, led.highWatermark)
      const newest = this.#newest?.topics.byId(topic.topicId)?.partitions[partition.partition]
      if (newest === undefined || newest.leaderEpoch !== partition.leaderEpoch) continue
      const deleted = this.#deleted.get(key) ?? 0
      if (led.log.logStartOffset < deleted) {
        const message = `${nameOf(topic, partition)} was deleted up to offset ${deleted}, and begins at ${led.log.logStartOffset} at its leader, ${node}`
        fail('deleted records stay away', message)
      }
      const maximalIsr = led.leadership?.inSync.maximal ?? []
      if (!newest.isr.every((member) => maximalIsr.includes(member))) {
        const message = `${nameOf(topic, partition)}: ISR ${newest.isr}, and ${node} counts with ${maximalIsr}`
        fail('the leader counts the whole ISR', message)
      }
    }
  }

  /** Whoever may come to lead has all that is committed. */
  #lookAtReplicas(): void {
    if (this.#newest === undefined) return
    for (const { topic, partition, key } of topicPartitionsOf(this.#newest)) {
      const { committed } = this.#knownOf(key)
      if (committed === 0) continue // which every log has
      for (const watched of this.#watched.values()) {
        const { node } = watched
        const log = this.#candidateLog(watched, topic, partition)
        if (log === undefined) continue
        this.starts.check(node, log)
        const end = log.storedOffset
        if (end >= committed) continue
        fail(
          'candidates have all that is committed',
          `${node} has ${end} records of ${topic.name}-${partition.partition} (ISR ${partition.isr}, ELR ${partition.elr}, leader ${partition.leader} in epoch ${partition.leaderEpoch}), and ${committed} are committed`,
        )
      }
    }
  }

  #knownOf(key: string): Known {
    return getOrMake(this.#known, key, () => ({ leaders: new Map(), committed: 0 }))
  }
}

/** A partition; `key` is the one of the watch's maps. */
interface Place {
  readonly topic: TopicImage
  readonly partition: PartitionImage
  readonly key: string
}

/** Of images, which never change. */
const places = new WeakMap<MetadataImage, readonly Place[]>()

function topicPartitionsOf(image: MetadataImage): readonly Place[] {
  const known = places.get(image)
  if (known !== undefined) return known
  const made: Place[] = []
  for (const topic of image.topics.all()) {
    for (const partition of topic.partitions) {
      made.push({ topic, partition, key: `${topic.topicId}/${partition.partition}` })
    }
  }
  places.set(image, made)
  return made
}

function nameOf(topic: TopicImage, { partition }: PartitionImage): string {
  return `${topic.name}-${partition}`
}

/** The batches with all records from `start` up to `end`, exclusive. */
async function contentOf(log: PartitionLog, start: number, end: number): Promise<Buffer> {
  const chunks: Buffer[] = []
  for (let offset = start; offset < end;) {
    const read = await log.read({ fetchOffset: offset, endOffset: end, maxBytes: readBytes, minOneBatch: true })
    if (log.localStartOffset > start && 'outOfRange' in read) break
    if ('outOfRange' in read) fail('replicas are equal', `offset ${offset} cannot be read`)
    const bytes = Buffer.concat(read.chunks)
    read.release()
    if (bytes.length === 0) break
    chunks.push(bytes)
    offset = endOffsetOf(bytes)
  }
  return Buffer.concat(chunks)
}

/** After the last batch. */
function endOffsetOf(bytes: Buffer): number {
  let end = 0
  for (let at = 0; at < bytes.length; at += 12 + bytes.readInt32BE(at + 8)) {
    end = Number(bytes.readBigInt64BE(at)) + bytes.readInt32BE(at + 23) + 1
  }
  return end
}

/** Keys with their last offset and value, as text; those that were deleted are left out, with or without their tombstone. */
function lastOfEachKey(bytes: Buffer): Buffer {
  const last = new Map<string, string>()
  for (const { offset, key, value } of committedRecords(bytes)) {
    const name = key?.toString('hex') ?? ''
    if (value === null) last.delete(name)
    else last.set(name, `${offset} ${value.toString('hex')}`)
  }
  return Buffer.from(JSON.stringify([...last].sort(([a], [b]) => (a < b ? -1 : 1))))
}

/** Leaves out markers and aborted records, which each replica removes at its own time. */
function committedRecords(bytes: Buffer) {
  const batches = []
  const open = new Map<number, { isCommitted: boolean }>()
  const view = new BatchView(bytes)
  for (let at = 0; at < bytes.length; at += view.sizeBytes) {
    view.moveTo(bytes, at)
    const transaction = view.isTransactional
      ? getOrMake(open, view.producerId, () => ({ isCommitted: false }))
      : { isCommitted: true }
    if (view.isControl) {
      transaction.isCommitted = readMarker(view)?.result === 'commit'
      open.delete(view.producerId)
    } else batches.push({ transaction, records: [...readRecords(view, openRecordBytes(view, readBytes))] })
  }
  return batches.flatMap(({ transaction, records }) => (transaction.isCommitted ? records : []))
}

function fail(property: string, message: string): never {
  throw new PropertyViolation(property, message)
}
