import { sortedBy } from '../api/order.ts'
import { link } from './address.ts'
import { type Responses, usePolled } from './calls.ts'
import { counted, durationText, rateText, visible } from './format.ts'
import { countOf, countText, jobStates, longestRunMs, stateTitles, stuckMs } from './job-counts.ts'
import { Badge, Heading, Loaded } from './parts.tsx'
import { type Column, Table } from './table.tsx'

type QueueRow = Responses['queues']['rows'][number]

const countColumns = jobStates.map(
  (state): Column<QueueRow> => ({
    title: stateTitles[state],
    class: state === 'scheduled' || state === 'done' ? 'number minor' : 'number',
    value: ({ counts }) => counts && countOf([counts], state),
    cell: ({ counts }) => {
      if (counts === null) return '–'
      const text = countText([counts], state)
      return state === 'failed' && countOf([counts], state) ? <b class="bad">{text}</b> : text
    },
  }),
)

export function QueuesScreen() {
  return (
    <>
      <Heading title="Queues" />
      <Loaded from={usePolled('queues')}>
        {({ rows, uncheckedCount }) => (
          <>
            <Table
              label="Queues"
              rows={sortedBy(rows, (row) => Math.sign(marksOf(row).length), true)}
              keyOf={({ groupId, counts }) => `${counts?.topic} ${groupId}`}
              empty="There is no queue. One appears with its first job or worker."
              isPartial={uncheckedCount > 0}
              columns={[
                {
                  title: 'Queue',
                  class: 'wrap',
                  value: ({ groupId, counts }) => groupId ?? counts?.topic,
                  cell: (row) => (
                    <>
                      <QueueName {...row} />
                      <div class="marks">{marksOf(row)}</div>
                    </>
                  ),
                },
                { title: 'Workers', class: 'number minor', value: ({ workers }) => workers },
                ...countColumns,
                {
                  title: 'Per second',
                  class: 'number minor',
                  value: ({ rate }) => rate,
                  cell: ({ rate }) => rateText(rate),
                },
              ]}
            />
            {uncheckedCount > 0 && <p class="muted">Still looking for jobs in {counted(uncheckedCount, 'topic')}.</p>}
          </>
        )}
      </Loaded>
    </>
  )
}

/** The group with its topic below it. A queue that has had no worker has only its topic. */
export function QueueName({ groupId, counts }: QueueRow) {
  if (groupId === null) return <a href={link('queue', { topic: counts!.topic })}>{counts!.topic}</a>
  return (
    <>
      <a href={link('queue', { group: groupId })}>{visible(groupId)}</a>
      <small>{counts?.topic}</small>
    </>
  )
}

/** A badge for each reason why a queue needs attention. */
export function marksOf({ groupId, workers, isPaused, counts }: QueueRow) {
  if (groupId === null)
    return [
      <Badge key="worker" tone="warn">
        No worker yet
      </Badge>,
    ]
  if (counts === null) return []
  const runMs = longestRunMs([counts])
  const mark = (tab: string, tone: string, text: string) => (
    <a key={tab} class={`badge ${tone}`} href={link('queue', { group: groupId, tab })}>
      {text}
    </a>
  )
  return [
    ...(isPaused ? [mark('waiting', 'warn', 'Paused')] : []),
    ...(countOf([counts], 'failed') ? [mark('failed', 'bad', `${countText([counts], 'failed')} failed`)] : []),
    ...(runMs >= stuckMs ? [mark('running', 'warn', `Stuck for ${durationText(runMs)}?`)] : []),
    ...(workers === 0 && counts.waiting ? [mark('waiting', 'warn', 'No worker')] : []),
  ]
}
