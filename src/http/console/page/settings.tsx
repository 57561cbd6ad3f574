import { useState } from 'preact/hooks'
import type { ConfigEntry, ConfigEntrySource } from '../../../client/engine/index.ts'
import { ungrouped } from '../../../foundation/base/typed-input/index.ts'
import { call, usePolled } from './calls.ts'
import { Action, type Change, Confirm } from './dialogs.tsx'
import { inUnits, sentences, visible } from './format.ts'
import { Badge, Check, Field, Loaded, Problem } from './parts.tsx'
import { useShownTopic } from './shown-topic.ts'
import { Table } from './table.tsx'

/** In the order of precedence. */
const origins: Record<ConfigEntrySource, string> = {
  topic: 'This topic',
  group: 'This group',
  broker: 'This broker',
  'all brokers': 'All brokers',
  start: 'Set at start',
  other: 'Other',
  default: 'Default',
}

const rank = ({ source }: ConfigEntry) => Object.keys(origins).indexOf(source)

/** A lower value of these, or another policy, lets the broker delete messages that it keeps now. */
const retentionKeys = ['retention.ms', 'retention.bytes', 'cleanup.policy']

export function Settings({ of }: { of: { topic: string } | { broker: number } }) {
  const settings = usePolled('settings', of)
  const [filter, setFilter] = useState('')
  const edit = (entry: ConfigEntry) =>
    'topic' in of &&
    !entry.readOnly && (
      <Action label="Edit" name={`Edit ${entry.key}`} tone="small">
        <EditSetting topic={of.topic} entry={entry} />
      </Action>
    )
  return (
    <>
      <div class="row">
        <Field label="Filter" value={filter} onChange={setFilter} hint="retention" />
      </div>
      <Loaded from={settings}>
        {(entries) => (
          <Table
            label="Settings"
            empty="No setting matches."
            keyOf={({ key }) => key}
            rows={entries
              .filter(({ key }) => key.includes(filter.trim().toLowerCase()))
              .sort((left, right) => rank(left) - rank(right))}
            columns={[
              {
                title: 'Setting',
                class: 'wrap half',
                value: ({ key }) => key,
                cell: ({ key, documentation }) => (
                  <>
                    <code>{key.split(/(?<=\.)/).map((part, index) => [part, <wbr key={index} />])}</code>
                    <small class="minor">{documentation}</small>
                  </>
                ),
              },
              {
                title: 'Value',
                class: 'wrap',
                value: ({ value }) => value?.padStart(/^\d+$/.test(value) ? 20 : 0, '0'),
                cell: ({ key, value, sensitive }) =>
                  sensitive ? (
                    <Badge>Hidden</Badge>
                  ) : (
                    <>
                      <code>{visible(value ?? '–')}</code>
                      <small>{inUnits(key, value)}</small>
                    </>
                  ),
              },
              {
                title: 'Origin',
                value: rank,
                cell: (entry) => (
                  <div class="bar apart">
                    <div>
                      <Badge tone={entry.source === 'default' ? 'plain' : 'accent'}>{origins[entry.source]}</Badge>
                      {entry.synonyms[0]?.key !== entry.key && <small class="minor">{entry.synonyms[0]?.key}</small>}
                    </div>
                    {edit(entry)}
                  </div>
                ),
              },
            ]}
          />
        )}
      </Loaded>
    </>
  )
}

interface EditProps {
  readonly topic: string
  readonly entry: ConfigEntry
}

function EditSetting({ topic, entry: { key, value, source, documentation, synonyms } }: EditProps) {
  const [text, setText] = useState(value ?? '')
  const [isInherited, setInherited] = useState(false)
  // The console writes numbers with commas.
  const next = isInherited ? null : /^-?\d+$/.test(value ?? '') ? ungrouped(text.trim()) : text.trim()
  const { target, changed } = useShownTopic(topic)
  const now = usePolled('settings', { topic }).data?.find((entry) => entry.key === key)
  const [warned, setWarned] = useState<{ next: string | null; warnings: readonly string[] }>()
  const warnings = warned?.next === next ? warned.warnings : []
  const isChanged = source !== 'topic' || next !== value
  // The broker's setting may have another name and unit, as log.retention.hours has.
  const inherited = synonyms.find((each) => each.source !== 'topic')
  const save = async (change: Change) => {
    const setting = { ...(await target()), key, value: next }
    if (warnings.length === 0) {
      const found = await call('previewAlterTopic', setting).catch((error: Error) => [
        `Could not check which partitions this would stop: ${error.message}`,
      ])
      setWarned({ next, warnings: found })
      if (found.length > 0) return undefined
    }
    await change('alterTopic', setting)
    return `Changed ${key} of ${topic}`
  }
  return (
    <Confirm
      title="Change a setting?"
      verb={warnings.length > 0 ? 'Change it anyway' : 'Change the setting'}
      isDestructive={warnings.length > 0}
      isDisabled={!isChanged}
      onConfirm={save}
      changed={changed || (now && now.value !== value && `${key} is ${visible(now.value ?? '') || 'empty'} now.`)}
    >
      <p class="muted">{documentation}</p>
      {!isInherited && <Field label={key} value={text} onChange={setText} />}
      {source === 'topic' && <Check label="Use the broker's value" value={isInherited} onChange={setInherited} />}
      <p role="status">
        For <b>{topic}</b>, from {valueText(key, value)} to{' '}
        {next !== null ? (
          valueText(key, next)
        ) : inherited ? (
          <>
            {inherited.key} = {valueText(inherited.key, inherited.value)}
          </>
        ) : (
          'the default'
        )}
        .
      </p>
      {retentionKeys.includes(key) && (
        <p class="notice warn">Messages that the new value does not keep are deleted for good.</p>
      )}
      <Problem text={sentences(...warnings)} />
    </Confirm>
  )
}

function valueText(key: string, value: string | null) {
  const units = inUnits(key, value)
  return (
    <b>
      {visible(value ?? '') || 'empty'}
      {units && ` (${units})`}
    </b>
  )
}
