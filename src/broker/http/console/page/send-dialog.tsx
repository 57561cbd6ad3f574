import { useEffect, useState } from 'preact/hooks'
import type { Message } from '../api/preview.ts'
import { indentedJson } from './bytes.tsx'
import { call, useAction, usePolled } from './calls.ts'
import { visible } from './format.ts'
import { Choice, Dialog, Field, Form, Problem } from './parts.tsx'
import { typeTitles } from './schema-dialog.tsx'

type Part = 'key' | 'value'
type Start = Partial<Message> & { readonly topic: string }

/** A key or a value while it is edited. Text that is not edited keeps its exact bytes. */
interface Draft {
  readonly text: string
  readonly encoding: string
  /** A subject, an id or a guid. The default is the topic's subject. */
  readonly schema?: string
  readonly messageName?: string | undefined
  /** The bytes that `text` was decoded from. Any edit drops them. */
  readonly original?: Draft | undefined
}

const headerEncodings = Object.entries({ text: 'Text', base64: 'Base64', null: 'Null' })
const partEncodings = headerEncodings.toSpliced(1, 0, ['schema', 'Schema'])

function draftOf(text: string | null | undefined, base64?: string): Draft {
  if (base64 !== undefined) return { text: base64, encoding: 'base64' }
  return { text: text ?? '', encoding: typeof text === 'string' ? 'text' : 'null' }
}

function partDraftOf(start: Start, part: Part): Draft {
  const original = draftOf(start[part], start[`${part}Base64`])
  const decoded = start.decoded?.[part]
  if (decoded?.json === undefined || decoded.json.endsWith('…')) return original
  return { text: indentedJson(decoded.json), encoding: 'schema', schema: decoded.schema.split(' ').at(-1)!, original }
}

/** `Avro schema 3` */
function titleOf({ decoded }: Start, part: Part): string | undefined {
  const found = decoded?.[part]
  return found?.json === undefined ? undefined : found.schema
}

function fieldOf(name: string, { text, encoding }: Draft): object {
  return encoding === 'base64' ? { [`${name}Base64`]: text.trim() } : { [name]: encoding === 'null' ? null : text }
}

interface SendProps {
  /** Fills in the form. Without an offset it is a new message, which starts with the topic's schemas. */
  readonly start: Start
  onSent(note: string): void
  onClose(): void
}

export function SendDialog({ start, onSent, onClose }: SendProps) {
  const [topic, setTopic] = useState(start.topic)
  const [partition, setPartition] = useState(String(start.partition ?? ''))
  const key = usePart(start, 'key', topic)
  const value = usePart(start, 'value', topic)
  const [headers, setHeaders] = useState(
    (start.headers ?? []).map((each) => ({ name: each.key, draft: draftOf(each.value, each.valueBase64) })),
  )
  const { error, run, dismiss } = useAction()
  const send = async () => {
    const sent = await call('produce', {
      topic,
      ...(partition && { partition: Number(partition) }),
      ...key.input(),
      ...value.input(),
      headers: headers.map(({ name, draft }) => ({ key: name, ...fieldOf('value', draft) })),
    })
    onSent(`Sent to ${topic}, partition ${sent.partition}, offset ${sent.offset}`)
  }
  return (
    <Dialog title="Send a message" onClose={onClose}>
      <Form onSubmit={() => run(send)} onInput={dismiss}>
        <div class="row">
          <Field
            label="Topic"
            value={topic}
            onChange={(next) => {
              setTopic(next)
              setPartition('')
            }}
          />
          <Field label="Partition" hint="By key" isNumber value={partition} onChange={setPartition} />
        </div>
        {key.fields}
        {value.fields}
        {headers.map((header, index) => (
          <div class="row" key={index}>
            <Field
              label={`Header ${index + 1}`}
              value={header.name}
              onChange={(name) => setHeaders(headers.with(index, { ...header, name }))}
            />
            <DraftField
              label={`Value ${index + 1}`}
              encodings={headerEncodings}
              draft={header.draft}
              onChange={(draft) => setHeaders(headers.with(index, { ...header, draft }))}
            />
            <button
              type="button"
              aria-label={`Remove header ${index + 1}`}
              onClick={() => setHeaders(headers.toSpliced(index, 1))}
            >
              Remove
            </button>
          </div>
        ))}
        <Problem text={error} />
        <div class="bar">
          <button type="button" onClick={() => setHeaders([...headers, { name: '', draft: draftOf('') }])}>
            Add header
          </button>
          <button type="submit" class="primary">
            Send
          </button>
        </div>
      </Form>
    </Dialog>
  )
}

