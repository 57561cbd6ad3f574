import { useState } from 'preact/hooks'
import type { Params } from './address.ts'
import { type Responses, usePolled } from './calls.ts'
import { Action, type Change, Confirm, Dialog, openDialog } from './dialogs.tsx'
import { counted, numberText, sentences, visible } from './format.ts'
import { countOf, countText } from './job-counts.ts'
import { Field, Problem } from './parts.tsx'
import { useShownTopic } from './shown-topic.ts'
import { Words } from './table.tsx'

type Queue = Responses['queue']
type FailedJob = Queue['failedJobs'][number]
type OpenJob = Queue['scheduledJobs'][number]

const maxShownJobs = 3

interface FailedProps {
  readonly jobs: readonly FailedJob[]
  /** Selects the part of the list that has them, if that is not the newest. */
  readonly after?: string | undefined
  /** The buttons are those of the whole list, and not of a row. */
  readonly isList?: boolean
}

export function FailedActions(props: FailedProps) {
  const { jobs, isList } = props
  const nameOf = (verb: string) => `${verb} ${isList ? counted(jobs.length, 'failed job') : visible(jobs[0]!.name)}`
  return (
    <>
      <Action label={isList ? nameOf('Retry') : 'Retry'} name={nameOf('Retry')} tone="small">
        <Retry {...props} />
      </Action>
      <Action label={isList ? nameOf('Discard') : 'Discard'} name={nameOf('Discard')} tone="small">
        <Discard {...props} />
      </Action>
    </>
  )
}

function inputOf(jobs: readonly FailedJob[]): object {
  return { group: jobs[0]!.groupId, jobs: jobs.map(({ name, fingerprint }) => ({ name, fingerprint })) }
}

/** Says if some of the jobs have left the list, or others have joined it. */
function useFailedChange({ jobs, after, isList }: FailedProps): string | false {
  const now = usePolled('queue', { group: jobs[0]!.groupId, after }).data
  if (now === undefined || now.topics.some(({ failed }) => failed === null)) return false
  const listed = now.failedJobs
  // A part of the list tells nothing about older jobs.
  const isCut = now.nextFailed !== undefined
  const sinceMs = isCut ? (listed.at(-1)?.letter.timestamp ?? Number.POSITIVE_INFINITY) : -1
  const isIn = (some: readonly FailedJob[], { name }: FailedJob) => some.some((job) => job.name === name)
  const gone = jobs.filter((job) => !isIn(listed, job) && job.letter.timestamp > sinceMs)
  const added = listed.filter((job) => isList && !isIn(jobs, job) && job.letter.timestamp >= jobs[0]!.letter.timestamp)
  const news = [
    gone.length > 0 &&
      `${jobs.length === 1 ? 'This job has' : `${numberText(gone.length)} of these jobs have`} left the list of failed jobs.`,
    added.length > 0 && `${counted(added.length, 'more job')} failed, which this leaves alone.`,
  ]
  return news.filter(Boolean).join(' ') || false
}

/** The note for `count` jobs. Throws it with the first failure, if there is one. */
function noteOf(verb: string, count: number, failures: Responses['retryJobs']['failures']): string {
  const note = `${verb} ${counted(count, 'job')}`
  const [first] = failures
  if (first === undefined) return note
  const refusal = `${counted(failures.length, 'job')} could not be ${verb.toLowerCase()}`
  throw new Error(visible(sentences(count > 0 ? note : '', refusal, `${first.name}: ${first.error}`)))
}

function Retry(props: FailedProps) {
  const { jobs } = props
  const [isWarned, setWarned] = useState(false)
  /** Set once the node has asked for the group that is to run the jobs. */
  const [forGroup, setForGroup] = useState<string>()
  const retry = async (change: Change) => {
    const { retried, failures, warning } = await change('retryJobs', {
      ...inputOf(jobs),
      isWarned,
      forGroup: forGroup?.trim(),
    })
    const advice = ', with the option forGroup or with --for-group'
    if (failures.some(({ error }) => error.includes(advice))) setForGroup(jobs[0]!.groupId)
    const named = failures.map((each) => ({ ...each, error: each.error.replace(advice, ' above') }))
    if (warning === undefined) return noteOf('Retried', retried.length, named)
    setWarned(true)
    throw new Error(visible(sentences(warning, 'Nothing was retried.')))
  }
  return (
    <Confirm
      title={`Retry ${counted(jobs.length, 'job')}?`}
      verb={isWarned ? 'Retry all the same' : 'Retry now'}
      changed={useFailedChange(props)}
      onConfirm={retry}
    >
      <JobValues jobs={jobs} />
      <p>
        A retry adds a job to <b>{visible([...new Set(jobs.map(({ topic }) => topic))].join(', '))}</b> again. Rookery's
        workers and consumers of other groups skip it, but other Kafka clients get it again.
      </p>
      {forGroup !== undefined && <Field label="Group that is to run it" value={forGroup} onChange={setForGroup} />}
    </Confirm>
  )
}

