import { useState } from 'preact/hooks'
import { suggested } from '../../../foundation/base/suggested-command/index.ts'
import type { Match, Message, Preview } from '../api/preview.ts'
import { link, type Params } from './address.ts'
import { Bytes, binaryOf, hexOf } from './bytes.tsx'
import { callForBytes, type Responses, useAction, usePolled } from './calls.ts'
import { Action, Dialog, openDialog } from './dialogs.tsx'
import { FixtureDialog } from './fixture-dialog.tsx'
import { counted, sizeText, timeText, visible } from './format.ts'
import { Heading, Loaded, Problem } from './parts.tsx'
import { SendDialog } from './send-dialog.tsx'
import { Table } from './table.tsx'
import { copyText, saveFile } from './transfer.ts'

type MessagePosition = Pick<Message, 'topic' | 'partition' | 'offset'> & { readonly topicId?: string | undefined }

const titleOf = ({ partition, offset }: MessagePosition) => `Partition ${partition}, offset ${offset}`

/** One message at an address of its own. */
export function MessageScreen({ params: { topic = '', partition = '', offset = '', topicId } }: { params: Params }) {
  const position = { topic, topicId, partition: Number.parseInt(partition, 10), offset: Number.parseInt(offset, 10) }
  return (
    <>
      <Heading kind="Topic" title={topic}>
        <a href={link('messages', { topic, partition, from: offset })}>Read on from this message</a>
      </Heading>
      <section class="card padded stack">
        <h2>{titleOf(position)}</h2>
        <MessageView key={`${topicId} ${titleOf(position)}`} position={position} />
      </section>
    </>
  )
}

interface DialogProps {
  readonly preview: Preview
  /** The text that was searched for. */
  readonly mark: string | undefined
  /** The id of the topic that the list has read. */
  readonly topicId: string | undefined
}

/** A message on top of its list. A dialog that it opens replaces it. */
export function MessageDialog({
  preview: { topic, partition, offset, match, uncommitted },
  mark,
  topicId,
}: DialogProps) {
  const position = { topic, topicId, partition, offset }
  return (
    <Dialog title={titleOf(position)}>
      {uncommitted && <p class="notice warn">{uncommittedTexts[uncommitted]}</p>}
      {match && <MatchLine {...match} />}
      <MessageView position={position} mark={mark} />
    </Dialog>
  )
}

const uncommittedTexts = {
  open: 'This message is part of an open transaction, or lies behind one. Consumers with read_committed wait for its end.',
  aborted: 'The transaction of this message was aborted. Consumers with read_committed never get it.',
}

export function MatchLine({ field, before, text, after }: Match) {
  return (
    <small class="match">
      <span class="minor">In the {field}: </span>
      <code>
        {visible(before)}
        <mark>{visible(text)}</mark>
        {visible(after)}
      </code>
    </small>
  )
}

interface ViewProps {
  readonly position: MessagePosition
  readonly mark?: string | undefined
}

function MessageView({ position, mark }: ViewProps) {
  const polled = usePolled('message', position, { isOnce: true })
  const address = link('message', {
    topic: position.topic,
    partition: `${position.partition}`,
    offset: `${position.offset}`,
    topicId: polled.data?.topicId ?? '',
  })
  return (
    <Loaded from={polled}>
      {(record) => (
        <>
          <div class="bar start">
            <span class="muted grow">
              <a href={address}>{timeText(record.timestamp)}</a> · {sizeText(record.bytes)}
            </span>
            <CopyButton label="Copy link" textOf={async () => location.origin + location.pathname + address} />
            {!record.isCut && (
              <button type="button" class="small" onClick={() => openDialog(<FixtureDialog records={[record]} />)}>
                Copy as test fixture
              </button>
            )}
            {!record.isCut && (
              <Action label="Send again" tone="small">
                <SendDialog start={record} />
              </Action>
            )}
          </div>
          {record.isCut && (
            <p class="notice warn">
              This message is large, so only the beginning of each part is shown. Copy and Download give all bytes.
            </p>
          )}
          <Headers record={record} mark={mark} />
          <Part record={record} part="key" mark={mark} />
          <Part record={record} part="value" mark={mark} />
        </>
      )}
    </Loaded>
  )
}

