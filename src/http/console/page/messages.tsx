import { useContext, useLayoutEffect, useMemo, useState } from 'preact/hooks'
import type { RecordJson } from '../../../client/engine/index.ts'
import type { Preview } from '../api/preview.ts'
import { link, type Params, replaceAddress } from './address.ts'
import { Bytes, briefKey } from './bytes.tsx'
import { call, changeCount, useAction } from './calls.ts'
import { Certainty } from './certainty.ts'
import { Action, closeDialog, openDialog } from './dialogs.tsx'
import { ColumnsDialog, columnNamesOf, fieldColumns } from './field-columns.tsx'
import { FixtureDialog } from './fixture-dialog.tsx'
import { briefList, counted, numberText, sizeText, timeText, wholeNumberIn } from './format.ts'
import { MessageFeed, maxRecords } from './message-feed.ts'
import { MatchLine, MessageDialog } from './message-view.tsx'
import { Badge, Check, Field, Form, Meter, Problem } from './parts.tsx'
import { positionHint, readPosition } from './position.ts'
import { usePreference } from './preferences.ts'
import { SendDialog } from './send-dialog.tsx'
import { type Column, Table } from './table.tsx'
import { TopicHeading } from './topic-heading.tsx'

const maxFixtureBytes = 8_000_000

export function MessagesScreen({ params }: { params: Params }) {
  const { topic = '' } = params
  const read = useMemo(() => readSearch(params), [params.from, params.partition])
  const [round, setRound] = useState(0)
  // The list is not polled, so it may be of a topic that is long gone.
  const [topicId, setTopicId] = useState<string>()
  const from = 'error' in read ? params.from : read.from?.text
  useLayoutEffect(() => {
    // A link must mean the same to everybody, so the address gets the time with its zone.
    if (from !== params.from) replaceAddress('messages', { ...params, from: from ?? '' })
  }, [from, params.from])
  return (
    <>
      <TopicHeading topic={topic} topicId={topicId} tab="messages">
        <Action label="New message" tone="primary">
          <SendDialog start={{ topic, topicId, value: '' }} />
        </Action>
      </TopicHeading>
      <SearchForm params={params} onRepeat={() => setRound(round + 1)} />
      {'error' in read ? (
        <Problem text={read.error} />
      ) : (
        <Results params={params} search={read} round={round} onTopic={setTopicId} />
      )}
    </>
  )
}

/** The fields of the search that the page reads itself. */
function readSearch({ from = '', partition = '' }: Params) {
  const position = from.trim() === '' ? undefined : readPosition('From', from)
  if (position !== undefined && 'error' in position) return position
  try {
    return { from: position, partition: wholeNumberIn('Partition', partition) }
  } catch (error) {
    return { error: (error as Error).message }
  }
}

interface ResultsProps {
  readonly params: Params
  readonly search: Exclude<ReturnType<typeof readSearch>, { readonly error: string }>
  /** Rises when the same search is asked for again. */
  readonly round: number
  onTopic(topicId: string | undefined): void
}

