import { type ComponentChildren, createContext } from 'preact'
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { link, type Params } from './address.ts'
import { type Polled, useAction } from './calls.ts'
import { visible } from './format.ts'

export const ReadOnly = createContext(true)

/** Reports the result of an action. The note outlasts a change of screen. */
export const Announce = createContext<(note: string) => void>(() => undefined)

interface Parent {
  readonly children?: ComponentChildren
}

/** The title of a screen, with its actions. It takes the focus, so that a screen reader announces the new screen. */
export function Heading({ title, kind, children }: Parent & { title: string; kind?: string }) {
  const element = useRef<HTMLHeadingElement>(null)
  useLayoutEffect(() => {
    document.title = `${visible(title)} · Rookery`
    element.current?.focus()
  }, [title])
  return (
    <div class="heading">
      <h1 ref={element} tabIndex={-1}>
        {kind && <span class="muted">{kind} </span>}
        {visible(title)}
      </h1>
      {children && <div class="bar start">{children}</div>}
    </div>
  )
}

interface TabsProps {
  readonly label: string
  /** Their titles by name. */
  readonly tabs: Readonly<Record<string, ComponentChildren>>
  readonly current: string
  readonly params?: Params
  /** The one screen of all tabs, which gets the name as `tab`. Without it, each name is that of a screen. */
  readonly screen?: string
}

export function Tabs({ label, tabs, current, params, screen }: TabsProps) {
  return (
    <nav aria-label={label} class="tabs">
      {Object.entries(tabs).map(([name, title]) => (
        <a
          key={name}
          href={screen === undefined ? link(name, params) : link(screen, { ...params, tab: name })}
          aria-current={name === current}
        >
          {title}
        </a>
      ))}
    </nav>
  )
}

export function Problem({ text }: { text: string | null | undefined }) {
  return text ? (
    <p class="notice bad" role="alert">
      {text}
    </p>
  ) : null
}

export function Loaded<T>({
  from: { data, error },
  children,
}: {
  from: Polled<T>
  children: (data: T) => ComponentChildren
}) {
  return (
    <>
      <Problem text={error && data !== undefined ? `${error}. The figures below are out of date.` : error} />
      {data === undefined ? !error && <p class="empty">Loading…</p> : children(data)}
    </>
  )
}

export function Badge({ tone = 'plain', children }: Parent & { tone?: 'good' | 'warn' | 'bad' | 'accent' | 'plain' }) {
  return <span class={`badge ${tone}`}>{children}</span>
}

export function Meter({
  label,
  part,
  whole,
  tone = 'accent',
}: {
  label: string
  part: number
  whole: number
  tone?: string
}) {
  const percent = whole > 0 ? Math.min(100, Math.floor((100 * part) / whole)) : 100
  return (
    <span class="meter">
      <progress class={tone} aria-label={label} max={100} value={percent} /> {percent}%
    </span>
  )
}

/** Our own text, in which backticks enclose commands. */
export function Prose({ text }: { text: string }) {
  return (
    <>
      {text.split('`').map((part, index) =>
        index % 2 === 1 ? (
          <code key={index} class="command">
            {part}
          </code>
        ) : (
          part
        ),
      )}
    </>
  )
}

