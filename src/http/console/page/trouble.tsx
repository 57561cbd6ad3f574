import type { Cause } from '../../../client/engine/index.ts'
import { sortedBy } from '../api/order.ts'
import { link } from './address.ts'
import { briefList, counted, numberText, withLocalTimes } from './format.ts'
import { Prose } from './parts.tsx'
import { Table } from './table.tsx'

const internalTopics = ['__consumer_offsets', '__transaction_state', '__share_group_state']

/** A card for each cause, with what to do. Those that make clients fail come first, and before them the loss of the quorum. */
export function Trouble({
  causes,
  quorumFault: quorumProblem,
}: {
  causes: readonly Cause[]
  quorumFault: string | null | undefined
}) {
  const rankOf = ({ summary, isCritical }: Cause) => Number(isCritical) + Number(summary === quorumProblem)
  return (
    <>
      {sortedBy(causes, rankOf, true).map(({ summary, isCritical, advice, topics }) => (
        // The title stays while the counts change, so an open list stays open.
        <article key={summary.split(':')[0]} class={`card padded stack cause ${isCritical ? 'critical' : ''}`}>
          <h2>{withLocalTimes(summary)}</h2>
          <InternalShare topics={topics} />
          <ul>
            {advice.map((text) => (
              <li key={text}>
                <Prose text={text} />
              </li>
            ))}
          </ul>
          {topics.length > 0 && (
            <details>
              <summary>{counted(topics.length, 'affected topic')}</summary>
              <div class="stack">
                <Table
                  label={`Topics: ${summary}`}
                  rows={topics}
                  pageSize={10}
                  columns={[
                    {
                      title: 'Topic',
                      class: 'wrap',
                      value: ({ name }) => name,
                      cell: ({ name }) => <a href={link('partitions', { topic: name })}>{name}</a>,
                    },
                    {
                      title: 'Partitions',
                      class: 'wrap',
                      value: ({ partitions }) => -partitions.length,
                      cell: ({ partitions }) => briefList(partitions, 8),
                    },
                    { title: 'Offline', class: 'number', value: ({ offline }) => offline },
                  ]}
                />
              </div>
            </details>
          )}
        </article>
      ))}
    </>
  )
}

/** A cause counts the partitions of all topics, while the tiles below it count the internal ones apart. */
function InternalShare({ topics }: Pick<Cause, 'topics'>) {
  const countOf = (some: Cause['topics']) => some.reduce((sum, { partitions }) => sum + partitions.length, 0)
  const internal = countOf(topics.filter(({ name }) => internalTopics.includes(name)))
  if (internal === 0) return null
  return (
    <p class="muted">
      Affected partitions: {numberText(countOf(topics) - internal)} in your topics, and {numberText(internal)} in
      internal ones.
    </p>
  )
}
