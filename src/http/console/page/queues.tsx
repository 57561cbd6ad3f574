import { useState } from 'preact/hooks'
import { link, type Params } from './address.ts'
import { type Answers, usePolled } from './calls.ts'
import { counted, numberText, timeText, visible } from './format.ts'
import { ChangeJob, Discard, Retry } from './job-dialogs.tsx'
import { Action, Dialog, Heading, Loaded, Problem, Prose } from './parts.tsx'
import { type Column, Table } from './table.tsx'

type Queue = Answers['queue']
type Counts = Queue['topics'][number]
type FailedJob = Queue['failedJobs'][number]
type OpenJob = Queue['waitingJobs'][number]

const countTitles = { waiting: 'Waiting', running: 'Running', scheduled: 'Scheduled', failed: 'Failed' } as const
const countNames = Object.keys(countTitles) as (keyof typeof countTitles)[]

/** A plus marks a lower bound, and ≤ an upper one. */
const countColumns = countNames.map(
  (name): Column<Partial<Counts>> => ({
    title: countTitles[name],
    class: 'number',
    value: (row) => row[name],
    cell: (row) =>
      (name === 'waiting' && row.waiting && !row.isWaitingExact ? '≤' : '') +
      numberText(row[name]) +
      (row.partial?.some((each) => each === name) ? '+' : ''),
  }),
)

const topicColumn: Column<Partial<Counts>> = {
  title: 'Topic',
  class: 'wrap',
  value: ({ topic }) => topic,
  cell: ({ topic }) => (topic === undefined ? '–' : <a href={link('messages', { topic })}>{topic}</a>),
}

export function QueuesScreen() {
  return (
    <>
      <Heading title="Queues" />
      <Loaded from={usePolled('queues')}>
        {({ rows, problems }) => (
          <>
            <Problem text={problems.join('. ')} />
            <Table
              label="Queues"
              rows={rows.flatMap(({ topics, ...group }) =>
                (topics.length > 0 ? topics : [{}]).map((counts: Partial<Counts>) => ({ ...group, ...counts })),
              )}
              keyOf={({ groupId, topic }) => `${topic} ${groupId}`}
              empty="There is no share group. A queue appears when its first worker starts."
              columns={[
                {
                  title: 'Group',
                  class: 'wrap',
                  value: ({ groupId }) => groupId,
                  cell: ({ groupId }) => <a href={link('queue', { group: groupId })}>{visible(groupId)}</a>,
                },
                { ...topicColumn, class: 'wrap minor' },
                { title: 'Workers', class: 'number minor', value: ({ workers }) => workers },
                ...countColumns,
              ]}
            />
          </>
        )}
      </Loaded>
    </>
  )
}

export function QueueScreen({ params: { group = '' } }: { params: Params }) {
  const polled = usePolled('queue', { group })
  const failedJobs = polled.data?.failedJobs ?? []
  return (
    <>
      <Heading kind="Queue" title={group}>
        {failedJobs.length > 0 && (
          <>
            <Action label={`Retry ${counted(failedJobs.length, 'failed job')}`}>
              {(close) => <Retry group={group} jobs={failedJobs} onDone={polled.refresh} onClose={close} />}
            </Action>
            <Action label={`Discard ${counted(failedJobs.length, 'failed job')}`}>
              {(close) => <Discard group={group} jobs={failedJobs} onDone={polled.refresh} onClose={close} />}
            </Action>
          </>
        )}
      </Heading>
      <Loaded from={polled}>
        {(queue) => (
          <>
            <Problem text={queue.problems.join('. ')} />
            <Table
              label="Jobs"
              rows={queue.topics}
              empty="It reads no topic."
              columns={[{ ...topicColumn, class: queue.topics.length > 1 ? 'wrap' : 'wrap minor' }, ...countColumns]}
            />
            <p class="muted">
              <a href={link('group', { group })}>{counted(queue.workers, 'worker')}</a>. Scheduled jobs include those
              that wait for a retry. The lists have up to 200 jobs each.
            </p>
            <h2>Failed</h2>
            <FailedJobs queue={queue} onChanged={polled.refresh} />
            {(['running', 'waiting', 'scheduled'] as const).map((state) => (
              <OpenJobs key={state} state={state} queue={queue} onChanged={polled.refresh} />
            ))}
          </>
        )}
      </Loaded>
    </>
  )
}

interface ListProps {
  readonly queue: Queue
  onChanged(): void
}