export function Facts({ facts }: { facts: Record<string, ComponentChildren> }) {
  return (
    <dl class="facts">
      {Object.entries(facts).map(([name, value]) => (
        <div key={name}>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  )
}

export function Dialog({
  title,
  isSmall,
  onClose,
  children,
}: Parent & { title: string; isSmall?: boolean; onClose(): void }) {
  const element = useRef<HTMLDialogElement>(null)
  const id = useId()
  useLayoutEffect(() => {
    const dialog = element.current!
    dialog.showModal()
    dialog.querySelector<HTMLElement>('input, select')?.focus()
    // Closing returns the focus to where it was. Removing the element would not.
    return () => dialog.close()
  }, [])
  return (
    <dialog ref={element} class={isSmall ? 'compact' : undefined} aria-labelledby={id} onCancel={onClose}>
      <div class="heading">
        <h2 id={id}>{title}</h2>
        <button type="button" onClick={onClose}>
          Close
        </button>
      </div>
      {children}
    </dialog>
  )
}

interface ActionProps {
  readonly label: string
  /** The name for a screen reader, if the label alone is ambiguous. */
  readonly name?: string
  readonly tone?: 'primary' | 'danger' | 'small'
  children(close: () => void): ComponentChildren
}

/** A button that opens the dialog of a change. A read-only console does not show it. */
export function Action({ label, name, tone, children }: ActionProps) {
  const [isOpen, setOpen] = useState(false)
  if (useContext(ReadOnly)) return null
  return (
    <>
      <button type="button" class={tone} aria-label={name} onClick={() => setOpen(true)}>
        {label}
      </button>
      {isOpen && children(() => setOpen(false))}
    </>
  )
}

interface ConfirmProps extends Parent {
  readonly title: string
  /** The label of the button that makes the change. */
  readonly verb: string
  readonly isDestructive?: boolean
  readonly isDisabled?: boolean
  /** A name that the visitor has to type first. */
  readonly typed?: string
  /** Makes the change, and returns the note that reports it. Without a note, the dialog stays open to ask again. */
  onConfirm(): Promise<string | undefined>
  onClose(): void
}

/** Asks before a change. If the change fails, the dialog stays open and says why. */
export function Confirm({ title, verb, isDestructive, isDisabled, typed, onConfirm, onClose, children }: ConfirmProps) {
  const announce = useContext(Announce)
  const [text, setText] = useState('')
  const { error, run, dismiss } = useAction()
  const isReady = !isDisabled && (typed === undefined || text.trim() === typed)
  const confirm = async () => {
    const note = await onConfirm()
    if (note === undefined) return
    announce(note)
    onClose()
  }
  return (
    <Dialog title={title} isSmall onClose={onClose}>
      <Form onSubmit={() => isReady && run(confirm)} onInput={dismiss}>
        {children}
        {typed !== undefined && <Field label="Type the name to confirm" value={text} onChange={setText} />}
        <Problem text={error} />
        <div class="bar">
          <button type="submit" class={isDestructive ? 'primary danger' : 'primary'} disabled={!isReady}>
            {verb}
          </button>
        </div>
      </Form>
    </Dialog>
  )
}

export function Form({
  onSubmit,
  onInput,
  layout = 'stack',
  children,
}: Parent & { onSubmit(): void; onInput?: () => void; layout?: 'stack' | 'row' }) {
  return (
    <form
      class={layout}
      onInput={onInput}
      onSubmit={(event) => {
        event.preventDefault()
        onSubmit()
      }}
    >
      {children}
    </form>
  )
}

interface Control<T> {
  readonly label: string
  readonly value: T | undefined
  onChange(value: T): void
}

export function Field({
  label,
  value = '',
  onChange,
  hint,
  isNumber,
  isSecret,
}: Control<string> & { hint?: string; isNumber?: boolean; isSecret?: boolean }) {
  return (
    <label class={isNumber ? 'field narrow' : 'field'}>
      {label}
      <input
        type="text"
        value={value}
        placeholder={hint}
        autocapitalize="off"
        spellcheck={false}
        {...(isSecret && ({ type: 'password' } as object))}
        {...(isNumber && { inputMode: 'numeric', pattern: '\\d+', title: 'A whole number' })}
        onInput={(event) => onChange(event.currentTarget.value)}
      />
    </label>
  )
}

/** `options` are pairs of value and text. */
export function Choice({
  label,
  value,
  onChange,
  options,
}: Control<string> & { options: readonly (readonly [string, string])[] }) {
  return (
    <label class="field fit">
      {label}
      <select value={value} onChange={(event) => onChange(event.currentTarget.value)}>
        {options.map(([key, text]) => (
          <option key={key} value={key}>
            {text}
          </option>
        ))}
      </select>
    </label>
  )
}

export function Check({ label, value = false, onChange }: Control<boolean>) {
  return (
    <label class="check">
      <input type="checkbox" checked={value} onChange={(event) => onChange(event.currentTarget.checked)} />
      {label}
    </label>
  )
}
