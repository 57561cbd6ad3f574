import { type Cluster, describeTopicSettings, expectNoError, type WriteFence } from '../../client/engine/index.ts'
import { isPastMirrorState, mirrorTopicKeys } from '../../foundation/config/index.ts'
import { ErrorCode } from '../../foundation/protocol/index.ts'

/** The writes of one round share a check. */
const checkedForMs = 1000

/**
 * Stops a mirror's writes to copies that are beyond `lastState`. The broker checks the request itself. A broker of release
 * 0.10 ignores that field, so the state is also read before each attempt.
 */
export function promotionFence(target: Cluster, lastState: 'following' | 'promoting'): WriteFence {
  const key = mirrorTopicKeys.mirrorState.name
  let checked = { topics: new Set<string>(), untilMs: 0 }
  return async (topics) => {
    const nowMs = target.platform.clock.monotonic()
    if (nowMs >= checked.untilMs) checked = { topics: new Set(), untilMs: nowMs + checkedForMs }
    const passed = checked.topics
    const unchecked = topics.filter((topic) => !passed.has(topic))
    for (const { topic, errorCode, errorMessage, own } of await describeTopicSettings(target, unchecked, [key])) {
      // A state that may not be read can be any. A missing topic has none, and the write reports that itself.
      if (errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED)
        expectNoError(`Settings of topic ${topic}`, errorCode, errorMessage)
      if (isPastMirrorState(own.get(key), lastState))
        expectNoError(`Copy of ${topic}`, ErrorCode.FENCED_STATE_EPOCH, 'Another command has begun its promotion')
      passed.add(topic)
    }
    return topics.map((topic) => ({ topic, lastState }))
  }
}