function FailedJobs({ queue, onChanged }: ListProps) {
  const { groupId, deadLetterTopic, failedJobs } = queue
  const [traced, setTraced] = useState<FailedJob>()
  const notKept = 'Failed jobs are not kept. Start the workers with `deadLetters: true`.'
  const dialogProps = (job: FailedJob, onClose: () => void) => ({
    group: groupId,
    jobs: [job],
    onDone: onChanged,
    onClose,
  })
  return (
    <>
      <Table
        label="Failed jobs"
        rows={failedJobs}
        pageSize={20}
        keyOf={({ name }) => name}
        empty={deadLetterTopic === null ? <Prose text={notKept} /> : emptyText(queue, 'failed')}
        columns={[
          jobColumn<FailedJob>(({ letter: { partition, offset } }) => ({
            topic: deadLetterTopic!,
            partition: `${partition}`,
            offset: `${offset}`,
          })),
          {
            title: 'Error',
            class: 'wrap free',
            value: ({ error }) => error,
            cell: (job) => (
              <>
                {visible(job.error)}
                {job.stack !== null && (
                  <small>
                    <button
                      type="button"
                      class="small"
                      aria-label={`Stack of ${visible(job.name)}`}
                      onClick={() => setTraced(job)}
                    >
                      Stack
                    </button>
                  </small>
                )}
              </>
            ),
          },
          valueColumn,
          { title: 'Deliveries', class: 'number minor', value: ({ deliveryCount }) => deliveryCount },
          {
            title: 'Failed at',
            class: 'minor',
            value: ({ letter }) => letter.timestamp,
            cell: ({ letter }) => timeText(letter.timestamp),
          },
          {
            title: 'Actions',
            class: 'actions',
            value: () => null,
            cell: (job) => (
              <>
                <Action label="Retry" name={`Retry ${visible(job.name)}`} tone="small">
                  {(close) => <Retry {...dialogProps(job, close)} />}
                </Action>
                <Action label="Discard" name={`Discard ${visible(job.name)}`} tone="small">
                  {(close) => <Discard {...dialogProps(job, close)} />}
                </Action>
              </>
            ),
          },
        ]}
      />
      {traced && (
        <Dialog title={`Stack of ${visible(traced.name)}`} onClose={() => setTraced(undefined)}>
          <pre class="stack">{traced.stack!.split('\n').map(visible).join('\n')}</pre>
        </Dialog>
      )}
    </>
  )
}

function OpenJobs({ state, queue, onChanged }: ListProps & { state: 'waiting' | 'running' | 'scheduled' }) {
  const isScheduled = state === 'scheduled'
  const action = (job: OpenJob, change: 'cancel' | 'resume', label: string) => (
    <Action label={label} name={`${label} ${visible(job.name)}`} tone="small">
      {(close) => <ChangeJob group={queue.groupId} job={job} change={change} onDone={onChanged} onClose={close} />}
    </Action>
  )
  const repeatColumn: Column<OpenJob> = {
    title: 'Repeats',
    class: 'wrap minor',
    value: ({ repeat }) => repeat,
    cell: ({ repeat, zone }) =>
      repeat === null ? (
        '–'
      ) : (
        <>
          {visible(repeat)}
          <small>{visible(zone ?? 'UTC')}</small>
        </>
      ),
  }
  const actionsColumn: Column<OpenJob> = {
    title: 'Actions',
    class: 'actions',
    value: () => null,
    cell: (job) => (
      <>
        {isScheduled && action(job, 'resume', 'Run now')}
        {action(job, 'cancel', 'Cancel')}
      </>
    ),
  }
  return (
    <>
      <h2>{countTitles[state]}</h2>
      <Table
        label={`${countTitles[state]} jobs`}
        rows={queue[`${state}Jobs`]}
        pageSize={20}
        keyOf={({ name }) => name}
        empty={emptyText(queue, state)}
        columns={[
          jobColumn(({ name }) => {
            const [, topic = '', partition = '', offset = ''] = /^(.+)-(\d+)@(\d+)$/.exec(name) ?? []
            return { topic, partition, offset }
          }),
          valueColumn,
          ...(isScheduled ? [repeatColumn] : []),
          { title: 'Failed attempts', class: 'number minor', value: ({ attempts }) => attempts },
          {
            title: isScheduled ? 'Due' : 'Added',
            class: 'wrap',
            value: ({ dueTimestamp }) => dueTimestamp,
            cell: ({ dueTimestamp }) => (dueTimestamp === null ? '–' : timeText(dueTimestamp)),
          },
          ...(state === 'running' ? [] : [actionsColumn]),
        ]}
      />
    </>
  )
}

const valueColumn: Column<OpenJob | FailedJob> = {
  title: 'Value',
  class: 'wrap free minor',
  value: ({ preview }) => preview,
}

/** `recordOf` gives the message that the name links to. */
function jobColumn<Job extends OpenJob | FailedJob>(recordOf: (job: Job) => Params): Column<Job> {
  return {
    title: 'Job',
    class: 'wrap',
    value: ({ name }) => name,
    cell: (job) => (
      <>
        <a href={link('message', recordOf(job))}>{visible(job.name)}</a>
        {job.id !== null && <small>{visible(job.id)}</small>}
      </>
    ),
  }
}

/** An empty list must not pass for an empty queue. */
function emptyText({ topics }: Queue, state: keyof typeof countTitles): string {
  const isEmpty = topics.every((counts) => counts[state] === 0 && !counts.partial.some((each) => each === state))
  if (!isEmpty) return `The ${state} jobs cannot all be listed here.`
  return state === 'failed' ? 'No job has failed.' : `No job is ${state}.`
}
