import type { VNode } from 'preact'
import { useContext, useLayoutEffect, useMemo, useState } from 'preact/hooks'
import type { RecordJson } from '../../../../client/engine/index.ts'
import type { Preview } from '../api/preview.ts'
import { link, type Params, replaceAddress } from './address.ts'
import { Bytes, briefKey } from './bytes.tsx'
import { call, useAction } from './calls.ts'
import { ColumnsDialog, columnNamesOf, fieldColumns } from './field-columns.tsx'
import { FixtureDialog } from './fixture-dialog.tsx'
import { briefList, counted, numberText, sizeText, timeText } from './format.ts'
import { MessageFeed, maxRecords } from './message-feed.ts'
import { MatchLine, MessageDialog } from './message-view.tsx'
import { Action, Announce, Check, Field, Form, Meter, Problem } from './parts.tsx'
import { positionHint, zoned } from './position.ts'
import { usePreference } from './preferences.ts'
import { SendDialog } from './send-dialog.tsx'
import { type Column, Table } from './table.tsx'
import { TopicHeading } from './topic-heading.tsx'

const maxFixtureBytes = 8_000_000

export function MessagesScreen({ params }: { params: Params }) {
  const { topic = '', from } = params
  const isFiltered = Boolean(params.where || params.text || params.key || params.header)
  const announce = useContext(Announce)
  const [isLive, setLive] = useState(false)
  const [keptColumns, keepColumns] = usePreference(`columns-${topic}`)
  const columns = params.columns ?? keptColumns
  const { feed, refresh } = useFeed({ ...params, columns }, isLive && !from)
  const [dialog, setDialog] = useState<VNode>()
  const { error, run } = useAction()

  const close = () => setDialog(undefined)
  const onSent = () => {
    close()
    if (!isLive) refresh()
  }
  const open = (preview: Preview) =>
    setDialog(<MessageDialog preview={preview} mark={params.text} onSent={onSent} onClose={close} />)
  const showColumns = (next: string) => {
    keepColumns(next)
    replaceAddress('messages', { ...params, columns: next })
    close()
  }
  const chooseColumns = () =>
    setDialog(<ColumnsDialog columns={columns} records={feed.records} onChange={showColumns} onClose={close} />)
  const copyAll = async () => {
    const records = await allWhole(from ? feed.records : feed.records.toReversed())
    setDialog(<FixtureDialog records={records} onClose={close} />)
  }

  return (
    <>
      <TopicHeading topic={topic} tab="messages" onChange={refresh}>
        <Action label="New message" tone="primary">
          {(onClose) => (
            <SendDialog
              start={{ topic, value: '' }}
              onSent={(note) => {
                onClose()
                announce(note)
                onSent()
              }}
              onClose={onClose}
            />
          )}
        </Action>
      </TopicHeading>
      <SearchForm params={params} onRepeat={refresh} />
      <Problem text={error ?? feed.error} />
      {feed.unreadable.length > 0 && (
        <Problem text={`Partitions that cannot be read now are left out: ${briefList(feed.unreadable, 20)}`} />
      )}
      {feed.oversized && (
        <Problem
          text={`Batches that are too large to decompress here are left out, such as offset ${feed.oversized.offset} of partition ${feed.oversized.partition}. rookery consume reads them.`}
        />
      )}
      {feed.hasSkippedValues && (
        <p class="notice warn">The filter on fields left out values that are larger than 1 MiB or cannot be decoded.</p>
      )}
      <div class="bar">
        <span class="muted grow" role="status" aria-live={isLive ? 'off' : 'polite'}>
          {summaryOf(feed, from ? 'oldest' : 'newest', isFiltered)}
        </span>
        <div class="bar">
          <button type="button" onClick={chooseColumns}>
            Columns
          </button>
          {!from && (
            <button type="button" class="live" aria-pressed={isLive} onClick={() => setLive(!isLive)}>
              Live tail
            </button>
          )}
          <button type="button" disabled={feed.records.length === 0} onClick={() => run(copyAll)}>
            Copy all<span class="minor"> as test fixture</span>
          </button>
        </div>
      </div>
      {isFiltered && feed.left > 0 && <Progress feed={feed} isForwards={Boolean(from)} />}
      <Table
        key={columns}
        label="Messages"
        rows={feed.records}
        pageSize={maxRecords}
        keyOf={({ partition, offset }) => `${partition} ${offset}`}
        empty={emptyText(feed)}
        columns={columnsOf(open, fieldColumns(columnNamesOf(columns).names, feed.records), Boolean(params.text))}
      />
      {feed.left > 0 && (
        <div class="bar">
          <span class="muted grow">{counted(feed.left, 'offset')} left</span>
          <button type="button" aria-disabled={feed.isSearching} onClick={() => feed.isSearching || feed.more()}>
            {from ? 'Load newer' : 'Load older'}
          </button>
        </div>
      )}
      {dialog}
    </>
  )
}

