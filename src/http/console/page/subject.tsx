import { useMemo } from 'preact/hooks'
import { suggested } from '../../../foundation/base/suggested-command/index.ts'
import { link, type Params, replaceAddress } from './address.ts'
import { Bytes } from './bytes.tsx'
import { type Responses, usePolled } from './calls.ts'
import { counted, visible } from './format.ts'
import { Badge, Empty, Facts, Heading, Prose } from './parts.tsx'
import { typeTitles } from './schema-dialog.tsx'
import { SchemaDiff } from './schema-diff.tsx'
import { SubjectActions, VersionActions } from './subject-actions.tsx'
import { SchemasLoaded } from './subjects.tsx'
import { PagedTable, pagedQuery, Table } from './table.tsx'

type Subject = NonNullable<Responses['subject']['found']>

/** A browser needs seconds to lay out more. */
const maxShownLength = 200_000

export function SubjectScreen({ params: given }: { params: Params }) {
  const params: Params = 'sort' in given ? given : { ...given, sort: 'version', descending: 'on' }
  const { subject, schema, preferred, version, base } = params
  const polled = usePolled('subject', {
    ...pagedQuery(params),
    subject,
    schema,
    preferred,
    version: version && Number(version),
    base: base && Number(base),
  })
  const name = polled.data?.found?.shown.subject ?? subject
  return (
    <>
      <Heading kind={name === undefined ? 'Schema' : 'Subject'} title={name ?? schema ?? ''}>
        {polled.data?.found && <SubjectActions found={polled.data.found} />}
      </Heading>
      <SchemasLoaded from={polled}>
        {({ found }) =>
          found === null ? (
            <Empty>
              The topic _schemas has no such {version ? 'version' : subject ? 'subject' : 'schema'}. It may have been
              deleted permanently. <a href={link('schemas')}>All subjects</a>
            </Empty>
          ) : (
            <SubjectView found={found} params={params} />
          )
        }
      </SchemasLoaded>
    </>
  )
}

function SubjectView({ found, params }: { found: Subject; params: Params }) {
  const { shown, base, topic, referrers, referrerCount } = found
  const { subject } = shown
  const linkTo = (changes: Params) => link('schema', { ...params, schema: '', preferred: '', subject, ...changes })
  const text = useMemo(() => <Bytes text={shown.text.slice(0, maxShownLength)} base64={undefined} />, [shown.text])
  return (
    <>
      <Facts
        facts={{
          Type: typeTitles[shown.type],
          [found.hasOwnLevel ? 'Compatibility' : "Compatibility (the registry's)"]: (
            <span class="word">{found.level.replace('_', ' ')}</span>
          ),
          Mode: <span class="word">{found.mode.replace('_', ' ')}</span>,
          ...(topic !== null && { Topic: <a href={link('messages', { topic })}>{topic}</a> }),
        }}
      />
      <PagedTable
        label="Versions"
        list={found.versions}
        params={params}
        onChange={(next) => replaceAddress('schema', next)}
        keyOf={({ version }) => String(version)}
        columns={[
          {
            title: 'Version',
            sort: 'version',
            cell: ({ version, isDeleted }) => (
              <>
                <a href={linkTo({ version: String(version), base: '' })} aria-current={version === shown.version}>
                  Version {version}
                </a>{' '}
                {isDeleted && <Badge>Deleted</Badge>}
                {version === shown.version ? (
                  <Badge tone="accent">Shown</Badge>
                ) : version === base?.version ? (
                  <Badge>Compared</Badge>
                ) : (
                  <a
                    class="compare"
                    href={linkTo({ version: String(shown.version), base: String(version) })}
                    aria-label={`Compare with version ${version}`}
                  >
                    Compare
                  </a>
                )}
              </>
            ),
          },
          { title: 'Type', sort: 'type', class: 'minor', cell: ({ type }) => typeTitles[type] },
          { title: 'Id', sort: 'id', class: 'number', cell: ({ id }) => id },
        ]}
      />
      {base === null && params.base && <p class="muted">There is no version {params.base} to compare with.</p>}
      {base !== null && <SchemaDiff from={base} to={shown} />}
      <section class="card padded stack" aria-label="Schema">
        <div class="heading">
          <h2>
            Version {shown.version} <span class="muted">· id {shown.id}</span>{' '}
            {shown.isDeleted && <Badge>Deleted</Badge>}
          </h2>
          <VersionActions found={found} />
        </div>
        <pre>{text}</pre>
        {shown.text.length > maxShownLength && (
          <p class="muted">
            <Prose
              text={`This is only the start. \`${suggested`rookery schemas get --id ${shown.id}`}\` prints all of it.`}
            />
          </p>
        )}
      </section>
      {shown.references.length > 0 && (
        <>
          <h2>References</h2>
          <Table
            label="References"
            rows={shown.references}
            columns={[{ title: 'Name', class: 'wrap', value: ({ name }) => name }, ...targetColumns]}
          />
        </>
      )}
      {referrerCount > 0 && (
        <>
          <h2>Referenced by</h2>
          <Table label="Referenced by" rows={referrers} columns={targetColumns} />
          {referrerCount > referrers.length && (
            <p class="muted">And {counted(referrerCount - referrers.length, 'more version')}</p>
          )}
        </>
      )}
    </>
  )
}

type Target = Pick<Subject['shown'], 'subject' | 'version'>

const targetColumns = [
  {
    title: 'Subject',
    class: 'wrap',
    value: ({ subject }: Target) => subject,
    cell: ({ subject, version }: Target) => (
      <a href={link('schema', { subject, version: String(version) })}>{visible(subject)}</a>
    ),
  },
  { title: 'Version', class: 'number', value: ({ version }: Target) => version },
]
