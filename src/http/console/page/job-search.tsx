import { useState } from 'preact/hooks'
import { link, type Params } from './address.ts'
import { type Responses, usePolled } from './calls.ts'
import { Action } from './dialogs.tsx'
import { sentences, timeText, visible } from './format.ts'
import { CancelById, FailedActions, JobError, OpenActions } from './job-dialogs.tsx'
import { Badge, Field, Form, Loaded, Problem, Prose } from './parts.tsx'
import { Table, Words } from './table.tsx'

type Match = Responses['findJob']['jobs'][number]

const tones = { done: 'good', failed: 'bad', running: 'accent' } as const

/** The id is part of the address, so a link can lead to one job, and Back to the list. */
export function JobSearchForm({ params, id }: { params: Params; id: string }) {
  const [text, setText] = useState(id)
  const go = (next: string) => {
    location.hash = link('queue', { ...params, id: next })
  }
  return (
    <Form layout="row" onSubmit={() => go(text)}>
      <Field label="Job id" hint="An id, or a name such as emails-0@8" value={text} onChange={setText} />
      <button type="submit">Find</button>
      {id !== '' && (
        <button type="button" onClick={() => go('')}>
          Show all jobs
        </button>
      )}
    </Form>
  )
}

export function FoundJobs({ of, id }: { of: Params; id: string }) {
  const none =
    'No job with this id or name was found. A job that is done or cancelled is found only if its queue was opened with `track`.'
  return (
    <Loaded from={usePolled('findJob', { ...of, id })}>
      {({ jobs, holds, causes }) => (
        <>
          <Problem text={sentences(...causes)} />
          <Table
            label="Jobs with this id"
            rows={jobs}
            empty={<Prose text={none} />}
            columns={[
              {
                title: 'Job',
                class: 'wrap',
                value: ({ name, topic }) => name ?? topic,
                cell: (job) => (
                  <>
                    {visible(job.name ?? job.topic)}
                    <small class="job-id">{visible(job.id ?? '')}</small>
                    <small class="phone-only">{stateCell(job)}</small>
                  </>
                ),
              },
              { title: 'State', class: 'minor', value: ({ state }) => state, cell: stateCell },
              { title: 'Attempt', class: 'number minor', value: ({ attempt }) => attempt },
              {
                title: 'Result or error',
                class: 'wrap free',
                value: ({ result, error }) => result ?? error,
                cell: ({ result, error, failed }) =>
                  failed ? (
                    <JobError job={failed} />
                  ) : (
                    <span class={result === null && error !== null ? 'bad' : undefined}>
                      <Words text={result ?? error ?? '–'} />
                    </span>
                  ),
              },
              {
                title: 'Actions',
                class: 'actions',
                value: () => null,
                cell: ({ state, open, failed, ...job }) =>
                  failed ? (
                    <FailedActions jobs={[failed]} />
                  ) : job.token !== undefined && job.id !== null && !(open && of.group !== undefined) ? (
                    <Action label="Cancel" name={`Cancel ${visible(job.id)}`} tone="small">
                      <CancelById topic={job.topic} id={job.id} token={job.token} />
                    </Action>
                  ) : (
                    open &&
                    (state === 'waiting' || state === 'scheduled') && <OpenActions of={of} job={open} state={state} />
                  ),
              },
            ]}
          />
          {holds.map(({ topic, untilTimestamp }) => (
            <p key={topic} class="muted">
              The id is held in {visible(topic)} until {timeText(untilTimestamp).slice(0, 19)} at the latest. Another
              unique job with it is dropped.
            </p>
          ))}
        </>
      )}
    </Loaded>
  )
}

function stateCell({ state, dueTimestamp }: Match) {
  return (
    <>
      <Badge tone={tones[state as keyof typeof tones] ?? 'plain'}>{state}</Badge>
      {state === 'scheduled' && dueTimestamp !== null && <small>{timeText(dueTimestamp).slice(0, 19)}</small>}
    </>
  )
}
