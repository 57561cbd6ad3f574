import { useMemo } from 'preact/hooks'
import { call, usePolled } from './calls.ts'

/**
 * The topic that a dialog is about: the one with `shownId`, or else the one that had the name when the dialog first asked.
 * Every change of a topic sends the fields of `target`, so the node refuses it if another topic has the name by then.
 */
export function useShownTopic(topic: string, shownId?: string) {
  const { data, error, isCurrent, isMissing } = usePolled('topicIdentity', { topic })
  const now = isCurrent && error === undefined ? data : undefined
  const shown = useMemo(() => ({ id: shownId }), [topic])
  shown.id ??= now?.topicId
  const target = async () => {
    shown.id ??= (await call('topicIdentity', { topic })).topicId
    return { topic, topicId: shown.id }
  }
  const isDeleted = isCurrent && isMissing && shown.id !== undefined
  const changed = isDeleted
    ? `${topic} was deleted.`
    : now !== undefined && now.topicId !== shown.id && `${topic} was deleted and created again.`
  return { target, changed, isOnlyCompacted: now?.isOnlyCompacted === true }
}