/** Fields take the place of the value, unless it has a searched text to show. */
function columnsOf(
  open: (row: Preview) => void,
  fields: readonly Column<Preview>[],
  hasMatch: boolean,
): Column<Preview>[] {
  const hasFields = fields.length > 0
  return [
    {
      title: 'Offset',
      class: 'number',
      value: ({ offset }) => offset,
      cell: (row) => (
        <button
          type="button"
          class="open"
          aria-label={`Offset ${row.offset} of partition ${row.partition}`}
          onClick={() => open(row)}
        >
          {row.offset}
        </button>
      ),
    },
    { title: 'Partition', class: 'number minor', value: ({ partition }) => partition },
    { title: 'Time', class: 'minor muted', value: (row) => row.timestamp, cell: (row) => timeText(row.timestamp) },
    {
      title: 'Key',
      class: hasFields ? 'key brief minor' : 'key',
      value: ({ key, keyBase64, decoded }) => decoded?.key?.json ?? key ?? (keyBase64 && atob(keyBase64)),
      cell: briefKey,
    },
    ...fields,
    ...(hasFields && !hasMatch ? [] : [valueColumn]),
    { title: 'Size', class: 'number minor muted', value: ({ bytes }) => bytes, cell: ({ bytes }) => sizeText(bytes) },
  ]
}

const valueColumn: Column<Preview> = {
  title: 'Value',
  class: 'value',
  value: ({ value, valueBase64, decoded }) => decoded?.value?.json ?? value ?? (valueBase64 && atob(valueBase64)),
  cell: ({ value, valueBase64, match, decoded }) => (
    <>
      <Bytes isBrief text={decoded?.value?.json ?? value} base64={decoded?.value?.json ? undefined : valueBase64} />
      {match && <MatchLine {...match} />}
    </>
  ),
}

function Progress({ feed, isForwards }: { feed: MessageFeed; isForwards: boolean }) {
  const { searched, left, reachedTimestamp, isSearching } = feed
  const reached = reachedTimestamp === null ? '' : `, ${isForwards ? 'up' : 'back'} to ${timeText(reachedTimestamp)}`
  return (
    <div class="bar start">
      <Meter label="Searched" part={searched} whole={searched + left} />
      <span class="muted">
        Searched {numberText(searched)} of {counted(searched + left, 'offset')}
        {reached}
      </span>
      <button type="button" class="small" aria-disabled={isSearching} onClick={() => isSearching || feed.more()}>
        Search further
      </button>
    </div>
  )
}

function useFeed(
  { topic, text, key, header, where, columns, from, partition, uncommitted }: Params,
  isLive: boolean,
): { feed: MessageFeed; refresh(): void } {
  const [, redraw] = useState({})
  const [round, setRound] = useState(0)
  const query = JSON.stringify({
    topic,
    text,
    key,
    header,
    where,
    columns,
    from: from && zoned(from),
    partition: partition && Number(partition),
    uncommitted: Boolean(uncommitted),
    round,
  })
  const feed = useMemo(() => new MessageFeed(JSON.parse(query), () => redraw({})), [query])
  useLayoutEffect(() => {
    void feed.more()
    return () => feed.close()
  }, [feed])
  useLayoutEffect(() => {
    const paused = new AbortController()
    if (isLive) void feed.follow(paused.signal)
    return () => paused.abort()
  }, [feed, isLive])
  return { feed, refresh: () => setRound((last) => last + 1) }
}

