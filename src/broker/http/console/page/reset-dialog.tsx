import { useState } from 'preact/hooks'
import type { GroupDescription, OffsetReset } from '../../../../client/engine/index.ts'
import { call, useAction } from './calls.ts'
import { counted, numberText } from './format.ts'
import { Choice, Dialog, Field, Form, Problem } from './parts.tsx'
import { positionHint, zoned } from './position.ts'
import { partitionOrder, Table } from './table.tsx'

const targets = Object.entries({ beginning: 'The beginning', end: 'The end', '': 'An offset or a time' })

export function ResetDialog({
  group: { groupId: group, offsets, members },
  onClose,
}: {
  group: GroupDescription
  onClose(): void
}) {
  const [form, setForm] = useState({ topic: '', target: 'beginning', position: '' })
  const [preview, setPreview] = useState<{ form: object; plan: readonly OffsetReset[] }>()
  const { error, run } = useAction()
  // Any edit withdraws the preview.
  const plan = preview?.form === form ? preview.plan : undefined
  const show = async () =>
    setPreview({
      form,
      plan: await call('previewReset', {
        group,
        topic: form.topic || undefined,
        to: form.target || zoned(form.position),
      }),
    })
  const apply = async () => {
    await call('resetOffsets', { group, offsets: plan })
    onClose()
  }
  return (
    <Dialog title="Reset offsets" onClose={onClose}>
      <Form layout="row" onSubmit={() => run(show)}>
        <Choice
          label="Topic"
          value={form.topic}
          onChange={(topic) => setForm({ ...form, topic })}
          options={[['', 'All topics'], ...new Set(offsets.map(({ topic }) => topic)).entries()]}
        />
        <Choice
          label="Move to"
          value={form.target}
          onChange={(target) => setForm({ ...form, target })}
          options={targets}
        />
        {form.target === '' && (
          <Field
            label="Position"
            hint={positionHint}
            value={form.position}
            onChange={(position) => setForm({ ...form, position })}
          />
        )}
        <button type="submit">Preview</button>
      </Form>
      {members.length > 0 && (
        <p class="notice warn">
          The group has {counted(members.length, 'member')}. Stop its consumers before the reset.
        </p>
      )}
      <Problem text={error} />
      {plan && (
        <>
          <Table
            label="Preview"
            rows={plan}
            columns={[
              {
                title: 'Partition',
                class: 'wrap',
                value: partitionOrder,
                cell: (row) => `${row.topic}-${row.partition}`,
              },
              { title: 'Now', class: 'number', value: ({ committedOffset }) => committedOffset },
              { title: 'New', class: 'number', value: ({ newOffset }) => newOffset },
              {
                title: 'Effect',
                value: (row) => row.newOffset - (row.committedOffset ?? row.newOffset),
                cell: effectOf,
              },
            ]}
          />
          <div class="bar">
            <button
              type="button"
              class="primary"
              disabled={members.length > 0 || plan.length === 0}
              onClick={() => run(apply)}
            >
              Reset {counted(plan.length, 'partition')}
            </button>
          </div>
        </>
      )}
    </Dialog>
  )
}

function effectOf({ committedOffset, newOffset }: OffsetReset): string {
  if (committedOffset === null) return 'First commit'
  const step = newOffset - committedOffset
  if (step === 0) return 'None'
  return step > 0 ? `Skips ${numberText(step)}` : `Reads ${numberText(-step)} again`
}
