import { useState } from 'preact/hooks'
import { sortedBy } from '../api/order.ts'
import { link, type Params } from './address.ts'
import { type Responses, usePolled } from './calls.ts'
import { Chart, presentValue } from './chart.tsx'
import { Action } from './dialogs.tsx'
import { durationText, numberText, rateText, timeText, visible } from './format.ts'
import {
  type Counts,
  countOf,
  countText,
  type JobState,
  jobStates,
  longestRunMs,
  stateTitles,
  stuckMs,
} from './job-counts.ts'
import { ClearQueue, FailedActions, JobError, OpenActions, PauseQueue } from './job-dialogs.tsx'
import { FoundJobs, JobSearchForm } from './job-search.tsx'
import { Badge, Facts, Heading, Loaded, Prose, Tabs } from './parts.tsx'
import { type Column, Table, Words } from './table.tsx'

type Queue = Responses['queue']
type FailedJob = Queue['failedJobs'][number]
type OpenJob = Queue['waitingJobs'][number]

const pageSize = 10

export function QueueScreen({ params: { group, topic = '', tab, id = '', after } }: { params: Params }) {
  const of: Params = group === undefined ? { topic } : { group }
  const polled = usePolled('queue', { ...of, after })
  const isPaused = polled.data?.isPaused
  return (
    <>
      <Heading kind="Queue" title={group ?? topic}>
        {isPaused && <Badge tone="warn">Paused</Badge>}
        {isPaused !== undefined && group !== undefined && (
          <Action label={isPaused ? 'Resume' : 'Pause'}>
            <PauseQueue group={group} isPaused={isPaused} />
          </Action>
        )}
      </Heading>
      <Loaded from={polled}>
        {(queue) => (
          <>
            {group === undefined ? <NoWorkerYet {...queue} /> : <Summary {...queue} />}
            <JobSearchForm key={id} params={{ ...of, tab: tab ?? '', after: after ?? '' }} id={id} />
            {id === '' ? (
              <JobTabs queue={queue} tab={tab} of={of} after={after} isCurrent={polled.isCurrent} />
            ) : (
              <FoundJobs key={`found ${id}`} of={of} id={id} />
            )}
          </>
        )}
      </Loaded>
    </>
  )
}

/** `groupId` is the queue's topic here. */
function NoWorkerYet({ groupId: topic, readers }: Queue) {
  return readers.length === 0 ? (
    <p class="notice warn">
      No worker has started yet. The jobs that wait are the{' '}
      <a href={link('messages', { topic })}>messages of {topic}</a>.
    </p>
  ) : (
    <p class="notice warn">
      The counts below ignore the workers of {topic}. See{' '}
      {readers.map((group, index) => [
        index > 0 && ', ',
        <a key={group} href={link('queue', { group })}>
          {visible(group)}
        </a>,
      ])}
      .
    </p>
  )
}

function Summary({ groupId, workers, limits, topics, rates, nowMs }: Queue) {
  const dropped = topics.reduce((sum, each) => sum + each.dropped, 0)
  const runMs = longestRunMs(topics)
  const topicLink = ({ topic }: Counts) => <a href={link('messages', { topic })}>{topic}</a>
  return (
    <>
      <Facts
        facts={{
          ...(topics.length <= 1 && { Topic: <span class="word">{topics[0] ? topicLink(topics[0]) : 'None'}</span> }),
          Workers: <a href={link('group', { group: groupId })}>{numberText(workers)}</a>,
          ...(limits.rate !== null && { 'Limit per second': rateText(limits.rate) }),
          ...(limits.running !== null && { 'Limit of running jobs': numberText(limits.running) }),
          ...(dropped > 0 && { 'Dropped duplicates': numberText(dropped) }),
          'Done per second': rateText(presentValue(rates.done, nowMs)),
          'Longest running job': (
            <span class={runMs >= stuckMs ? 'warn' : undefined}>{runMs > 0 ? durationText(runMs) : '–'}</span>
          ),
        }}
      />
      {topics.length > 1 && (
        <Table
          label="Jobs by topic"
          rows={topics}
          columns={[
            { title: 'Topic', class: 'wrap', value: ({ topic }) => topic, cell: topicLink },
            ...jobStates.map((state) => ({
              title: stateTitles[state],
              class: 'number',
              value: (counts: Counts) => countOf([counts], state),
              cell: (counts: Counts) => countText([counts], state),
            })),
          ]}
        />
      )}
    </>
  )
}