function SearchForm({ params, onRepeat }: { params: Params; onRepeat(): void }) {
  const [form, setForm] = useState(params)
  // On a phone all fields but the first are folded away, unless one of them is in use.
  const { key, header, from, partition, where, uncommitted } = params
  const isInUse = Boolean(key || header || from || partition || where || uncommitted)
  const [isOpen, setOpen] = useState(isInUse)
  useLayoutEffect(() => setOpen((wasOpen) => wasOpen || isInUse), [isInUse])
  const shown = JSON.stringify(params)
  useLayoutEffect(() => setForm(JSON.parse(shown)), [shown])
  const field = (name: string) => ({
    value: form[name],
    onChange: (value: string) => setForm({ ...form, [name]: value }),
  })
  const submit = () => {
    if (link('messages', form) === link('messages', params)) onRepeat()
    else location.hash = link('messages', form)
  }
  return (
    <Form layout="row" onSubmit={submit}>
      <Field label="Text" hint="Anywhere" {...field('text')} />
      <button type="button" class="phone-only" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
        Filters
      </button>
      <div class={isOpen ? 'filters' : 'filters minor'}>
        <Field label="Key" hint="Exact, or 0x00ff" {...field('key')} />
        <Field label="Header" hint="name=value" {...field('header')} />
        <div class="row wide">
          <Field label="From" hint={positionHint} {...field('from')} />
          <Field label="Partition" hint="All" isNumber {...field('partition')} />
        </div>
        <div class="row wider">
          <Field label="Fields" hint='amount > 100 and customer.country = "DE"' {...field('where')} />
        </div>
        <Check
          label="Include uncommitted"
          value={Boolean(form.uncommitted)}
          onChange={(isOn) => setForm({ ...form, uncommitted: isOn ? 'on' : '' })}
        />
      </div>
      <button type="submit" class="last">
        Search
      </button>
    </Form>
  )
}

function summaryOf(
  { records, searched, left, skipped, unstable, isSearching, isTrimmed }: MessageFeed,
  first: string,
  isFiltered: boolean,
): string {
  return [
    isSearching ? 'Searching…' : `${counted(records.length, 'message')}, ${first} first`,
    // A long live tail gives up the older offsets, so nothing being left does not always mean that all were searched.
    isFiltered &&
      searched > 0 &&
      left === 0 &&
      `searched ${isTrimmed || skipped > 0 ? '' : 'all '}${counted(searched, 'offset')}`,
    skipped > 0 && `${numberText(skipped)} skipped to keep up`,
    unstable > 0 && `${counted(unstable, 'offset')} held back by an open transaction`,
    isTrimmed && `the list keeps the last ${maxRecords} loaded`,
  ]
    .filter(Boolean)
    .join(' · ')
}

function emptyText({ isSearching, error, unreadable, searched, left, unstable }: MessageFeed): string {
  if (isSearching) return 'Searching…'
  if (searched > 0) return left > 0 ? 'No match so far.' : 'No message matches.'
  if (error !== undefined || unreadable.length > 0) return 'Nothing could be read.'
  return unstable > 0 ? 'No committed messages. "Include uncommitted" shows the others.' : 'No messages.'
}

async function whole(preview: Preview): Promise<RecordJson> {
  const { topic, partition, offset } = preview
  const record = preview.isCut ? await call('message', { topic, partition, offset }) : preview
  if (record.isCut)
    throw new Error(
      `Offset ${offset} of partition ${partition} has ${sizeText(record.bytes)}: use rookery consume --json`,
    )
  return record
}

async function allWhole(previews: readonly Preview[]): Promise<RecordJson[]> {
  const size = previews.reduce((sum, { bytes }) => sum + bytes, 0)
  if (size > maxFixtureBytes)
    throw new Error(`These messages have ${counted(size, 'byte')}: narrow the search, or use rookery consume --json`)
  const records: RecordJson[] = []
  for (const preview of previews) records.push(await whole(preview))
  return records
}
