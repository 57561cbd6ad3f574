/**
 * A dialog acts on what it showed when it opened. So it is not part of the screen, whose rows come and go: `openDialog` takes
 * it with the props of that moment, and `DialogHost` draws it until the visitor closes it or goes to another address.
 */
import { type ComponentChildren, createContext, type VNode } from 'preact'
import { useContext, useId, useLayoutEffect, useRef, useState } from 'preact/hooks'
import { CallError, change, useAction } from './calls.ts'
import { sentences } from './format.ts'
import { announce } from './notes.tsx'
import { Field, Form, type Parent, Problem, ReadOnly } from './parts.tsx'
import { access } from './session.ts'
import { Signal, useSignal } from './signal.ts'

interface Opened {
  readonly id: number
  readonly content: VNode
  /** The element that had the focus. */
  readonly opener: Element | null
}

const opened = new Signal<Opened | undefined>(undefined)
/** Whether closing the dialog would lose input. `leaving`: the visitor is asked too, and wanted to go to another address. */
const draft = new Signal<'none' | 'typed' | 'closing' | 'leaving'>('none')
const DialogId = createContext(0)
let lastId = 0

/** It replaces the dialog that is open. One that comes late, after a response, must not. */
export function openDialog(content: VNode, { mayReplace = true } = {}): void {
  if (opened.value !== undefined && !mayReplace) return
  draft.value = 'none'
  opened.value = { id: ++lastId, content, opener: opened.value?.opener ?? document.activeElement }
}

export function closeDialog(): void {
  draft.value = 'none'
  opened.value = undefined
}

// This listener comes before that of `useAddress`, and so can keep the screen.
addEventListener('hashchange', (event) => {
  if (draft.value === 'none') return closeDialog()
  event.stopImmediatePropagation()
  // The address that the visitor wanted is now the previous one.
  history.pushState(null, '', event.oldURL)
  draft.value = 'leaving'
})
addEventListener('beforeunload', (event) => draft.value === 'none' || event.preventDefault())
// A session that has only expired leaves a draft in place for the next one.
access.subscribe(() => access.value === 'left' && closeDialog())

export function DialogHost() {
  const dialog = useSignal(opened)
  const last = useRef(dialog)
  useLayoutEffect(() => {
    const opener = last.current?.opener
    last.current = dialog
    return dialog === undefined && opener instanceof HTMLElement ? returnFocus(opener) : undefined
  }, [dialog])
  return dialog ? (
    <DialogId.Provider key={dialog.id} value={dialog.id}>
      {dialog.content}
    </DialogId.Provider>
  ) : null
}

/** A change often removes the row of its button, a moment later. The heading then gets the focus. */
function returnFocus(opener: HTMLElement): () => void {
  const rescue = () => {
    if (document.activeElement === document.body) document.querySelector('h1')?.focus({ preventScroll: true })
  }
  if (document.activeElement === document.body) opener.focus()
  rescue()
  const observer = new MutationObserver(() => {
    if (opener.isConnected) return
    observer.disconnect()
    rescue()
  })
  observer.observe(document.body, { childList: true, subtree: true })
  return () => observer.disconnect()
}

interface DialogProps extends Parent {
  readonly title: string
  readonly isSmall?: boolean
}

export function Dialog({ title, isSmall, children }: DialogProps) {
  const element = useRef<HTMLDialogElement>(null)
  const id = useId()
  const isShown = useSignal(access) === 'open'
  const isAsking = ['closing', 'leaving'].includes(useSignal(draft))
  useLayoutEffect(() => {
    const dialog = element.current!
    // A browser closes a dialog at the second Escape in a row, whatever the page says.
    const show = () => dialog.open || dialog.showModal()
    if (!isShown) return undefined
    show()
    dialog.querySelector<HTMLElement>('input, select')?.focus()
    dialog.addEventListener('close', show)
    return () => {
      dialog.removeEventListener('close', show)
      dialog.close()
    }
  }, [isShown])
  const onCancel = (event: Event) => {
    event.preventDefault()
    if (draft.value === 'none') closeDialog()
    else draft.value = 'closing'
  }
  const onInput = ({ target }: Event) => {
    if (target instanceof Element && target.closest('form') && !target.closest('[data-no-draft]')) draft.value = 'typed'
  }
  return (
    <dialog
      ref={element}
      class={isSmall ? 'compact' : undefined}
      aria-labelledby={id}
      onCancel={onCancel}
      onInput={onInput}
    >
      <div class="heading">
        <h2 id={id}>{title}</h2>
        <button type="button" onClick={onCancel}>
          Close
        </button>
      </div>
      {isAsking && <DiscardQuestion />}
      {children}
    </dialog>
  )
}

