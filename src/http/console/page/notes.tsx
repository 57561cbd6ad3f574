import { useEffect } from 'preact/hooks'
import { Prose } from './parts.tsx'
import { Signal, useSignal } from './signal.ts'

interface Note {
  readonly text: string
  readonly tone: 'good' | 'warn' | 'bad'
}

const noteMs = 8000
const notes = new Signal<readonly Note[]>([])

/** Reports the result of an action. The note outlasts a change of screen, and one about a failure stays until it is dismissed. */
export function announce(text: string, tone: Note['tone'] = 'good'): void {
  notes.value = [...notes.value.filter((note) => note.tone !== 'good'), { text, tone }]
}

function remove(note: Note | undefined): void {
  notes.value = notes.value.filter((each) => each !== note)
}

export function Notes() {
  const shown = useSignal(notes)
  const passing = shown.find(({ tone }) => tone === 'good')
  useEffect(() => {
    const timer = passing && setTimeout(() => remove(passing), noteMs)
    return () => clearTimeout(timer)
  }, [passing])
  return (
    <div class="toast part" role="status">
      {shown.map((note) => (
        <p key={note} class={`notice ${note.tone}`}>
          <Prose text={note.text} />{' '}
          {note !== passing && (
            <button type="button" class="small" onClick={() => remove(note)}>
              Dismiss
            </button>
          )}
        </p>
      ))}
    </div>
  )
}
