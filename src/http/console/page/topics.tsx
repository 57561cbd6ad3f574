import { useState } from 'preact/hooks'
import { link, type Params, replaceAddress } from './address.ts'
import { type Responses, usePolled } from './calls.ts'
import { currentOf } from './certainty.ts'
import { Action, type Change, Confirm } from './dialogs.tsx'
import { inUnits, numberText, rateText, sizeText, wholeNumberIn } from './format.ts'
import { Badge, Check, Field, Heading, Loaded } from './parts.tsx'
import { PagedTable, pagedQuery } from './table.tsx'

/** A list that is sorted by one of these has the usage of its rows already. */
const usageOrders = ['messages', 'bytes', 'rate']

export function TopicsScreen({ params }: { params: Params }) {
  const query = { ...pagedQuery(params), internal: 'internal' in params }
  const topics = usePolled('topics', query)
  const isDue = topics.data !== undefined && !usageOrders.includes(params.sort ?? '')
  const measured = usePolled('topicUsage', query, { isDue })
  const usage = new Map((topics.data?.usage ?? currentOf(measured))?.map((each) => [each.name, each]))
  const change = (changes: Params) => replaceAddress('topics', { ...params, page: '', ...changes })
  return (
    <>
      <Heading title="Topics">
        <Action label="New topic" tone="primary">
          <NewTopic />
        </Action>
      </Heading>
      <div class="row">
        <Field label="Filter" hint="Part of a name" value={params.filter} onChange={(filter) => change({ filter })} />
        <Check
          label="Internal topics"
          value={query.internal}
          onChange={(isOn) => change({ internal: isOn ? 'on' : '' })}
        />
      </div>
      <Loaded from={topics}>
        {(list) => (
          <PagedTable
            label="Topics"
            list={list}
            params={params}
            onChange={change}
            keyOf={({ name }) => name}
            empty={params.filter ? 'No topic matches.' : 'No topics yet. They appear here as soon as they are created.'}
            columns={[
              {
                title: 'Topic',
                sort: 'name',
                class: 'wrap half',
                cell: ({ name }) => <a href={link('messages', { topic: name })}>{name}</a>,
              },
              { title: 'State', sort: 'state', cell: topicState },
              { title: 'Retention', sort: 'retention', class: 'wrap minor', cell: retentionText },
              {
                title: 'Partitions',
                sort: 'partitions',
                class: 'number minor',
                cell: (row) => numberText(row.partitions),
              },
              { title: 'Replicas', sort: 'replicas', class: 'number minor', cell: (row) => row.replicationFactor },
              {
                title: 'Messages',
                sort: 'messages',
                class: 'number minor',
                cell: ({ name }) => numberText(usage.get(name)?.messages),
              },
              {
                title: 'Per second',
                sort: 'rate',
                class: 'number minor',
                cell: ({ name }) => rateText(usage.get(name)?.rate),
              },
              { title: 'Size', sort: 'bytes', class: 'number', cell: ({ name }) => sizeText(usage.get(name)?.bytes) },
            ]}
          />
        )}
      </Loaded>
    </>
  )
}

function topicState({ offline, underReplicated }: Responses['topics']['rows'][number]) {
  if (offline > 0) return <Badge tone="bad">{numberText(offline)} offline</Badge>
  if (underReplicated > 0) return <Badge tone="warn">{numberText(underReplicated)} out of sync</Badge>
  return <Badge tone="good">In sync</Badge>
}

/** `7 d`, `Compacted`, or `Compacted, 7 d, 1 GiB per partition` */
function retentionText({ retention: { isCompacted, maxMs, maxBytes } }: Responses['topics']['rows'][number]): string {
  const rules = [
    isCompacted && 'Compacted',
    maxMs !== null && (inUnits('retention.ms', String(maxMs)) ?? `${maxMs} ms`),
    maxBytes !== null && `${sizeText(maxBytes)} per partition`,
  ]
  return rules.filter(Boolean).join(', ') || 'Unlimited'
}

function NewTopic() {
  const [name, setName] = useState('')
  const [partitions, setPartitions] = useState('')
  const [replicas, setReplicas] = useState('')
  const create = async (change: Change) => {
    const created = await change('createTopic', {
      topic: name.trim(),
      partitions: wholeNumberIn('Partitions', partitions),
      replicationFactor: wholeNumberIn('Replicas', replicas),
    })
    return `Created ${created.name}`
  }
  return (
    <Confirm title="New topic" verb="Create" isWide changed={false} onConfirm={create}>
      <div class="row">
        <Field label="Name" value={name} onChange={setName} />
        <Field label="Partitions" hint="Default" isNumber value={partitions} onChange={setPartitions} />
        <Field label="Replicas" hint="Default" isNumber value={replicas} onChange={setReplicas} />
      </div>
    </Confirm>
  )
}
