import { useRef, useState } from 'preact/hooks'
import type { RecordJson } from '../../../client/engine/index.ts'
import { Dialog } from './dialogs.tsx'
import { jsonLines, kafkajsLimitsOf, producerCall } from './fixture.ts'
import { counted } from './format.ts'
import { Choice } from './parts.tsx'
import { copyText } from './transfer.ts'

const formats = Object.entries({ code: 'JavaScript for kafkajs', lines: 'JSON lines for rookery produce --json' })

export function FixtureDialog({ records }: { records: readonly RecordJson[] }) {
  const [format, setFormat] = useState('code')
  const [note, setNote] = useState('')
  const area = useRef<HTMLTextAreaElement>(null)
  const text = format === 'code' ? producerCall(records) : jsonLines(records)
  const copy = async () => {
    if (await copyText(text)) return setNote('Copied')
    area.current?.select()
    setNote('Press Ctrl-C to copy the selected text')
  }
  return (
    <Dialog title={`Test fixture of ${counted(records.length, 'message')}`}>
      <div class="row">
        <Choice
          label="Format"
          options={formats}
          value={format}
          onChange={(next) => {
            setFormat(next)
            setNote('')
          }}
        />
      </div>
      {format === 'code' &&
        kafkajsLimitsOf(records).map((limit) => (
          <p key={limit} class="notice warn">
            {limit} The JSON lines keep the headers as they are.
          </p>
        ))}
      <textarea ref={area} aria-label="Fixture" readOnly rows={14} value={text} />
      <div class="bar">
        <span role="status">{note}</span>
        <button type="button" class="primary" onClick={copy}>
          Copy
        </button>
      </div>
    </Dialog>
  )
}