function Discard(props: FailedProps) {
  const { jobs } = props
  const discard = async (change: Change) => {
    const { discarded, failures } = await change('discardJobs', inputOf(jobs))
    return noteOf('Discarded', discarded.length, failures)
  }
  const title = `Discard ${counted(jobs.length, 'job')}?`
  return (
    <Confirm title={title} verb="Discard for good" isDestructive changed={useFailedChange(props)} onConfirm={discard}>
      <JobValues jobs={jobs} />
      <p>A discarded job leaves this list, and cannot be retried. Its dead letter stays until it expires.</p>
      {jobs.some(({ id }) => id) && (
        <p>If a job is unique and still holds its id, the id stays held. To free it, use Clear instead.</p>
      )}
    </Confirm>
  )
}

interface OpenProps {
  /** The queue's `group`, or its `topic` if it has had no worker. */
  readonly of: Params
  readonly job: OpenJob
  readonly state: 'waiting' | 'scheduled'
}

export function OpenActions(props: OpenProps) {
  // Only a group can end a record of its topic.
  if (props.of.group === undefined && !isInSchedule(props.job)) return null
  const action = (change: 'cancel' | 'resume', label: string) => (
    <Action label={label} name={`${label} ${visible(props.job.name)}`} tone="small">
      <ChangeJob {...props} change={change} />
    </Action>
  )
  return (
    <>
      {props.state === 'scheduled' && action('resume', 'Run now')}
      {action('cancel', 'Cancel')}
    </>
  )
}

function isInSchedule({ name, topic }: OpenJob): boolean {
  return !name.startsWith(`${topic}-`)
}

/** A list has only the jobs that are due first, so it tells nothing about later ones. */
function hasLeft(now: Queue, { job, state }: OpenProps): boolean {
  const listed = now[`${state}Jobs`]
  const isWhole = listed.length >= (countOf(now.topics, state) ?? Number.POSITIVE_INFINITY)
  const isCovered = isWhole || (job.dueTimestamp ?? 0) < (listed.at(-1)?.dueTimestamp ?? 0)
  return isCovered && !listed.some(({ name }) => name === job.name)
}

function cancelNote({ hasBegun }: Responses['changeJob']): string {
  return hasBegun ? 'The job had begun. Its worker is told to stop, but may still finish it' : 'Cancelled the job'
}

function ChangeJob(props: OpenProps & { readonly change: 'cancel' | 'resume' }) {
  const { of, job, state } = props
  const isCancel = props.change === 'cancel'
  const now = usePolled('queue', of).data
  const confirm = async (change: Change) => {
    const outcome = await change('changeJob', { ...of, job: job.name, topicId: job.topicId, change: props.change })
    return isCancel ? cancelNote(outcome) : 'The job is due now'
  }
  return (
    <Confirm
      title={isCancel ? 'Cancel this job?' : 'Run this job now?'}
      verb={isCancel ? 'Cancel the job' : 'Run the job'}
      isDestructive={isCancel}
      changed={now && hasLeft(now, props) && `This job is no longer ${state}.`}
      onConfirm={confirm}
    >
      <JobValues jobs={[job]} />
      <p>
        This job {isCancel ? 'will not run' : 'becomes due now'}
        {isInSchedule(job) ? `, in every group that reads ${job.topic}.` : ' in this group.'}
        {job.repeat !== null &&
          (isCancel ? ' All later occurrences are cancelled too.' : ' Its later occurrences stay.')}
      </p>
    </Confirm>
  )
}

