import { useState } from 'preact/hooks'
import { parseWholeNumber } from '../../../foundation/base/typed-input/index.ts'
import { link, type Params } from './address.ts'
import { type Responses, usePolled } from './calls.ts'
import { TrafficCharts } from './chart.tsx'
import { Action, type Change, Confirm } from './dialogs.tsx'
import { counted, numberText, sizeText } from './format.ts'
import { Badge, Facts, Field, Loaded, Prose } from './parts.tsx'
import { Settings } from './settings.tsx'
import { useShownTopic } from './shown-topic.ts'
import { type Column, Table } from './table.tsx'
import { messageCountOf, TopicHeading, totalsOf } from './topic-heading.tsx'

type Partition = Responses['topic']['partitions'][number]

export function OverviewScreen({ params: { topic = '' } }: { params: Params }) {
  const polled = usePolled('topic', { topic })
  return (
    <>
      <TopicHeading topic={topic} topicId={polled.data?.topicId} tab="overview" />
      <Loaded from={polled}>
        {({ partitions, diskBytes, isEachMeasured }) => {
          const { messages, bytes } = totalsOf(partitions)
          const remoteBytes = partitions.reduce((sum, each) => sum + (each.remoteBytes ?? 0), 0)
          return (
            <>
              <Facts
                facts={{
                  Messages: numberText(messages),
                  ...(isTiered(partitions)
                    ? { 'Local size': sizeText(bytes), 'Remote size': sizeText(remoteBytes) }
                    : { Size: sizeText(bytes) }),
                  'All replicas on disk': (isEachMeasured ? '' : 'At least ') + sizeText(diskBytes),
                  Partitions: numberText(partitions.length),
                  Replicas: partitions[0] && partitions[0].replicas.length - partitions[0].adding.length,
                }}
              />
              <TrafficCharts topic={topic} />
            </>
          )
        }}
      </Loaded>
    </>
  )
}

export function PartitionsScreen({ params: { topic = '' } }: { params: Params }) {
  const polled = usePolled('topic', { topic })
  return (
    <>
      <TopicHeading topic={topic} topicId={polled.data?.topicId} tab="partitions">
        {polled.data && (
          <Action label="Add partitions">
            <AddPartitions topic={topic} shown={polled.data} />
          </Action>
        )}
      </TopicHeading>
      <Loaded from={polled}>
        {({ partitions }) => (
          <Table label="Partitions" rows={partitions} columns={partitionColumns(topic, isTiered(partitions))} />
        )}
      </Loaded>
    </>
  )
}

function isTiered(partitions: readonly Partition[]): boolean {
  return partitions.some(({ remoteBytes }) => remoteBytes !== undefined)
}

const remoteColumn: Column<Partition> = {
  title: 'Remote size',
  class: 'number',
  value: ({ remoteBytes }) => remoteBytes ?? null,
  cell: ({ remoteBytes }) => sizeText(remoteBytes),
}

function partitionColumns(topic: string, hasRemote: boolean): Column<Partition>[] {
  return [
    {
      title: 'Partition',
      value: ({ partition }) => partition,
      cell: ({ partition }) => (
        <a href={link('messages', { topic, partition: String(partition) })}>
          <span class="minor">Partition </span>
          {partition}
        </a>
      ),
    },
    {
      title: 'Leader',
      class: 'wrap',
      value: ({ leader }) => leader,
      cell: ({ leader, error }) =>
        leader < 0 ? (
          <Badge tone="bad">None</Badge>
        ) : (
          <>
            Node {leader}
            <small>
              <Prose text={error ?? ''} />
            </small>
          </>
        ),
    },
    { title: 'Replicas', class: 'wrap', value: ({ isr }) => isr.length, cell: replicaBadges },
    { title: 'First offset', class: 'number minor', value: ({ firstOffset }) => firstOffset },
    { title: 'End offset', class: 'number minor', value: ({ endOffset }) => endOffset },
    { title: 'Messages', class: 'number minor', value: messageCountOf },
    {
      title: hasRemote ? 'Local size' : 'Size',
      class: 'number',
      value: ({ bytes }) => bytes,
      cell: ({ bytes }) => sizeText(bytes),
    },
    ...(hasRemote ? [remoteColumn] : []),
  ]
}

function replicaBadges({ replicas, isr, adding }: Partition) {
  return replicas.map((id) => {
    if (isr.includes(id))
      return (
        <Badge key={id} tone="good">
          {id}
        </Badge>
      )
    return adding.includes(id) ? (
      <Badge key={id} tone="accent">
        {id}: copying
      </Badge>
    ) : (
      <Badge key={id} tone="warn">
        {id}: out of sync
      </Badge>
    )
  })
}

function AddPartitions({ topic, shown }: { topic: string; shown: Responses['topic'] }) {
  const count = shown.partitions.length
  const [text, setText] = useState(String(count + 1))
  const { target, changed } = useShownTopic(topic, shown.topicId)
  const now = usePolled('topic', { topic })
  const countNow = now.data?.partitions.length ?? count
  const partitions = parseWholeNumber(text) ?? 0
  const isMore = partitions > count
  const add = async (change: Change) => {
    await change('addPartitions', { ...(await target()), partitions })
    return `${topic} has ${counted(partitions, 'partition')}`
  }
  return (
    <Confirm
      title="Add partitions?"
      verb={isMore ? `Add ${counted(partitions - count, 'partition')}` : `Enter more than ${numberText(count)}`}
      isDisabled={!isMore}
      onConfirm={add}
      changed={changed || (countNow !== count && `${topic} has ${counted(countNow, 'partition')} now.`)}
    >
      <p>
        <b>{topic}</b> has {counted(count, 'partition')}.
      </p>
      <div class="row">
        <Field label="New total" isNumber value={text} onChange={setText} />
      </div>
      <p class="notice warn">
        Partitions cannot be removed. Most keys move to another partition, so a key's new messages may be read before
        its old ones. A queue's limits apply to each partition, so they rise, and two jobs of one key may run at once.
      </p>
    </Confirm>
  )
}

export function TopicSettingsScreen({ params: { topic = '' } }: { params: Params }) {
  return (
    <>
      <TopicHeading topic={topic} tab="settings" />
      <Settings of={{ topic }} />
    </>
  )
}