function JobTabs({ tab, after, isCurrent, ...list }: FailedListProps & { tab: string | undefined }) {
  const { topics, failedJobs, scheduledJobs, rates, nowMs } = list.queue
  // Chosen once, so that the tab stays while the counts change.
  const [firstTab] = useState<JobState>(
    (['failed', 'running', 'waiting', 'scheduled'] as const).find((state) => countOf(topics, state)) ?? 'done',
  )
  const current = jobStates.find((state) => state === tab) ?? firstTab
  const toneOf = (state: JobState) => {
    if (state === 'failed' && countOf(topics, state)) return 'bad'
    return state === 'running' && longestRunMs(topics) >= stuckMs ? 'warn' : 'plain'
  }
  const titleOf = (state: JobState) => (
    <>
      {stateTitles[state]} <Badge tone={toneOf(state)}>{countText(topics, state)}</Badge>
    </>
  )
  // Clear leaves the jobs that repeat.
  const keptCount = current === 'scheduled' ? scheduledJobs.filter(({ repeat }) => repeat !== null).length : 0
  const clearedCount = topics.reduce(
    (sum, counts) => sum + (current === 'done' ? 0 : (counts[current] ?? 0)),
    -keptCount,
  )
  const tabs = Object.fromEntries(jobStates.map((state) => [state, titleOf(state)]))
  return (
    <>
      <Tabs label="Jobs" tabs={tabs} current={current} screen="queue" params={list.of} />
      {current !== 'done' && current !== 'running' && clearedCount > 0 && (
        <div class="bar">
          {current === 'failed' && isCurrent && failedJobs.length > 0 && (
            <FailedActions jobs={failedJobs} after={after} isList />
          )}
          <Action label="Clear" name={`Clear the ${current} jobs`} tone="small">
            <ClearQueue {...list} state={current} />
          </Action>
        </div>
      )}
      {current === 'done' ? (
        <>
          <Chart
            title="Jobs per second"
            series={[
              { name: 'Done', samples: rates.done, tone: 'good' },
              { name: 'Failed', samples: rates.failed, tone: 'bad' },
            ]}
            nowMs={nowMs}
            format={rateText}
          />
          <p class="muted">
            Done jobs are counted since the leader of their partition took over. Their messages stay in the topic.
          </p>
        </>
      ) : current === 'failed' ? (
        <FailedJobs key={after} after={after} isCurrent={isCurrent} {...list} />
      ) : (
        <>
          <OpenJobs key={current} state={current} {...list} />
          <Omitted queue={list.queue} state={current} />
        </>
      )}
    </>
  )
}

function Omitted({ queue, state }: { queue: Queue; state: Exclude<JobState, 'done' | 'failed'> }) {
  const { length } = queue[`${state}Jobs`]
  if (length === 0 || length >= (countOf(queue.topics, state) ?? 0)) return null
  return (
    <p class="muted">
      The list has the first {numberText(length)} of {countText(queue.topics, state)} jobs.
      {state === 'scheduled' && ' Find the others by their id.'}
    </p>
  )
}

interface ListProps {
  readonly queue: Queue
  readonly of: Params
}

interface FailedListProps extends ListProps {
  /** Set if the list has older jobs than the newest. */
  readonly after: string | undefined
  /** False while `queue` still has the jobs of another `after`. */
  readonly isCurrent: boolean
}

function FailedJobs({ queue, of, after, isCurrent }: FailedListProps) {
  const { deadLetterTopic, failedJobs } = queue
  if (!isCurrent) return <div class="card empty">Loading…</div>
  const notKept = 'Failed jobs are not kept. Start a worker without `deadLetters: false`.'
  return (
    <>
      <Table
        label="Failed jobs"
        rows={failedJobs}
        pageSize={pageSize}
        keyOf={({ name }) => name}
        empty={
          deadLetterTopic === null && of.group !== undefined ? (
            <Prose text={notKept} />
          ) : after === undefined ? (
            emptyText(queue, 'failed')
          ) : (
            'No older job is left.'
          )
        }
        columns={[
          jobColumn<FailedJob>(({ letter: { topic, topicId, partition, offset } }) => ({
            topic,
            topicId,
            partition: `${partition}`,
            offset: `${offset}`,
          })),
          {
            title: 'Error and value',
            class: 'wrap free',
            value: ({ error }) => error,
            cell: (job) => (
              <>
                <JobError job={job} />
                <div class="minor">
                  <Words text={job.preview} />
                </div>
              </>
            ),
          },
          { title: 'Deliveries', class: 'number minor', value: ({ deliveryCount }) => deliveryCount },
          {
            title: 'Failed at',
            class: 'minor',
            value: ({ letter }) => letter.timestamp,
            cell: ({ letter }) => timeCell(letter.timestamp),
          },
          {
            title: 'Actions',
            class: 'actions',
            value: () => null,
            cell: (job) => <FailedActions jobs={[job]} after={after} />,
          },
        ]}
      />
      <OtherFailedJobs queue={queue} of={of} after={after} />
    </>
  )
}