function Headers({ record: { headers, headerCount }, mark }: { record: Message; mark: string | undefined }) {
  if (headers === undefined) return null
  return (
    <>
      <Table
        label="Headers"
        rows={headers}
        pageSize={20}
        columns={[
          { title: 'Header', class: 'wrap', value: ({ key }) => key, cell: ({ key }) => <code>{visible(key)}</code> },
          {
            title: 'Value',
            class: 'wrap',
            value: ({ value, valueBase64 }) => value ?? valueBase64,
            cell: ({ value, valueBase64 }) => <Bytes isInline text={value} base64={valueBase64} mark={mark} />,
          },
        ]}
      />
      {headerCount > headers.length && <p class="muted">And {counted(headerCount - headers.length, 'more header')}</p>}
    </>
  )
}

/** The key or the value. */
function Part({
  record,
  part,
  mark,
}: {
  record: Responses['message']
  part: 'key' | 'value'
  mark: string | undefined
}) {
  const { topic, topicId, partition, offset, [part]: text, [`${part}Base64` as const]: base64 } = record
  const size = record[`${part}Bytes`]
  const binary = binaryOf(text, base64)
  const decoded = record.decoded?.[part]
  const [showsBytes, setShowsBytes] = useState(false)
  const json = showsBytes ? undefined : decoded?.json
  const { error, run } = useAction()
  const whole = async () =>
    record.isCut
      ? await callForBytes('download', { topic, topicId, partition, offset, part })
      : new Blob([(binary as Uint8Array<ArrayBuffer> | undefined) ?? text ?? ''])
  const textOf = async () => {
    if (json?.endsWith('…'))
      throw new Error(`It is too large: use ${suggested`rookery consume --${part}-format schema`}`)
    if (json !== undefined) return json
    if (binary === undefined) return record.isCut ? await (await whole()).text() : (text ?? '')
    return `0x${hexOf(new Uint8Array(await (await whole()).arrayBuffer())).replaceAll(' ', '')}`
  }
  const save = async () => saveFile(`${topic}-${partition}-${offset}-${part}.${binary ? 'bin' : 'txt'}`, await whole())
  return (
    <div class="part">
      <div class="bar">
        <h3 class="grow">
          {part === 'key' ? 'Key' : 'Value'} {size > 0 && <span class="muted">{sizeText(size)}</span>}
          {decoded?.json !== undefined && (
            <span class="muted">
              {' · '}
              <a href={link('schema', { schema: decoded.schema.split(' ').at(-1)!, preferred: `${topic}-${part}` })}>
                {decoded.schema}
              </a>
            </span>
          )}
        </h3>
        {decoded?.json !== undefined && (
          <button type="button" class="small" onClick={() => setShowsBytes(!showsBytes)}>
            {showsBytes ? `Show ${part} as JSON` : `Show ${part} as bytes`}
          </button>
        )}
        {size > 0 && (
          <>
            <CopyButton label="Copy" name={`Copy ${part}`} textOf={textOf} />
            <button type="button" class="small" aria-label={`Download ${part}`} onClick={() => run(save)}>
              Download
            </button>
          </>
        )}
      </div>
      <Problem text={error} />
      {decoded?.problem !== undefined && <p class="muted">Not decoded. {visible(decoded.problem)}</p>}
      <pre>
        <Bytes text={json ?? text} base64={json === undefined ? base64 : undefined} mark={mark} />
      </pre>
    </div>
  )
}

function CopyButton({ label, name, textOf }: { label: string; name?: string; textOf(): Promise<string> }) {
  const [isCopied, setCopied] = useState(false)
  const { error, run } = useAction()
  const copy = async () => {
    if (!(await copyText(await textOf()))) throw new Error('The browser refused to copy')
    setCopied(true)
  }
  return (
    <>
      <span role="status" class={error ? 'bad' : 'good'}>
        {error ?? (isCopied && 'Copied')}
      </span>
      <button type="button" class="small" aria-label={name} onClick={() => run(copy)} onBlur={() => setCopied(false)}>
        {label}
      </button>
    </>
  )
}
