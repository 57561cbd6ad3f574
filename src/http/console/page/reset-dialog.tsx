import { useState } from 'preact/hooks'
import { call, type Responses, usePolled } from './calls.ts'
import { type Change, Confirm } from './dialogs.tsx'
import { counted, numberText, visible } from './format.ts'
import { Choice, Field } from './parts.tsx'
import { positionHint, readPosition } from './position.ts'
import { partitionOrder, Table } from './table.tsx'

type Group = Responses['group']
type Preview = Responses['previewReset']
type Positions = readonly Pick<Group['offsets'][number], 'topic' | 'partition' | 'committedOffset'>[]

const targets = Object.entries({ beginning: 'The beginning', end: 'The end', '': 'An offset or a time' })

/** The present members, since the visitor may stop them while a dialog is open, and whether the group has left `shown`. */
export function useGroupNow(group: Group, shown: Positions = group.offsets) {
  const { data: now = group, isMissing } = usePolled('group', { group: group.groupId })
  const committed = new Map(now.offsets.map((each) => [partitionOrder(each), each.committedOffset]))
  const hasMoved =
    now !== group &&
    ((shown === group.offsets && now.offsets.length !== shown.length) ||
      shown.some((each) => (committed.get(partitionOrder(each)) ?? null) !== each.committedOffset))
  return {
    members: now.members,
    changed: isMissing ? 'The group was deleted.' : hasMoved && 'The group has other offsets now.',
  }
}

export function ResetDialog({ group: shown }: { group: Group }) {
  const { groupId: group, offsets } = shown
  const [form, setForm] = useState({ topic: '', target: 'beginning', position: '' })
  const [checked, setChecked] = useState<Preview & { form: object; meaning: string }>()
  // Any edit withdraws the preview.
  const preview = checked?.form === form ? checked : undefined
  const plan = preview?.resets
  const { members, changed } = useGroupNow(shown, plan ?? [])
  const show = async () => {
    const to = readPosition('Position', form.target || form.position)
    if ('error' in to) throw new Error(to.error)
    const response = await call('previewReset', { group, topic: form.topic || undefined, to: to.text })
    setChecked({ ...response, form, meaning: to.meaning })
    return undefined
  }
  const apply = async (change: Change) => {
    const { partitions } = await change('resetOffsets', { group, offsets: plan })
    return `Reset ${counted(partitions, 'partition')} of ${visible(group)}`
  }
  return (
    <Confirm
      title="Reset offsets"
      verb={plan ? `Reset ${counted(plan.length, 'partition')}` : 'Preview'}
      isWide
      isDisabled={plan !== undefined && (members.length > 0 || plan.length === 0)}
      changed={changed}
      buttons={
        plan &&
        changed && (
          <button type="button" onClick={() => setChecked(undefined)}>
            Start again
          </button>
        )
      }
      onConfirm={plan ? apply : show}
    >
      <div class="row">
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
      </div>
      {members.length > 0 && (
        <p class="notice warn">
          The group has {counted(members.length, 'member')}. Stop its consumers before the reset.
        </p>
      )}
      {preview && (
        <>
          <p>Moves to {preview.meaning}.</p>
          {preview.warning && <p class="notice warn">{preview.warning}</p>}
          <Table
            label="Preview"
            rows={preview.resets}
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
                class: 'wrap free',
                value: (row) => row.newOffset - (row.committedOffset ?? row.newOffset),
                cell: effectOf,
              },
            ]}
          />
        </>
      )}
    </Confirm>
  )
}

function effectOf({ committedOffset, newOffset, deletedCount, jobs }: Preview['resets'][number]): string {
  if (jobs !== undefined) {
    const { skipped, repeated, isExact } = jobs
    const effects = [
      repeated > 0 && `${counted(repeated, 'finished job')} ${repeated === 1 ? 'runs' : 'run'} again`,
      skipped > 0 && `${counted(skipped, 'unfinished job')} ${skipped === 1 ? 'is' : 'are'} skipped`,
    ]
    return effects.flatMap((text) => (text ? (isExact ? text : `Up to ${text}`) : [])).join('. ') || 'None'
  }
  if (committedOffset === null) return 'First commit'
  const step = newOffset - committedOffset - deletedCount
  if (step === 0) return 'None'
  return step > 0 ? `Skips ${numberText(step)}` : `Reads ${numberText(-step)} again`
}
