import { type Counters, hasSkipped } from '../../../control-plane/controller/index.ts'
import type { Coordination } from '../../../control-plane/coordination/index.ts'
import { type MetadataDelta, type MetadataImage, positionOf } from '../../../control-plane/metadata/index.ts'
import { Coalesced } from '../../../foundation/base/index.ts'
import type { Files } from '../../../foundation/platform/index.ts'
import { noteSeenCounters, noteSeenMetadata } from '../../../storage/log/index.ts'

/**
 * Keeps the metadata's newest position in the log directories, and its counters after each skip. The next run registers with
 * both, so that the controller notices if an older copy of the metadata was restored. Returns the function that ends this.
 *
 * With `isDeferred`, that begins with the first producer id, change of a setting or restart. Until then a node without peers
 * has nothing to protect, and starts faster without the writes.
 */
export function storeSeenMetadata(
  coordination: Coordination,
  files: Files,
  directories: () => readonly string[],
  isDeferred: boolean,
  counters: Counters,
): () => Promise<void> {
  let seen = { position: '', term: 0 }
  let noted = counters
  let isStopped = false
  let written = Promise.resolve()
  const writes = new Coalesced(async () => {
    if (hasSkipped(noted, counters)) {
      noted = counters
      await noteSeenCounters(files, directories(), noted)
    }
    await noteSeenMetadata(files, directories(), seen)
  })
  coordination.onMetadata((delta, image) => {
    isDeferred &&= !altersSettings(delta) && image.nextProducerId === 0 && image.term <= 1
    counters = highestOf(counters, delta, image)
    const position = positionOf(image)
    if (isStopped || isDeferred || position === undefined) return
    if (position === seen.position && !hasSkipped(noted, counters)) return
    seen = { position, term: image.term }
    written = writes.run()
  })
  return () => {
    isStopped = true
    return written
  }
}

function highestOf(known: Counters, { changedTopics }: MetadataDelta, image: MetadataImage): Counters {
  let { leaderEpoch } = known
  for (const { topic, partitions } of changedTopics.values()) {
    for (const index of partitions) leaderEpoch = Math.max(leaderEpoch, topic.partitions[index]!.leaderEpoch)
  }
  return { leaderEpoch, nextProducerId: Math.max(known.nextProducerId, image.nextProducerId) }
}

function altersSettings({ isSnapshot, base, changedConfigs: { topics, brokers } }: MetadataDelta): boolean {
  if (isSnapshot) return false
  // A broker resource with another name than an id, or none, holds notes.
  return [...topics].some((name) => base.topics.byName(name)) || [...brokers].some((name) => /^\d*$/.test(name))
}