function OtherFailedJobs({ queue, of, after }: Omit<FailedListProps, 'isCurrent'>) {
  const { failedJobs, nextFailed, topics } = queue
  if (after === undefined && nextFailed === undefined) return null
  const params = { ...of, tab: 'failed' }
  return (
    <div class="bar">
      <span class="muted grow">
        The list has {after === undefined && 'the newest '}
        {numberText(failedJobs.length)} of {countText(topics, 'failed')} jobs.
      </span>
      {after !== undefined && <a href={link('queue', params)}>Newest jobs</a>}
      {nextFailed !== undefined && <a href={link('queue', { ...params, after: nextFailed })}>Older jobs</a>}
    </div>
  )
}

function OpenJobs({ state, queue, of }: ListProps & { state: 'waiting' | 'running' | 'scheduled' }) {
  const isScheduled = state === 'scheduled'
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
    cell: (job) => <OpenActions of={of} job={job} state={isScheduled ? 'scheduled' : 'waiting'} />,
  }
  return (
    <Table
      label={`${stateTitles[state]} jobs`}
      rows={sortedBy(queue[`${state}Jobs`], ({ runningMs }) => runningMs, true)}
      pageSize={pageSize}
      keyOf={({ name }) => name}
      empty={emptyText(queue, state)}
      columns={[
        jobColumn<OpenJob>(({ name, topicId }) => {
          const [, topic = '', partition = '', offset = ''] = /^(.+)-(\d+)@(\d+)$/.exec(name) ?? []
          return { topic, topicId, partition, offset }
        }),
        valueColumn,
        ...(isScheduled ? [repeatColumn] : []),
        { title: 'Failures', class: 'number minor', value: ({ attempts }) => attempts },
        {
          title: isScheduled ? 'Due' : 'Added',
          class: state === 'running' ? 'minor' : '',
          value: ({ dueTimestamp }) => dueTimestamp,
          cell: ({ dueTimestamp }) => (dueTimestamp === null ? '–' : timeCell(dueTimestamp)),
        },
        state === 'running' ? runningColumn : actionsColumn,
      ]}
    />
  )
}

const valueColumn: Column<OpenJob> = {
  title: 'Value',
  class: 'wrap free minor',
  value: ({ preview }) => preview,
  cell: ({ preview, error }) => (
    <>
      {error !== undefined && (
        <div class="bad">
          <Words text={error} />
        </div>
      )}
      <Words text={preview} />
    </>
  ),
}

const runningColumn: Column<OpenJob> = {
  title: 'Running for',
  class: 'number',
  value: ({ runningMs }) => runningMs,
  cell: ({ runningMs }) =>
    runningMs === undefined ? (
      '–'
    ) : (
      <>
        {runningMs >= stuckMs && <Badge tone="warn">Stuck?</Badge>} {durationText(runningMs)}
      </>
    ),
}

/** The time of day above its date, which leaves the width to the value. */
function timeCell(timestamp: number) {
  const [date, time] = timeText(timestamp).split(' ')
  return (
    <>
      {time?.slice(0, 8)}
      <small>{date}</small>
    </>
  )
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
        {job.id !== null && <small class="job-id">{visible(job.id)}</small>}
        <small class="job-note phone-only">{visible(job.preview)}</small>
      </>
    ),
  }
}

/** An empty list must not pass for an empty queue. */
function emptyText({ topics }: Queue, state: Exclude<JobState, 'done'>): string {
  const isEmpty = topics.every((counts) => counts[state] === 0)
  if (!isEmpty) return `The ${state} jobs cannot all be listed here.`
  return state === 'failed' ? 'No job has failed.' : `No job is ${state}.`
}