/** For a tracked job that cannot be cancelled by its position: it waits beyond the list, or no group has read it. */
export function CancelById({ topic, id, token }: Record<'topic' | 'id' | 'token', string>) {
  const { target, changed } = useShownTopic(topic)
  const confirm = async (change: Change) => {
    return cancelNote(await change('cancelJobById', { ...(await target()), id, token }))
  }
  return (
    <Confirm title="Cancel this job?" verb="Cancel the job" isDestructive changed={changed} onConfirm={confirm}>
      <p>
        The job <b>{visible(id)}</b> of {topic} will not run, nor will a delayed job with that id.
      </p>
    </Confirm>
  )
}

const clearEffects = {
  waiting: 'They will not run, and their ids become free. Running jobs go on.',
  scheduled: 'Delayed jobs and retries will not run, and their ids become free.',
  failed: 'They cannot be retried any more. Their ids become free, unless another group reads the topic.',
}

export function ClearQueue({ of, queue, state }: { of: Params; queue: Queue; state: keyof typeof clearEffects }) {
  // A deleted topic has only failed jobs.
  const topics = queue.topics
    .filter(({ topicId }) => state === 'failed' || topicId !== '')
    .map(({ topic, topicId }) => ({ topic, topicId }))
  const input = { ...of, state, topics }
  const preview = usePolled('previewClear', input, { isOnce: true })
  const [count, countNow] = [queue, usePolled('queue', of).data ?? queue].map((each) => countText(each.topics, state))
  const clear = async (change: Change) => {
    const { cleared, note } = await change('clearQueue', input)
    return `Cleared ${counted(cleared, 'job')}${note === undefined ? '' : `. ${note}`}`
  }
  return (
    <Confirm
      title={`Clear the ${state} jobs?`}
      verb="Clear the jobs"
      isDestructive
      isDisabled={preview.data === undefined}
      changed={countNow !== count && `The count is ${countNow} now.`}
      onConfirm={clear}
    >
      <p>
        This ends all jobs of <b>{visible(queue.groupId)}</b> that are {state} when you confirm ({count} now
        {state === 'scheduled' && ', less those that repeat'}). {clearEffects[state]} It cannot be undone.
      </p>
      <Problem text={preview.error} />
    </Confirm>
  )
}

export function PauseQueue({ group, isPaused }: { group: string; isPaused: boolean }) {
  const verb = isPaused ? 'Resume' : 'Pause'
  const isPausedNow = usePolled('queue', { group }).data?.isPaused ?? isPaused
  const confirm = async (change: Change) => {
    await change('pauseQueue', { group, isPaused: !isPaused })
    return `${verb}d the queue`
  }
  return (
    <Confirm
      title={`${verb} ${visible(group)}?`}
      verb={`${verb} the queue`}
      changed={isPausedNow !== isPaused && `The queue was ${verb.toLowerCase()}d already.`}
      onConfirm={confirm}
    >
      <p>
        {isPaused
          ? 'Its workers get the waiting jobs again.'
          : 'Its workers finish the running jobs, and get no others. Jobs can still be added, and retention still applies.'}
      </p>
    </Confirm>
  )
}

/** The error of a failed job, with a button that shows its stack. */
export function JobError({ job }: { job: FailedJob }) {
  return (
    <>
      <span class="bad">
        <Words text={job.error} />
      </span>{' '}
      {job.stack !== null && (
        <button
          type="button"
          class="as-link"
          aria-label={`Stack of ${visible(job.name)}`}
          onClick={() => openDialog(<Stack job={job} />)}
        >
          Stack
        </button>
      )}
    </>
  )
}

function Stack({ job }: { job: FailedJob }) {
  return (
    <Dialog title={`Stack of ${visible(job.name)}`}>
      <JobValues jobs={[job]} />
      <pre class="stack">{visible(job.stack ?? '')}</pre>
    </Dialog>
  )
}

/** The jobs that a dialog is about. */
function JobValues({ jobs }: { jobs: readonly (OpenJob | FailedJob)[] }) {
  return (
    <>
      {jobs.slice(0, maxShownJobs).map(({ name, id, preview }) => (
        <div key={name} class="part">
          <small>{visible(id === null ? name : `${name} · ${id}`)}</small>
          <pre>{preview === '' ? 'No value' : <Words text={preview} />}</pre>
        </div>
      ))}
      {jobs.length > maxShownJobs && <p class="muted">And {numberText(jobs.length - maxShownJobs)} more.</p>}
    </>
  )
}
