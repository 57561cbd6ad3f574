import { useState } from 'preact/hooks'
import { link } from './address.ts'
import { indentedJson } from './bytes.tsx'
import { call, type Responses, usePolled } from './calls.ts'
import { type Change, Confirm } from './dialogs.tsx'
import { visible, wholeNumberIn } from './format.ts'
import { useLogin } from './login.tsx'
import { Choice, Field } from './parts.tsx'
import { SchemaDiff } from './schema-diff.tsx'

export const typeTitles = { AVRO: 'Avro', JSON: 'JSON Schema', PROTOBUF: 'Protobuf' }

type Preview = Responses['previewSchema']
type Version = NonNullable<Preview['latest']>

const hints = {
  AVRO: '{ "type": "record", "name": "Order", "fields": [{ "name": "id", "type": "string" }] }',
  JSON: '{ "type": "object", "properties": { "id": { "type": "string" } } }',
  PROTOBUF: 'syntax = "proto3";\nmessage Order { string id = 1; }',
}

interface Props {
  readonly subject: string
  /** The version to start from. Without it, the subject can be edited. */
  readonly from?: Version
}

/** Registers a schema, after a preview: its id is given for ever, and producers may use it at once. */
export function SchemaDialog({ subject, from }: Props) {
  const [form, setForm] = useState(() => ({
    subject,
    type: from?.type ?? 'AVRO',
    text: from === undefined ? '' : from.type === 'PROTOBUF' ? from.text : indentedJson(from.text),
    references: (from?.references ?? []).map((each) => ({ ...each, version: String(each.version) })),
  }))
  const [checked, setChecked] = useState<{ form: object; preview: Preview }>()
  const { login, fields } = useLogin()
  // Any edit withdraws the preview.
  const preview = checked?.form === form ? checked.preview : undefined
  const mayRegister = preview?.sameVersion === null && preview.problems.length === 0
  const name = from ? subject : form.subject.trim()
  const versionNow = usePolled('subject', { subject: name }, { isDue: preview !== undefined })
  const latestNow = versionNow.isCurrent ? versionNow.data?.found?.shown : undefined
  const isOvertaken = preview && latestNow?.isDeleted === false && latestNow.version > (preview.latest?.version ?? 0)

  const schemaOf = () => ({
    ...form,
    subject: name,
    references: form.references.map((each, index) => ({
      name: each.name.trim(),
      subject: each.subject.trim(),
      version: wholeNumberIn(`Version ${index + 1}`, each.version) ?? 0,
    })),
  })
  const check = async () => {
    setChecked({ form, preview: await call('previewSchema', { ...schemaOf(), ...login }) })
    return undefined
  }
  const register = async (change: Change) => {
    const { id, version } = await change('registerSchema', { ...schemaOf(), ...login })
    const note = `Registered version ${version} of ${visible(name)}, with id ${id}`
    return { note, address: link('schema', { subject: name, version: String(version) }) }
  }
  const setReferences = (next: typeof form.references) => setForm({ ...form, references: next })
  return (
    <Confirm
      title={from ? `New version of ${visible(subject)}` : 'New schema'}
      verb={mayRegister ? 'Register' : 'Preview'}
      isWide
      changed={isOvertaken && `Version ${latestNow.version} was registered after this preview.`}
      buttons={
        <button
          type="button"
          onClick={() => setReferences([...form.references, { name: '', subject: '', version: '1' }])}
        >
          Add reference
        </button>
      }
      onConfirm={mayRegister ? register : check}
    >
      <div class="row">
        {from === undefined && (
          <Field
            label="Subject"
            hint="orders-value"
            value={form.subject}
            onChange={(next) => setForm({ ...form, subject: next })}
          />
        )}
        <Choice
          label="Type"
          options={Object.entries(typeTitles)}
          value={form.type}
          onChange={(type) => setForm({ ...form, type: type as Version['type'] })}
        />
      </div>
      <label class="field">
        Schema
        <textarea
          rows={12}
          required
          spellcheck={false}
          placeholder={hints[form.type]}
          value={form.text}
          onInput={(event) => setForm({ ...form, text: event.currentTarget.value })}
        />
      </label>
      {form.references.map((reference, index) => {
        const field = (name: keyof typeof reference) => ({
          value: reference[name],
          onChange: (value: string) => setReferences(form.references.with(index, { ...reference, [name]: value })),
        })
        return (
          <div class="row" key={index}>
            <Field label={`Reference ${index + 1}`} hint="The name in the schema" {...field('name')} />
            <Field label={`Subject ${index + 1}`} {...field('subject')} />
            <Field label={`Version ${index + 1}`} isNumber {...field('version')} />
            <button
              type="button"
              aria-label={`Remove reference ${index + 1}`}
              onClick={() => setReferences(form.references.toSpliced(index, 1))}
            >
              Remove
            </button>
          </div>
        )
      })}
      {fields}
      {preview?.latest && preview.sameVersion === null && (
        <SchemaDiff from={preview.latest} to={{ ...schemaOf(), text: preview.text, isCut: false }} />
      )}
      {preview && <Verdict preview={preview} />}
    </Confirm>
  )
}

function Verdict({ preview: { sameVersion, problems, latest } }: { preview: Preview }) {
  if (sameVersion !== null) {
    return (
      <p class="notice warn" role="alert">
        Version {sameVersion} has this schema already.
      </p>
    )
  }
  if (problems.length > 0) {
    return (
      <div class="notice bad part" role="alert">
        <b>The subject's compatibility level rejects this schema.</b>
        {problems.map((problem) => (
          <p key={problem}>{visible(problem)}</p>
        ))}
      </div>
    )
  }
  return (
    <p class="notice good" role="alert">
      {latest === null
        ? 'The schema is valid, and will be the only version of its subject.'
        : "The schema is valid, and passes the subject's compatibility level."}{' '}
      Producers that use the latest version will write with it.
    </p>
  )
}
