/**
 * A leader's retention deletes on all replicas, so one broker's settings file must not shorten it. The brokers note their static
 * limits in the metadata, and each uses the majority's if its own is shorter. They note `log.cleanup.policy` too, since a broker
 * that alone compacts or deletes would lose records. Dynamic settings are obeyed as they are. `retention-votes.ts` has the rules.
 */

import type { Coordination } from '../../control-plane/coordination/index.ts'
import {
  agreedAmong,
  builtInRetention,
  type MetadataImage,
  noteChanges,
  overruledValue,
  removesMore,
  retentionResource,
  saferValue,
  votesOf,
} from '../../control-plane/metadata/index.ts'
import { type BrokerCondition, messageOf } from '../../foundation/base/index.ts'
import type { ParsedConfig } from '../../foundation/config/index.ts'
import type { Timer, Timers } from '../../foundation/platform/index.ts'
import type { Logger } from '../../foundation/telemetry/index.ts'

const retryMs = 10_000
const nextNoteMs = 200

const notesOf = ({ configs }: MetadataImage) => configs.of('broker', retentionResource.resourceName)
const brokerIdsOf = ({ cluster }: MetadataImage) => [...cluster.brokers()].map(({ brokerId }) => brokerId)
const hasDefaults = (file: ReadonlyMap<string, string>) =>
  [...builtInRetention].every(([key, text]) => text === file.get(key))

/** The settings in which this broker's file differs from the majority, with the value that the broker uses. */
function differences({ nodeId, entries, topicDefaultTexts }: ParsedConfig, image: MetadataImage) {
  const notes = notesOf(image)
  if (notes.size === 0 && hasDefaults(topicDefaultTexts)) return []
  const otherIds = brokerIdsOf(image).filter((id) => id !== nodeId)
  return [...builtInRetention.keys()].flatMap((key) => {
    const entry = entries.get(`log.${key}`)
    if ((entry?.dynamicText ?? entry?.clusterDefaultText ?? null) !== null) return []
    const own = topicDefaultTexts.get(key)!
    // A changed file counts once it is noted, since only then is it known that the disk is not new.
    const votes = [notes.get(`${nodeId}.${key}`) ?? own, ...votesOf(notes, key, otherIds)]
    const agreed = agreedAmong(otherIds.length + 1, key, votes)
    if (!removesMore(key, own, agreed) && !removesMore(key, agreed, own)) return []
    const isOverruled = overruledValue(notes, key, nodeId) !== undefined
    return { key, own, agreed, used: saferValue(key, own, agreed), isOverruled }
  })
}

/** A topic's `overrides`, with the agreed values where it would inherit others. `config` has the dynamic settings. */
export function withAgreedRetention(
  overrides: ReadonlyMap<string, string>,
  config: ParsedConfig,
  image: MetadataImage,
): ReadonlyMap<string, string> {
  const replaced = differences(config, image).filter(({ own, used }) => used !== own)
  if (replaced.length === 0) return overrides
  return new Map([...replaced.map(({ key, used }) => [key, used] as const), ...overrides])
}

interface RetentionNotesOptions {
  /** The static settings. */
  readonly config: ParsedConfig
  /** With the dynamic ones. */
  readonly currentConfig: () => ParsedConfig
  readonly coordination: Pick<Coordination, 'image' | 'admin' | 'brokerEpoch'>
  /** `isEmpty`: the broker has started without a partition. */
  readonly logs: { readonly directoryIds: readonly string[]; readonly isEmpty: boolean }
  readonly timers: Timers
  readonly logger: Logger
}

/** Keeps this broker's notes current, and reports a difference. */
export class RetentionNotes {
  readonly #options: RetentionNotesOptions
  #isBusy = false
  /** Decided when the broker has registered. */
  #isArriving: boolean | undefined
  #isStopped = false
  #timer: Timer | undefined
  #warning: string | undefined

  constructor(options: RetentionNotesOptions) {
    this.#options = options
  }

  conditions(): BrokerCondition[] {
    const { currentConfig, coordination } = this.#options
    const texts = differences(currentConfig(), coordination.image).map(
      ({ key, own, agreed, used, isOverruled }) =>
        `log.${key} is ${own || 'none'} here and ${agreed || 'none'} ${isOverruled ? 'in the cluster that this broker joined with an empty disk' : 'on most brokers'}, so this broker uses ${used || 'none'}`,
    )
    if (texts.length === 0) return []
    return [{ kind: 'different-retention', message: `Retention differs: ${texts.join('; ')}`, isCritical: false }]
  }

  onMetadata(): void {
    const { config, coordination, logs, logger } = this.#options
    const { image, brokerEpoch } = coordination
    const { nodeId: brokerId, topicDefaultTexts: file } = config
    const notes = notesOf(image)
    // Before this run's registration, the image may be an old one.
    if (brokerEpoch === undefined || image.cluster.broker(brokerId)?.brokerEpoch !== brokerEpoch) return
    this.#isArriving ??= logs.isEmpty && [...image.topics.all()].length > 0
    // The first broker of a cluster that will grow notes its values too, since it may be down when others arrive.
    if (notes.size === 0 && (hasDefaults(file) || config.isAlone)) return
    const brokerIds = brokerIdsOf(image)
    const voter = { brokerId, file, directoryIds: logs.directoryIds, isArriving: this.#isArriving }
    const changes = noteChanges(notes, voter, brokerIds)
    if (changes.size > 0 && !this.#isBusy && !this.#isStopped) void this.#note(changes)
    // The brokers of a new cluster note their values one after the other.
    const haveAllVoted = votesOf(notes, 'retention.ms', brokerIds).length === brokerIds.length
    const warning = changes.size === 0 && haveAllVoted ? this.conditions()[0]?.message : this.#warning
    if (warning !== undefined && warning !== this.#warning)
      logger.warn({ reason: warning }, 'retention settings differ')
    this.#warning = warning
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  async #note(changes: ReadonlyMap<string, string | null>): Promise<void> {
    const { coordination, timers, logger } = this.#options
    this.#isBusy = true
    const results = await coordination.admin
      .alterConfigs([{ ...retentionResource, changes, replaces: false }], { timeoutMs: retryMs, validateOnly: false })
      .catch((error: unknown) => void logger.debug({ error: messageOf(error) }, 'retention settings not noted yet'))
    if (this.#isStopped) return
    this.#timer = timers.set(results?.[0]?.ok ? nextNoteMs : retryMs, () => {
      this.#isBusy = false
      this.onMetadata()
    })
  }
}