function Results({ params, search: { from, partition }, round, onTopic }: ResultsProps) {
  const { topic = '', text, key, header, where } = params
  const isFiltered = Boolean(where || text || key || header)
  const [isLive, setLive] = useState(false)
  const [keptColumns, keepColumns] = usePreference(`columns-${topic}`)
  const columns = params.columns ?? keptColumns
  const uncommitted = Boolean(params.uncommitted)
  const query = { topic, text, key, header, where, columns, from: from?.text, partition, uncommitted, round }
  const feed = useFeed(query, isLive && !from)
  useLayoutEffect(() => onTopic(feed.topicId), [feed.topicId])
  const { error, isRunning, run } = useAction()
  const isComplete = useContext(Certainty).isComplete && feed.error === undefined && feed.leftOut.length === 0
  const hasFailed = feed.error !== undefined && feed.records.length === 0
  const unreadable = feed.unreadable.filter((each) => !feed.leftOut.includes(each))

  const open = (preview: Preview) => openDialog(<MessageDialog preview={preview} mark={text} topicId={feed.topicId} />)
  const showColumns = (next: string) => {
    keepColumns(next)
    closeDialog()
    replaceAddress('messages', { ...params, columns: next })
  }
  const chooseColumns = () =>
    openDialog(<ColumnsDialog columns={columns} records={feed.records} onChange={showColumns} />)
  const copyAll = async () => {
    const records = await allWhole(from ? feed.records : feed.records.toReversed(), feed.topicId)
    openDialog(<FixtureDialog records={records} />, { mayReplace: false })
  }

  return (
    <>
      {from && <p class="muted">From {from.meaning}.</p>}
      {feed.warning && <p class="notice warn">{feed.warning}</p>}
      {feed.isRecreated && (
        <p class="notice warn">The topic was deleted and created again. The list has only its new messages.</p>
      )}
      <Problem text={error ?? feed.error} />
      {feed.leftOut.length > 0 && (
        <Problem
          text={`Partitions that could not be read are left out: ${briefList(feed.leftOut, 20)}. Press Search to try them again.`}
        />
      )}
      {unreadable.length > 0 && (
        <Problem text={`Partitions that cannot be read now are left out: ${briefList(unreadable, 20)}`} />
      )}
      {feed.oversized && (
        <Problem
          text={`Batches that are too large to decompress here are left out, such as offset ${feed.oversized.offset} of partition ${feed.oversized.partition}. \`rookery consume\` reads them.`}
        />
      )}
      {feed.hasSkippedValues && (
        <p class="notice warn">The filter on fields left out values that are larger than 1 MiB or cannot be decoded.</p>
      )}
      <div class="bar">
        <span class="muted grow" role="status" aria-live={isLive ? 'off' : 'polite'}>
          {!hasFailed && summaryOf(feed, from ? 'oldest' : 'newest', isFiltered, isComplete)}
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
          <button
            type="button"
            disabled={feed.records.length === 0}
            aria-disabled={isRunning}
            onClick={() => run(copyAll)}
          >
            Copy all<span class="minor"> as test fixture</span>
          </button>
        </div>
      </div>
      {isFiltered && feed.left > 0 && <Progress feed={feed} isForwards={Boolean(from)} />}
      {!hasFailed && (
        <Table
          key={columns}
          label="Messages"
          rows={feed.records}
          pageSize={maxRecords}
          keyOf={({ partition, offset }) => `${partition} ${offset}`}
          empty={emptyText(feed)}
          isPartial={!isComplete || unreadable.length > 0}
          gapAfter={(row) =>
            feed.beforeGap.has(row) ? 'Messages are left out here. Press Search to load them.' : undefined
          }
          columns={columnsOf(open, fieldColumns(columnNamesOf(columns).names, feed.records), Boolean(params.text))}
        />
      )}
      {feed.left > 0 && (
        <div class="bar">
          <span class="muted grow">{counted(feed.left, 'offset')} left</span>
          <button type="button" aria-disabled={feed.isSearching} onClick={() => feed.isSearching || feed.more()}>
            {from ? 'Load newer' : 'Load older'}
          </button>
        </div>
      )}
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
        <>
          {row.uncommitted && <Badge tone={row.uncommitted === 'open' ? 'warn' : 'bad'}>{row.uncommitted}</Badge>}
          <button
            type="button"
            class="open"
            aria-label={`Offset ${row.offset} of partition ${row.partition}`}
            onClick={() => open(row)}
          >
            {row.offset}
          </button>
        </>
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
  const reached =
    reachedTimestamp === null ? '' : `, ${isForwards ? 'up to about' : 'back to'} ${timeText(reachedTimestamp)}`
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

function useFeed(input: object, isLive: boolean): MessageFeed {
  const [, redraw] = useState({})
  const [changes, setChanges] = useState(0)
  // A live tail sees a change by itself.
  useLayoutEffect(() => (isLive ? undefined : changeCount.subscribe(() => setChanges(changeCount.value))), [isLive])
  const query = JSON.stringify(input)
  const feed = useMemo(() => new MessageFeed(JSON.parse(query), () => redraw({})), [query, changes])
  useLayoutEffect(() => {
    void feed.more()
    return () => feed.close()
  }, [feed])
  useLayoutEffect(() => {
    const paused = new AbortController()
    if (isLive) void feed.follow(paused.signal)
    return () => paused.abort()
  }, [feed, isLive])
  return feed
}

function SearchForm({ params, onRepeat }: { params: Params; onRepeat(): void }) {
  const [form, setForm] = useState<Params>({})
  // On a phone all fields but the first are folded away, unless one of them is in use.
  const { key, header, from, partition, where, uncommitted } = params
  const isInUse = Boolean(key || header || from || partition || where || uncommitted)
  const [isOpen, setOpen] = useState(isInUse)
  useLayoutEffect(() => setOpen((wasOpen) => wasOpen || isInUse), [isInUse])
  // Other columns are no other search, so they leave the fields as they are typed.
  const { columns, ...searched } = params
  const shown = JSON.stringify(searched)
  useLayoutEffect(() => setForm(JSON.parse(shown)), [shown])
  const field = (name: string) => ({
    value: form[name],
    onChange: (value: string) => setForm({ ...form, [name]: value }),
  })
  const submit = () => {
    const read = readSearch(form)
    const next = 'error' in read ? form : { ...form, from: read.from?.text ?? '' }
    setForm(next)
    if (link('messages', next) === link('messages', searched)) onRepeat()
    else location.hash = link('messages', { ...next, columns: columns ?? '' })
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
  { records, searched, left, skipped, unstable, isSearching, isTrimmed, oversized, hasSkippedValues }: MessageFeed,
  first: string,
  isFiltered: boolean,
  isComplete: boolean,
): string {
  // A long live tail gives up the older offsets, so nothing being left does not always mean that all were searched.
  const isWhole = isComplete && !isTrimmed && skipped === 0 && oversized === undefined && !hasSkippedValues
  const sign = first === 'newest' ? -1 : 1
  // Producers' clocks differ a little, which needs no remark.
  const isOutOfOrder = records.some(
    ({ timestamp }, index) => sign * ((records[index - 1]?.timestamp ?? timestamp) - timestamp) > 1000,
  )
  return [
    isSearching ? 'Searching…' : `${counted(records.length, 'message')}, ${first} first`,
    isFiltered && searched > 0 && left === 0 && `searched ${isWhole ? 'all ' : ''}${counted(searched, 'offset')}`,
    isOutOfOrder && 'each partition is in the order of its offsets, so some times are out of order',
    skipped > 0 && `${numberText(skipped)} skipped to keep up`,
    unstable > 0 && `${counted(unstable, 'offset')} held back by an open transaction`,
    isTrimmed && `the list keeps the last ${maxRecords} loaded`,
  ]
    .filter(Boolean)
    .join(' · ')
}

function emptyText({ isSearching, isTopicEmpty, searched, left, unstable }: MessageFeed): string {
  if (isSearching) return 'Searching…'
  if (searched > 0 && !isTopicEmpty) return left > 0 ? 'No match so far.' : 'No message matches.'
  return unstable > 0 ? 'No committed messages. "Include uncommitted" shows the others.' : 'No messages.'
}

async function whole(preview: Preview, topicId: string | undefined): Promise<RecordJson> {
  const { topic, partition, offset } = preview
  const record = preview.isCut ? await call('message', { topic, topicId, partition, offset }) : preview
  if (record.isCut)
    throw new Error(
      `Offset ${offset} of partition ${partition} has ${sizeText(record.bytes)}: use rookery consume --json`,
    )
  return record
}

async function allWhole(previews: readonly Preview[], topicId: string | undefined): Promise<RecordJson[]> {
  const size = previews.reduce((sum, { bytes }) => sum + bytes, 0)
  if (size > maxFixtureBytes)
    throw new Error(`These messages have ${counted(size, 'byte')}: narrow the search, or use rookery consume --json`)
  const records: RecordJson[] = []
  for (const preview of previews) records.push(await whole(preview, topicId))
  return records
}
