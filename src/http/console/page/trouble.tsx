import type { Cause } from '../../../client/index.ts'
import { sortedBy } from '../api/order.ts'
import { link } from './address.ts'
import { briefList, counted } from './format.ts'
import { Prose } from './parts.tsx'
import { Table } from './table.tsx'

/** A card for each cause, with what to do. Those that make clients fail come first. */
export function Trouble({ causes }: { causes: readonly Cause[] }) {
  return (
    <>
      {sortedBy(causes, ({ isCritical }) => Number(isCritical), true).map(({ summary, isCritical, advice, topics }) => (
        // The title stays while the counts change, so an open list stays open.
        <article key={summary.split(':')[0]} class={`card padded stack cause ${isCritical ? 'critical' : ''}`}>
          <h2>{summary}</h2>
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