function DiscardQuestion() {
  const keepButton = useRef<HTMLButtonElement>(null)
  const [edited] = useState(document.activeElement)
  useLayoutEffect(() => keepButton.current?.focus(), [])
  const keep = () => {
    if (edited instanceof HTMLElement) edited.focus()
    draft.value = 'typed'
  }
  const discard = () => {
    if (draft.value === 'leaving') history.back()
    closeDialog()
  }
  return (
    <div class="notice warn bar" role="alert">
      <span class="grow">Discard what you have typed?</span>
      <button type="button" class="small" ref={keepButton} onClick={keep}>
        Keep editing
      </button>
      <button type="button" class="small" onClick={discard}>
        Discard it
      </button>
    </div>
  )
}

interface ActionProps {
  readonly label: string
  /** The name for a screen reader, if the label alone is ambiguous. */
  readonly name?: string
  readonly tone?: 'primary' | 'danger' | 'small'
  /** The dialog. It is drawn only after a click, with the props that it has then. */
  readonly children: VNode
}

/** A button that opens the dialog of a change. A read-only console does not show it. */
export function Action({ label, name, tone, children }: ActionProps) {
  if (useContext(ReadOnly)) return null
  return (
    <button type="button" class={tone} aria-label={name} aria-haspopup="dialog" onClick={() => openDialog(children)}>
      {label}
    </button>
  )
}

/** Makes one change on the node. */
export type Change = typeof change

/** The note that reports a change, and perhaps the address to go to. Undefined keeps the dialog open, to ask again. */
type Outcome = string | { readonly note: string; readonly address: string } | undefined

interface ConfirmProps extends Parent, Pick<DialogProps, 'title'> {
  /** The label of the button that makes the change. */
  readonly verb: string
  readonly isWide?: boolean
  readonly isDestructive?: boolean
  readonly isDisabled?: boolean
  /** A name that the visitor has to type first. */
  readonly typed?: string
  /** Says how the dialog's subject differs by now from what the dialog shows. */
  readonly changed: string | false | undefined
  /** More buttons. */
  readonly buttons?: ComponentChildren
  onConfirm(change: Change): Promise<Outcome>
}

/** Asks before a change, and shows that it waits. If the change fails or may have failed, the dialog stays open and says so. */
export function Confirm(props: ConfirmProps) {
  const { title, verb, isWide, isDestructive, isDisabled, typed, changed, buttons, onConfirm, children } = props
  const id = useContext(DialogId)
  const [text, setText] = useState('')
  const { error, isRunning, run, dismiss } = useAction()
  const submitButton = useRef<HTMLButtonElement>(null)
  useLayoutEffect(() => {
    // A preview or an error may have pushed the end of the dialog out of sight.
    if (document.activeElement === submitButton.current) submitButton.current?.scrollIntoView({ block: 'nearest' })
  }, [isRunning])
  // Another tab may turn on the read-only mode while this dialog is open.
  const isReadOnly = useContext(ReadOnly)
  const isReady = !isDisabled && !isReadOnly && (typed === undefined || text.trim() === typed)
  const confirm = async () => {
    // The fields are disabled meanwhile, and would lose the focus.
    submitButton.current?.focus()
    // The visitor may close this dialog before the response comes, and open another.
    const isOpen = () => opened.value?.id === id
    // Input that is on its way, or may have arrived, is no draft any more.
    const send: Change = async (name, input) => {
      const hadDraft = isOpen() && draft.value !== 'none'
      if (hadDraft) draft.value = 'none'
      return await change(name, input).catch((failure: Error) => {
        if (hadDraft && isOpen() && failure instanceof CallError) draft.value = 'typed'
        throw failure
      })
    }
    const outcome = await onConfirm(send).catch((failure: Error) => {
      if (!isOpen()) announce(sentences(title, failure.message), 'bad')
      throw failure
    })
    if (outcome === undefined) {
      if (!isOpen()) announce(sentences(title, 'Nothing was changed.'), 'warn')
      return
    }
    announce(typeof outcome === 'string' ? outcome : outcome.note)
    if (!isOpen()) return
    closeDialog()
    if (typeof outcome !== 'string') location.hash = outcome.address
  }
  return (
    <Dialog title={title} isSmall={!isWide}>
      <Form onSubmit={() => isReady && run(confirm)} onInput={dismiss}>
        <fieldset class="stack" disabled={isRunning}>
          {children}
          {typed !== undefined && (
            <div data-no-draft>
              <Field label="Type the name to confirm" value={text} onChange={setText} />
            </div>
          )}
        </fieldset>
        {changed && !isRunning && (
          <p class="notice warn" role="alert">
            <b>Changed since you opened this:</b> {changed}
          </p>
        )}
        <Problem text={error} />
        <div class="bar">
          <span class="muted grow" role="status">
            {isRunning ? 'Waiting for the node…' : isReadOnly && 'The console is read-only.'}
          </span>
          {!isRunning && buttons}
          <button
            type="submit"
            ref={submitButton}
            class={isDestructive ? 'primary danger' : 'primary'}
            disabled={!isReady && !isRunning}
            aria-disabled={isRunning}
            // A double click must not answer a second question too.
            onClick={(event) => event.detail > 1 && event.preventDefault()}
          >
            {verb}
          </button>
        </div>
      </Form>
    </Dialog>
  )
}
