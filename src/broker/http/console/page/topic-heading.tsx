import type { ComponentChildren } from 'preact'
import { link } from './address.ts'
import { type Answers, call, usePolled } from './calls.ts'
import { counted, sizeText } from './format.ts'
import { Action, Confirm, Heading, Tabs } from './parts.tsx'

const tabs = {
  messages: 'Messages',
  overview: 'Overview',
  partitions: 'Partitions',
  readers: 'Groups',
  topicSchemas: 'Schemas',
  settings: 'Settings',
}

interface Props {
  readonly topic: string
  readonly tab: keyof typeof tabs
  /** Called when the topic has been emptied. */
  readonly onChange?: () => void
  readonly children?: ComponentChildren
}

export function TopicHeading({ topic, tab, onChange, children }: Props) {
  const empty = async () => {
    await call('emptyTopic', { topic })
    onChange?.()
    return `Emptied ${topic}`
  }
  const remove = async () => {
    await call('deleteTopic', { topic })
    location.hash = link('topics')
    return `Deleted ${topic}`
  }
  return (
    <>
      <Heading kind="Topic" title={topic}>
        {children}
        <Action label="Empty" name="Empty topic">
          {(close) => (
            <Confirm
              title="Empty the topic?"
              verb="Delete all messages"
              isDestructive
              typed={topic}
              onConfirm={empty}
              onClose={close}
            >
              <Loss topic={topic} />
              <p>
                The topic keeps its settings and partitions, and offsets go on from where they are. Its size falls
                later, as whole segments are removed.
              </p>
            </Confirm>
          )}
        </Action>
        <Action label="Delete" name="Delete topic" tone="danger">
          {(close) => (
            <Confirm
              title="Delete the topic?"
              verb="Delete the topic"
              isDestructive
              typed={topic}
              onConfirm={remove}
              onClose={close}
            >
              <Loss topic={topic} />
              <p>Its settings and the offsets of its groups go too. A running client may create the topic again.</p>
            </Confirm>
          )}
        </Action>
      </Heading>
      <Tabs label="Topic" tabs={tabs} current={tab} params={{ topic }} />
    </>
  )
}

/** The sums over a topic's partitions. Each is null if a partition's figure is unknown. */
export function totalsOf(partitions: Answers['topic']['partitions']): {
  messages: number | null
  bytes: number | null
} {
  const sum = (values: readonly (number | null)[]) =>
    values.reduce((total, value) => (total === null || value === null ? null : total + value), 0)
  return { messages: sum(partitions.map(messageCountOf)), bytes: sum(partitions.map(({ bytes }) => bytes)) }
}

export function messageCountOf({ firstOffset, endOffset }: Answers['topic']['partitions'][number]): number | null {
  return firstOffset === null || endOffset === null ? null : Math.max(0, endOffset - firstOffset)
}

function Loss({ topic }: { topic: string }) {
  const { messages, bytes } = totalsOf(usePolled('topic', { topic }).data?.partitions ?? [])
  return (
    <p>
      This deletes {messages ? `the ${counted(messages, 'message')} (${sizeText(bytes)})` : 'all messages'} of{' '}
      <b>{topic}</b>. It cannot be undone.
    </p>
  )
}
