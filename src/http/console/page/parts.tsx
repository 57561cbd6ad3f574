import { type ComponentChildren, createContext } from 'preact'
import { useContext, useLayoutEffect, useRef } from 'preact/hooks'
import { link, type Params } from './address.ts'
import type { Polled } from './calls.ts'
import { Certainty, problemsOf, useCertainty } from './certainty.ts'
import { sentences, visible, withLocalTimes } from './format.ts'

export const ReadOnly = createContext(true)

export interface Parent {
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
      <Prose text={text} />
    </p>
  ) : null
}

/** Draws a response, says what it leaves out, and tells the parts within how certain it is. */
export function Loaded<T>({ from, children }: { from: Polled<T>; children: (data: T) => ComponentChildren }) {
  const { data, error } = from
  return (
    <Certainty.Provider value={useCertainty(from)}>
      <Problem text={error && data !== undefined ? sentences(error, 'The figures below are out of date.') : error} />
      <Problem text={sentences(...problemsOf(from))} />
      {data === undefined ? !error && <p class="empty">Loading…</p> : children(data)}
    </Certainty.Provider>
  )
}

/** Says that there is nothing, if that is certain. `isPartial` is a doubt that only the screen knows of. */
export function Empty({ isPartial, children }: Parent & { isPartial?: boolean | undefined }) {
  const { isComplete } = useContext(Certainty)
  return <div class="card empty">{isComplete && !isPartial ? children : 'None was found so far.'}</div>
}

/** `good` claims health, so it becomes a question while the screen is not current. */
export function Badge({ tone = 'plain', children }: Parent & { tone?: 'good' | 'warn' | 'bad' | 'accent' | 'plain' }) {
  const isInDoubt = !useContext(Certainty).isCurrent && tone === 'good'
  return isInDoubt ? <span class="badge plain">{children}?</span> : <span class={`badge ${tone}`}>{children}</span>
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

/** The node shares its advice with the command line. These commands have a button or a screen here. */
const controls = Object.entries({
  'rookery queues resume': 'Resume',
  'rookery queues clear': 'Clear',
  'rookery groups reset-offsets': 'Reset offsets',
  'rookery topics list': 'Topics',
})

/** Our own text, in which backticks enclose commands. */
export function Prose({ text }: { text: string }) {
  return (
    <>
      {text.split(/`([^`]+)`/).map((part, index) => {
        if (index % 2 === 0) return withLocalTimes(part)
        const [, control] = controls.find(([command]) => part.startsWith(command)) ?? []
        return control !== undefined ? (
          <b key={index}>{control}</b>
        ) : (
          <code key={index} class="command">
            {/* A browser would also break a line at the hyphens of an option. */}
            {part.split(/( )/).map((word, position) =>
              word === ' ' ? (
                word
              ) : (
                <span key={position} class="token">
                  {word}
                </span>
              ),
            )}
          </code>
        )
      })}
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
  secret,
}: Control<string> & { hint?: string; isNumber?: boolean; secret?: 'current-password' | 'new-password' }) {
  return (
    <label class={isNumber ? 'field narrow' : 'field'}>
      {label}
      <input
        type="text"
        value={value}
        placeholder={hint}
        autocapitalize="off"
        spellcheck={false}
        {...(secret && ({ type: 'password', autocomplete: secret } as object))}
        {...(isNumber && { inputMode: 'numeric' })}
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
