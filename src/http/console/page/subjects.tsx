import type { ComponentChildren } from 'preact'
import { useContext, useEffect } from 'preact/hooks'
import { suggested } from '../../../foundation/base/suggested-command/index.ts'
import { link, type Params, replaceAddress } from './address.ts'
import { type Polled, usePolled } from './calls.ts'
import { Action } from './dialogs.tsx'
import { numberText, visible } from './format.ts'
import { Abilities } from './login.tsx'
import { Badge, Check, Field, Heading, Loaded, Prose } from './parts.tsx'
import { SchemaDialog, typeTitles } from './schema-dialog.tsx'
import { PagedTable, pagedQuery } from './table.tsx'
import { TopicHeading } from './topic-heading.tsx'

export function SubjectsScreen({ params }: { params: Params }) {
  const change = (changes: Params) => replaceAddress('schemas', { ...params, page: '', ...changes })
  return (
    <>
      <Heading title="Schemas">
        <NewSchema subject="" />
      </Heading>
      <div class="row">
        <Field
          label="Filter"
          hint="Part of a subject"
          value={params.filter}
          onChange={(filter) => change({ filter })}
        />
        <Check
          label="Deleted subjects"
          value={'deleted' in params}
          onChange={(isOn) => change({ deleted: isOn ? 'on' : '' })}
        />
      </div>
      <Subjects params={params} onChange={change} />
    </>
  )
}

export function TopicSubjectsScreen({ params }: { params: Params }) {
  const { topic = '' } = params
  return (
    <>
      <TopicHeading topic={topic} tab="topicSchemas">
        <NewSchema subject={`${topic}-value`} />
      </TopicHeading>
      <Subjects params={{ ...params, topic }} onChange={(next) => replaceAddress('topicSchemas', next)} />
    </>
  )
}

function NewSchema({ subject }: { subject: string }) {
  if (!useContext(Abilities).hasRegistry) return null
  return (
    <Action label="New schema" tone="primary">
      <SchemaDialog subject={subject} />
    </Action>
  )
}

function Subjects({ params, onChange }: { params: Params; onChange(params: Params): void }) {
  const { topic, filter } = params
  const polled = usePolled('subjects', { ...pagedQuery(params), topic, deleted: 'deleted' in params })
  return (
    <SchemasLoaded from={polled}>
      {({ list, hasRegistry }) => (
        <PagedTable
          label="Subjects"
          list={list}
          params={params}
          onChange={onChange}
          keyOf={({ subject }) => subject}
          empty={filter ? 'No subject matches.' : <NoSubjects topic={topic} hasRegistry={hasRegistry} />}
          columns={[
            {
              title: 'Subject',
              sort: 'subject',
              class: 'wrap half',
              cell: ({ subject, isDeleted }) => (
                <>
                  <a href={link('schema', { subject })}>{visible(subject)}</a> {isDeleted && <Badge>Deleted</Badge>}
                </>
              ),
            },
            { title: 'Type', sort: 'type', cell: ({ type }) => typeTitles[type] },
            { title: 'Compatibility', sort: 'level', class: 'minor', cell: ({ level }) => level },
            { title: 'Versions', sort: 'versionCount', class: 'number', cell: (row) => numberText(row.versionCount) },
            { title: 'Latest', sort: 'version', class: 'number minor', cell: ({ version }) => version },
            { title: 'Id', sort: 'id', class: 'number minor', cell: ({ id }) => id },
          ]}
        />
      )}
    </SchemasLoaded>
  )
}

function NoSubjects({ topic, hasRegistry }: { topic: string | undefined; hasRegistry: boolean }) {
  const start =
    'The registry is off on this node. `rookery start --schema-registry` or `schema.registry.listeners` turns it on.'
  const add = `Serializers register their schemas when they first write. From a file: \`${suggested`rookery schemas add ${topic ?? 'orders'}-value FILE`}\``
  return (
    <div class="stack">
      <p>{topic === undefined ? 'No schemas yet.' : `There is no subject ${topic}-key or ${topic}-value.`}</p>
      <p>
        <Prose text={hasRegistry ? add : start} />
      </p>
      {!hasRegistry && (
        <p>The schemas of another registry appear here if it keeps the topic _schemas in this cluster.</p>
      )}
    </div>
  )
}

/** Like `Loaded`. The node reads a large `_schemas` in steps, so this asks again at once until it is done. */
export function SchemasLoaded<T extends { readonly isLoading: boolean }>({
  from,
  children,
}: {
  from: Polled<T>
  children(data: T): ComponentChildren
}) {
  useEffect(() => {
    if (from.data?.isLoading && !document.hidden) from.refresh()
  }, [from.data])
  return (
    <Loaded from={from}>
      {(data) => (data.isLoading ? <p class="empty">Reading the topic _schemas…</p> : children(data))}
    </Loaded>
  )
}
