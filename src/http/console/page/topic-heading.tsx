import type { ComponentChildren } from 'preact'
import { useRef } from 'preact/hooks'
import { link } from './address.ts'
import { type Polled, type Responses, usePolled } from './calls.ts'
import { Action, type Change, Confirm, Dialog } from './dialogs.tsx'
import { counted, sizeText } from './format.ts'
import { Heading, Tabs } from './parts.tsx'
import { useShownTopic } from './shown-topic.ts'

const tabs = {
  messages: 'Messages',
  overview: 'Overview',
  partitions: 'Partitions',
  readers: 'Groups',
  topicSchemas: 'Schemas',
  settings: 'Settings',
}

interface Shown {
  readonly topic: string
  /** The id of the topic whose data the screen shows. */
  readonly topicId?: string | undefined
}

interface Props extends Shown {
  readonly tab: keyof typeof tabs
  readonly children?: ComponentChildren
}

export function TopicHeading({ topic, topicId, tab, children }: Props) {
  const { isMissing } = usePolled('topicIdentity', { topic })
  return (
    <>
      <Heading kind="Topic" title={topic}>
        {!isMissing && (
          <>
            {children}
            <Action label="Empty" name="Empty topic">
              <EmptyTopic topic={topic} topicId={topicId} />
            </Action>
            <Action label="Delete" name="Delete topic" tone="danger">
              <DeleteTopic topic={topic} topicId={topicId} />
            </Action>
          </>
        )}
      </Heading>
      <Tabs label="Topic" tabs={tabs} current={tab} params={{ topic }} />
    </>
  )
}

/** The sums over a topic's partitions. Each is null if a partition's figure is unknown. */
export function totalsOf(partitions: Responses['topic']['partitions']): {
  messages: number | null
  bytes: number | null
} {
  const sum = (values: readonly (number | null)[]) =>
    values.reduce((total, value) => (total === null || value === null ? null : total + value), 0)
  return { messages: sum(partitions.map(messageCountOf)), bytes: sum(partitions.map(({ bytes }) => bytes)) }
}

export function messageCountOf({ firstOffset, endOffset }: Responses['topic']['partitions'][number]): number | null {
  return firstOffset === null || endOffset === null ? null : Math.max(0, endOffset - firstOffset)
}

/** The first response about a topic, which a dialog shows and acts on. `fate` is that of the messages that come later. */
function useLoss({ topic, topicId }: Shown, fate: string) {
  const identity = useShownTopic(topic, topicId)
  const now = usePolled('topic', { topic })
  const first = useRef<Polled<Responses['topic']>>(undefined)
  if (now.isCurrent) first.current ??= now
  const shown = first.current?.data
  const endOf = (response: Responses['topic'] | undefined) =>
    response?.partitions.reduce((sum, { endOffset }) => sum + (endOffset ?? Number.NaN), 0) ?? Number.NaN
  const added = endOf(now.data) - endOf(shown)
  const { messages, bytes } = totalsOf(shown?.partitions ?? [])
  const isLoading = first.current === undefined
  return {
    ...identity,
    shown,
    isLoading,
    changed: identity.changed || (added > 0 && `${topic} got ${counted(added, 'more message')}. ${fate}`),
    text: isLoading ? (
      <p class="muted">Counting the messages…</p>
    ) : (
      <p>
        This deletes{' '}
        {shown && messages !== null ? `the ${counted(messages, 'message')} (${sizeText(bytes)})` : 'all messages'} of{' '}
        <b>{topic}</b>. It cannot be undone.
        {Boolean(messages) && (
          <small>The count includes any transaction markers, and messages that were compacted away.</small>
        )}
      </p>
    ),
  }
}

function EmptyTopic({ topic, topicId }: Shown) {
  const { shown, target, isLoading, isOnlyCompacted, changed, text } = useLoss({ topic, topicId }, 'New messages stay.')
  const empty = async (change: Change) => {
    const isCounted = shown?.partitions.every(({ endOffset }) => endOffset !== null)
    const ends = isCounted ? shown?.partitions.map(({ partition, endOffset }) => ({ partition, endOffset })) : undefined
    const { offsets } = await change('emptyTopic', { ...(await target()), ends })
    return `Deleted ${counted(offsets, 'message')} of ${topic}`
  }
  if (isOnlyCompacted) {
    return (
      <Dialog title="Empty the topic?" isSmall>
        <p class="notice warn">
          <b>{topic}</b> is compacted, so it cannot be emptied. First add <code>delete</code> to its{' '}
          <code>cleanup.policy</code> under Settings, or delete the topic.
        </p>
      </Dialog>
    )
  }
  return (
    <Confirm
      title="Empty the topic?"
      verb="Delete all messages"
      isDestructive
      isDisabled={isLoading}
      typed={topic}
      changed={changed}
      onConfirm={empty}
    >
      {text}
      <p>
        The topic keeps its settings and partitions, and offsets go on from where they are. Its size falls later, as
        whole segments are removed.
      </p>
    </Confirm>
  )
}

function DeleteTopic({ topic, topicId }: Shown) {
  const { target, isLoading, changed, text } = useLoss({ topic, topicId }, 'New messages are deleted with it.')
  const remove = async (change: Change) => {
    await change('deleteTopic', await target())
    return { note: `Deleted ${topic}`, address: link('topics') }
  }
  return (
    <Confirm
      title="Delete the topic?"
      verb="Delete the topic"
      isDestructive
      isDisabled={isLoading}
      typed={topic}
      changed={changed}
      onConfirm={remove}
    >
      {text}
      <p>Its settings and the offsets of its groups go too. A running client may create the topic again.</p>
    </Confirm>
  )
}
