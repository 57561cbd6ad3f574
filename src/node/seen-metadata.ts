import type { Coordination } from '../control-plane/index.ts'
import { Coalesced, noteSeenMetadata } from '../log/index.ts'
import { type MetadataDelta, positionOf } from '../metadata/index.ts'
import type { Files } from '../platform/index.ts'

/**
 * Keeps the metadata's newest position in the log directories. The next run registers with it, so that the controller notices if
 * an older copy of the metadata was restored. Returns the function that ends this.
 *
 * With `isDeferred`, that begins at the first change of a setting. A node without peers has only its retention to protect, and
 * starts faster without the writes.
 */
export function storeSeenMetadata(
  coordination: Coordination,
  files: Files,
  directories: () => readonly string[],
  isDeferred: boolean,
): () => Promise<void> {
  let seen = { position: '', term: 0 }
  let isStopped = false
  let written = Promise.resolve()
  const writes = new Coalesced(() => noteSeenMetadata(files, directories(), seen))
  coordination.onMetadata((delta, image) => {
    isDeferred &&= !altersSettings(delta)
    const position = positionOf(image)
    if (isStopped || isDeferred || position === undefined || position === seen.position) return
    seen = { position, term: image.term }
    written = writes.run()
  })
  return () => {
    isStopped = true
    return written
  }
}

function altersSettings({ isSnapshot, base, changedConfigs: { topics, brokers } }: MetadataDelta): boolean {
  if (isSnapshot) return false
  // A broker resource with another name than an id, or none, holds notes.
  return [...topics].some((name) => base.topics.byName(name)) || [...brokers].some((name) => /^\d*$/.test(name))
}
