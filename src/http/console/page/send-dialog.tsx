import { useState } from 'preact/hooks'
import type { Message } from '../api/preview.ts'
import { indentedJson } from './bytes.tsx'
import { usePolled } from './calls.ts'
import { type Change, Confirm } from './dialogs.tsx'
import { areaText, type Draft, draftOf, edited, fieldOf, withEncoding } from './draft.ts'
import { visible, wholeNumberIn } from './format.ts'
import { Choice, Field } from './parts.tsx'
import { typeTitles } from './schema-dialog.tsx'
import { useShownTopic } from './shown-topic.ts'

type Part = 'key' | 'value'
type Start = Partial<Message> & { readonly topic: string; readonly topicId?: string | undefined }

const headerEncodings = Object.entries({ text: 'Text', base64: 'Base64', null: 'Null' })
const partEncodings = headerEncodings.toSpliced(1, 0, ['schema', 'Schema'])

function partDraftOf(start: Start, part: Part): Draft {
  const original = draftOf(start[part], start[`${part}Base64`])
  const decoded = start.decoded?.[part]
  if (decoded?.json === undefined || decoded.json.endsWith('…')) return original
  return {
    text: indentedJson(decoded.json),
    encoding: 'schema',
    isNull: false,
    schema: decoded.schema.split(' ').at(-1)!,
    original,
  }
}

/** `Avro schema 3` */
function titleOf({ decoded }: Start, part: Part): string | undefined {
  const found = decoded?.[part]
  return found?.json === undefined ? undefined : found.schema
}