/** The controls of the key or the value, and its part of the input of `produce`. */
function usePart(start: Start, part: Part, topic: string) {
  const [first] = useState(() => partDraftOf(start, part))
  const [draft, setDraft] = useState(first)
  const label = part === 'key' ? 'Key' : 'Value'
  const { schema = `${topic}-${part}`, messageName, original } = draft
  const usesSchema = draft.encoding === 'schema'
  const mayAdoptSchema = start.offset === undefined && draft === first
  // The original bytes tell which Protobuf message they are.
  const isProtobuf = titleOf(start, part)?.startsWith('Protobuf')
  const record = isProtobuf &&
    first.original &&
    schema === first.schema && { ...fieldOf(part, first.original), headers: start.headers }
  const question = { part, schema, messageName, ...record }
  const { data, error } = usePolled('schemaExample', question, { isDue: usesSchema || mayAdoptSchema, isOnce: true })
  const found = error === undefined ? data?.found : undefined
  useEffect(() => {
    if (found)
      setDraft((now) =>
        mayAdoptSchema && now === first ? { text: indentedJson(found.json), encoding: 'schema' } : now,
      )
  }, [found])

  const input = (): object => {
    if (!usesSchema || original) return fieldOf(part, original ?? draft)
    // A guess could encode the text as another Protobuf message.
    if (record && found === undefined) throw new Error(error ?? 'The schema is still loading: try again')
    return { [part]: draft.text, [`${part}Schema`]: schema, [`${part}Message`]: messageName ?? found?.messageName }
  }
  const edit = (changes: Partial<Draft>) => setDraft({ ...draft, ...changes, original: undefined })
  const onChange = (next: Draft) => {
    if (original !== undefined && next.encoding === 'base64') setDraft(asBase64(original))
    else edit(next)
  }
  const header = `__${part}_schema_id`
  const names = found?.messageNames ?? []
  const fields = (
    <>
      <div class="row top">
        <DraftField
          label={label}
          rows={part === 'value' ? 10 : Math.min(4, draft.text.split('\n').length)}
          encodings={partEncodings}
          draft={draft}
          onChange={onChange}
        />
      </div>
      {usesSchema && (
        <div class="part">
          <div class="row">
            <Field
              label={`${label} schema`}
              hint="A subject or an id"
              value={schema}
              onChange={(next) => edit({ schema: next, messageName: undefined })}
            />
            {names.length > 1 && (
              <Choice
                label={`${label} message`}
                options={names.map((name) => [name, name])}
                value={messageName ?? found?.messageName}
                onChange={(next) => edit({ messageName: next })}
              />
            )}
            <button
              type="button"
              aria-label={`Insert an example ${part}`}
              disabled={!found}
              onClick={() => edit({ text: indentedJson(found!.json) })}
            >
              Insert an example
            </button>
          </div>
          <small role="status" class={error || found === null ? 'bad' : undefined}>
            {found === undefined && (error ?? 'Looking for the schema…')}
            {found === null && `There is no subject or schema id ${visible(schema)}.`}
            {found &&
              (original
                ? `Decoded with ${typeTitles[found.type]} schema ${found.id}. Unless you edit it, the same bytes are sent.`
                : `The JSON is checked and encoded with ${typeTitles[found.type]} schema ${found.id}.`)}
            {!original &&
              start.headers?.some(({ key }) => key === header) &&
              ` The id goes in front of the data, and the header ${header} is left out.`}
          </small>
        </div>
      )}
    </>
  )
  return { fields, input }
}

function asBase64(draft: Draft): Draft {
  if (draft.encoding === 'base64') return draft
  return draftOf(
    null,
    btoa(Array.from(new TextEncoder().encode(draft.text), (byte) => String.fromCharCode(byte)).join('')),
  )
}

interface DraftProps {
  readonly label: string
  readonly rows?: number
  readonly encodings: readonly (readonly [string, string])[]
  readonly draft: Draft
  onChange(draft: Draft): void
}

function DraftField({ label, rows = 1, encodings, draft, onChange }: DraftProps) {
  const isNull = draft.encoding === 'null'
  return (
    <>
      <label class={rows > 4 ? 'field wide' : 'field'}>
        {label}
        <textarea
          rows={rows}
          spellcheck={false}
          value={isNull ? '' : draft.text}
          onInput={(event) =>
            onChange({ ...draft, text: event.currentTarget.value, encoding: isNull ? 'text' : draft.encoding })
          }
        />
      </label>
      <Choice
        label={`${label} as`}
        options={encodings}
        value={draft.encoding}
        onChange={(encoding) => onChange({ ...draft, encoding })}
      />
    </>
  )
}
