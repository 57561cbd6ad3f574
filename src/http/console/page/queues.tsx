import { link, type Params } from './address.ts'
import { type Answers, call, usePolled } from './calls.ts'
import { counted, numberText, timeText, visible } from './format.ts'
import { Action, Confirm, Heading, Loaded, Problem, Prose } from './parts.tsx'
import { type Column, Table } from './table.tsx'

type Queue = Answers['queue']
type Counts = Queue['topics'][number]
type FailedJob = Queue['failedJobs'][number]

const countTitles = { waiting: 'Waiting', running: 'Running', scheduled: 'Scheduled', failed: 'Failed' } as const
const countNames = Object.keys(countTitles) as (keyof typeof countTitles)[]

/** A plus marks a lower bound. */
const countColumns = countNames.map(
  (name): Column<Partial<Counts>> => ({
    title: countTitles[name],
    class: 'number',
    value: (row) => row[name],
    cell: (row) => numberText(row[name]) + (row.partial?.some((each) => each === name) ? '+' : ''),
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
          <Action label={`Retry ${counted(failedJobs.length, 'failed job')}`}>
            {(close) => <Retry group={group} jobs={failedJobs} onDone={polled.refresh} onClose={close} />}
          </Action>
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
              <a href={link('group', { group })}>{counted(queue.workers, 'worker')}</a>. Running jobs include those that
              wait for a retry. The lists have up to 200 jobs each.
            </p>
            <h2>Failed</h2>
            <FailedJobs queue={queue} onRetried={polled.refresh} />
            <h2>Scheduled</h2>
            <ScheduledJobs jobs={queue.scheduledJobs} />
          </>
        )}
      </Loaded>
    </>
  )
}

function FailedJobs({
  queue: { groupId, deadLetterTopic, failedJobs },
  onRetried,
}: {
  queue: Queue
  onRetried(): void
}) {
  const notKept = 'Failed jobs are not kept. Start the workers with `deadLetters: true`.'
  return (
    <Table
      label="Failed jobs"
      rows={failedJobs}
      pageSize={20}
      keyOf={({ name }) => name}
      empty={deadLetterTopic === null ? <Prose text={notKept} /> : 'No job has failed.'}
      columns={[
        {
          title: 'Job',
          class: 'wrap',
          value: ({ name }) => name,
          cell: ({ name, id, letter: { partition, offset } }) => (
            <>
              <a href={link('message', { topic: deadLetterTopic!, partition: `${partition}`, offset: `${offset}` })}>
                {visible(name)}
              </a>
              {id !== null && <small>{visible(id)}</small>}
            </>
          ),
        },
        { title: 'Error', class: 'wrap free', value: ({ error }) => error },
        { title: 'Value', class: 'wrap free minor', value: ({ preview }) => preview },
        { title: 'Deliveries', class: 'number minor', value: ({ deliveryCount }) => deliveryCount },
        {
          title: 'Failed at',
          class: 'minor',
          value: ({ letter }) => letter.timestamp,
          cell: ({ letter }) => timeText(letter.timestamp),
        },
        {
          title: 'Retry',
          value: () => null,
          cell: (job) => (
            <Action label="Retry" name={`Retry ${visible(job.name)}`} tone="small">
              {(close) => <Retry group={groupId} jobs={[job]} onDone={onRetried} onClose={close} />}
            </Action>
          ),
        },
      ]}
    />
  )
}

function ScheduledJobs({ jobs }: { jobs: Queue['scheduledJobs'] }) {
  return (
    <Table
      label="Scheduled jobs"
      rows={jobs}
      pageSize={20}
      empty="No job is scheduled."
      columns={[
        {
          title: 'Job',
          class: 'wrap',
          value: ({ id }) => id,
          cell: ({ id, topic }) => (
            <>
              {visible(id)}
              <small>{topic}</small>
            </>
          ),
        },
        { title: 'Value', class: 'wrap free minor', value: ({ preview }) => preview },
        { title: 'Repeats', class: 'wrap minor', value: ({ repeat }) => repeat },
        {
          title: 'Due',
          value: ({ dueTimestamp }) => dueTimestamp,
          cell: ({ dueTimestamp }) => (dueTimestamp === null ? '–' : timeText(dueTimestamp)),
        },
      ]}
    />
  )
}

interface RetryProps {
  readonly group: string
  readonly jobs: readonly FailedJob[]
  onDone(): void
  onClose(): void
}

function Retry({ group, jobs, onDone, onClose }: RetryProps) {
  const retry = async () => {
    const { retried, failures } = await call('retryJobs', { group, jobs: jobs.map(({ name }) => ({ name })) })
    onDone()
    const [first] = failures
    if (first === undefined) return `Retried ${counted(retried.length, 'job')}`
    throw new Error(visible(`${counted(failures.length, 'job')} could not be retried. ${first.name}: ${first.error}`))
  }
  return (
    <Confirm title={`Retry ${counted(jobs.length, 'job')}?`} verb="Retry now" onConfirm={retry} onClose={onClose}>
      <p>
        A retry adds a job to <b>{visible([...new Set(jobs.map(({ topic }) => topic))].join(', '))}</b> again. Every
        group that reads the topic gets it, also those that have finished it before.
      </p>
    </Confirm>
  )
}