/** `start` fills in the form. Without an offset it is a new message, which starts with the topic's schemas. */
export function SendDialog({ start }: { start: Start }) {
  const [topicText, setTopic] = useState(start.topic)
  const topic = topicText.trim()
  const { target, changed } = useShownTopic(topic, topic === start.topic ? start.topicId : undefined)
  const key = usePart(start, 'key', topic)
  const value = usePart(start, 'value', topic)
  const [typedPartition, setPartition] = useState<string>()
  // In the old partition, a message with another key would break that key's order.
  const partition = typedPartition ?? (topic === start.topic && !key.isEdited ? String(start.partition ?? '') : '')
  const [headers, setHeaders] = useState(
    (start.headers ?? []).map((each) => ({
      name: each.key,
      isAdded: false,
      draft: draftOf(each.value, each.valueBase64),
    })),
  )
  const send = async (change: Change) => {
    const unnamed = headers.filter(({ name, isAdded }) => isAdded && name.trim() === '')
    const withValue = unnamed.find(({ draft }) => draft.text !== '')
    if (withValue !== undefined) throw new Error(`Header ${headers.indexOf(withValue) + 1} needs a name`)
    const sent = await change('produce', {
      ...(await target()),
      partition: wholeNumberIn('Partition', partition),
      ...key.input(),
      ...value.input(),
      headers: headers
        .filter((each) => !unnamed.includes(each))
        .map(({ name, draft }) => ({ key: name, ...fieldOf('value', draft) })),
    })
    return `Sent to ${topic}, partition ${sent.partition}, offset ${sent.offset}`
  }
  return (
    <Confirm
      title="Send a message"
      verb="Send"
      isWide
      isDisabled={key.isLooking || value.isLooking}
      changed={changed}
      buttons={
        <button type="button" onClick={() => setHeaders([...headers, { name: '', isAdded: true, draft: draftOf('') }])}>
          Add header
        </button>
      }
      onConfirm={send}
    >
      <div class="row">
        <Field
          label="Topic"
          value={topicText}
          onChange={(next) => {
            setTopic(next)
            setPartition(undefined)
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
    </Confirm>
  )
}

/** The controls of the key or the value, and its part of the input of `produce`. */
function usePart(start: Start, part: Part, topic: string) {
  const [first] = useState(() => partDraftOf(start, part))
  const [stored, setDraft] = useState(first)
  // A decoded part that is sent elsewhere takes the schema of that topic, if there is one.
  const isMoved = topic !== start.topic && first.schema !== undefined && !stored.isChosen && !stored.isNull
  const ofTopic = usePolled('schemaExample', { part, schema: `${topic}-${part}` }, { isDue: isMoved, isOnce: true })
  const otherId = isMoved ? ofTopic.data?.found?.id : undefined
  const hasOtherSchema = otherId !== undefined && String(otherId) !== first.schema
  const typed = hasOtherSchema ? { ...stored, schema: `${topic}-${part}`, original: undefined } : stored
  const label = part === 'key' ? 'Key' : 'Value'
  const { schema = `${topic}-${part}`, messageName, original } = typed
  const isNew = start.offset === undefined
  // Raw JSON among the records of a schema would stop the topic's consumers.
  const followsTopic =
    !typed.isChosen && typed.encoding === 'text' && (isNew || (topic !== start.topic && !typed.isNull))
  // The original bytes tell which Protobuf message they are.
  const isProtobuf = titleOf(start, part)?.startsWith('Protobuf')
  const record = isProtobuf &&
    first.original &&
    schema === first.schema && { ...fieldOf(part, first.original), headers: start.headers }
  const question = { part, schema, messageName, ...record }
  const isDue = (typed.encoding === 'schema' && !typed.isNull) || followsTopic
  const polled = usePolled('schemaExample', { ...question, schema: schema.trim() }, { isDue, isOnce: true })
  const { data, error, isCurrent } = polled
  const found = error === undefined ? data?.found : undefined
  const example = isNew && typed === first && found ? { text: indentedJson(found.json), isNull: false } : {}
  const draft = followsTopic && found ? { ...typed, ...example, encoding: 'schema' } : typed
  const usesSchema = draft.encoding === 'schema' && !draft.isNull

  const input = (): object => {
    if (isMoved && ofTopic.error !== undefined) throw new Error(ofTopic.error)
    if (!usesSchema || original) return fieldOf(part, (usesSchema && original) || draft)
    // A guess could encode the text as another Protobuf message.
    if (record && found === undefined) throw new Error(error)
    // The id is that of the schema which the dialog names. The subject may have a later one by now.
    const name = found ? String(found.id) : schema.trim()
    return { [part]: draft.text, [`${part}Schema`]: name, [`${part}Message`]: messageName ?? found?.messageName }
  }
  const edit = (changes: Partial<Draft>) => setDraft({ ...draft, ...changes, isChosen: true, original: undefined })
  const onChange = (next: Draft) => {
    if (next.isChosen) return setDraft(next)
    // An empty key would send all such messages to one partition.
    const isNull = next.isNull || (part === 'key' && next.text === '')
    setDraft({ ...next, isNull, encoding: stored.encoding, ...(first.schema && { schema: first.schema }) })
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
      {followsTopic && error && (
        <small class="bad">
          It is not known whether {visible(topic)} has a schema. {error}
        </small>
      )}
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
              onClick={() => onChange({ ...draft, text: indentedJson(found!.json), original: undefined })}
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
  const isEdited =
    original === undefined ? first.original !== undefined || usesSchema || !isSameBytes(draft, first) : draft.isNull
  return { fields, input, isEdited, isLooking: (isDue && !isCurrent) || (isMoved && !ofTopic.isCurrent) }
}

function isSameBytes(draft: Draft, first: Draft): boolean {
  const [now, before] = [draft, first].map((each) => (each.isNull ? null : withEncoding(each, 'base64')?.text))
  return now === before
}

interface DraftProps {
  readonly label: string
  readonly rows?: number
  readonly encodings: readonly (readonly [string, string])[]
  readonly draft: Draft
  onChange(draft: Draft): void
}

function DraftField({ label, rows = 1, encodings, draft, onChange }: DraftProps) {
  const [isRefused, setRefused] = useState(false)
  const type = ({ value, selectionEnd }: HTMLTextAreaElement) => {
    setRefused(false)
    const text = draft.isNull ? value : edited(draft.text, value, selectionEnd)
    const isCopy = draft.isCopy === true && !draft.isNull && text !== ''
    onChange({ ...draft, text, isNull: false, isCopy, original: undefined })
  }
  const choose = (choice: string) => {
    const next = withEncoding(draft, choice)
    setRefused(next === undefined)
    onChange(next ?? { ...draft })
  }
  return (
    <>
      <label class={rows > 4 ? 'field wide' : 'field'}>
        {label}
        <textarea
          rows={rows}
          spellcheck={false}
          value={draft.isNull ? '' : areaText(draft.text)}
          onInput={(event) => type(event.currentTarget)}
        />
      </label>
      <Choice
        label={`${label} as`}
        options={encodings}
        value={draft.isNull ? 'null' : draft.encoding}
        onChange={choose}
      />
      {isRefused && (
        <small class="bad whole" role="alert">
          These bytes are not UTF-8, so they stay in Base64. To write text in their place, clear the field first.
        </small>
      )}
    </>
  )
}
