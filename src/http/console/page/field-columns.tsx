import { useEffect, useMemo, useState } from 'preact/hooks'
import { parseColumns } from '../api/field-query.ts'
import { collectFields, maxColumns, pathText, stringOf } from '../api/json-fields.ts'
import type { Message, Preview } from '../api/preview.ts'
import { call } from './calls.ts'
import { Dialog } from './dialogs.tsx'
import { visible } from './format.ts'
import { Field, Form, Problem } from './parts.tsx'
import type { Column } from './table.tsx'

const maxOfferedFields = 200
const maxSampledRecords = 50

/** The names in a list of columns, or the reason why it is invalid. */
export function columnNamesOf(text: string): { readonly names: readonly string[]; readonly error?: string } {
  try {
    return { names: parseColumns(text).map(pathText) }
  } catch (error) {
    return { names: [], error: (error as Error).message }
  }
}

export function fieldColumns(names: readonly string[], rows: readonly Preview[]): Column<Preview>[] {
  return names.map((name, index) => {
    const cells = rows.flatMap((row) => row.cells?.[index] ?? []).filter((cell) => cell !== 'null')
    const isNumeric = cells.length > 0 && cells.every((cell) => /^-?\d/.test(cell))
    return {
      title: visible(name),
      class: isNumeric ? 'cell number' : 'cell',
      value: (row) => {
        const cell = row.cells?.[index] ?? 'null'
        return cell === 'null' ? null : isNumeric ? Number(cell) : (stringOf(cell) ?? cell)
      },
      cell: (row) => <FieldValue json={row.cells?.[index]} />,
    }
  })
}

/** A string is shown without its quotes. The color tells it from a number. */
function FieldValue({ json }: { json: string | null | undefined }) {
  if (typeof json !== 'string') return <span class="muted">–</span>
  if (json === '""' || json === 'null') return <i class="muted">{json === 'null' ? 'null' : 'empty'}</i>
  const text = stringOf(json)
  const tone = text !== undefined ? 'json-string' : /^[[{]/.test(json) ? undefined : 'json-literal'
  return <code class={tone}>{visible(text ?? json)}</code>
}

interface ColumnsProps {
  readonly columns: string
  readonly records: readonly Preview[]
  onChange(columns: string): void
}

/** Offers the fields of the listed messages. The text field takes any other, and sets the order. */
export function ColumnsDialog({ columns, records, onChange }: ColumnsProps) {
  const [text, setText] = useState(columns)
  const [refusal, setRefusal] = useState<string>()
  const samples = useSamples(records)
  const { names, error } = columnNamesOf(text)
  const edit = (next: string) => {
    setText(next)
    setRefusal(undefined)
  }
  const toggle = (name: string, isOn: boolean) => {
    if (error !== undefined) setRefusal(error)
    else edit((isOn ? [...names, name] : names.filter((each) => each !== name)).join(', '))
  }
  return (
    <Dialog title="Show fields as columns">
      <Form onSubmit={() => (error === undefined ? onChange(names.join(', ')) : setRefusal(error))}>
        <Field label="Columns" hint="amount, customer.name, items[0].sku" value={text} onChange={edit} />
        {samples.size === 0 ? (
          <p class="card empty">The listed messages have no fields. A value needs to be JSON, or to name a schema.</p>
        ) : (
          <fieldset class="card choices" aria-label="Fields of the listed messages">
            {[...samples].map(([name, sample]) => (
              <label key={name} class="check">
                <input
                  type="checkbox"
                  aria-label={visible(name)}
                  checked={names.includes(name)}
                  disabled={names.length === maxColumns && !names.includes(name)}
                  onChange={(event) => toggle(name, event.currentTarget.checked)}
                />
                <span>{visible(name)}</span>
                <span class="sample">
                  <FieldValue json={sample.slice(0, 200)} />
                </span>
              </label>
            ))}
          </fieldset>
        )}
        <Problem text={refusal} />
        <div class="bar">
          {columns !== '' && (
            <button type="button" onClick={() => onChange('')}>
              Show the whole value
            </button>
          )}
          <button type="submit" class="primary">
            Show columns
          </button>
        </div>
      </Form>
    </Dialog>
  )
}

/** A list has only the start of a long value, so one such message is fetched whole. */
function useSamples(records: readonly Preview[]): ReadonlyMap<string, string> {
  const [whole, setWhole] = useState<readonly Message[]>([])
  useEffect(() => {
    const cut = records.find(({ isCut, decoded }) => isCut || decoded?.value?.json?.endsWith('…'))
    if (cut === undefined) return
    const { topic, partition, offset } = cut
    call('message', { topic, partition, offset }).then(
      (message) => setWhole([message]),
      () => undefined, // the fields of its start are still offered
    )
  }, [])
  return useMemo(() => {
    const samples = new Map<string, string>()
    for (const { value, decoded } of [...whole, ...records.slice(0, maxSampledRecords)]) {
      collectFields(decoded?.value?.json ?? value ?? '', samples, maxOfferedFields)
    }
    return samples
  }, [whole, records])
}
