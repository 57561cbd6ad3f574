import { link } from './address.ts'
import { type Responses, usePolled } from './calls.ts'
import { clusterTabs } from './cluster.tsx'
import { numberText, sizeText } from './format.ts'
import { Badge, Facts, Heading, Loaded, Meter, Prose, Tabs } from './parts.tsx'
import { partitionOrder, Table } from './table.tsx'

type Move = Responses['reassignments']['moves'][number]

export function ReassignmentsScreen() {
  const polled = usePolled('reassignments')
  return (
    <>
      <Heading title="Cluster" />
      <Tabs label="Cluster" tabs={clusterTabs} current="reassignments" />
      <Loaded from={polled}>
        {({ moves, throttle }) => (
          <>
            {moves.length > 0 && (
              <Facts
                facts={{
                  'Moving partitions': numberText(moves.length),
                  Copied: sumText(moves.map(({ copiedBytes }) => copiedBytes)),
                  'Left to copy': sumText(moves.map(bytesLeft)),
                  Throttle: throttle === null ? 'None' : `${sizeText(throttle)}/s`,
                }}
              />
            )}
            <Table
              label="Reassignments"
              rows={moves}
              keyOf={partitionOrder}
              empty={
                <Prose text="No partition is moving. `rookery rebalance` and `rookery brokers drain` move them." />
              }
              columns={[
                {
                  title: 'Partition',
                  class: 'wrap',
                  value: partitionOrder,
                  cell: ({ topic, partition }) => (
                    <a href={link('partitions', { topic })}>
                      {topic}-{partition}
                    </a>
                  ),
                },
                { title: 'From', value: ({ replicas, adding }) => without(replicas, adding) },
                { title: 'To', value: ({ replicas, removing }) => without(replicas, removing) },
                {
                  title: 'Size',
                  class: 'number minor',
                  value: ({ bytes }) => bytes,
                  cell: ({ bytes }) => sumText([bytes]),
                },
                {
                  title: 'Progress',
                  class: 'number',
                  value: ({ copiedBytes, totalBytes }) =>
                    copiedBytes === null || totalBytes === null ? null : copiedBytes / (totalBytes || 1),
                  cell: progressOf,
                },
              ]}
            />
            {moves.length > 0 && (
              <p class="muted">
                <Prose text="`rookery reassign cancel --all` cancels all moves, and restores the original replicas." />
              </p>
            )}
          </>
        )}
      </Loaded>
    </>
  )
}

function without(replicas: readonly number[], others: readonly number[]): string {
  return replicas.filter((id) => !others.includes(id)).join(', ')
}

function bytesLeft({ copiedBytes, totalBytes }: Move): number | null {
  return copiedBytes === null || totalBytes === null ? null : Math.max(0, totalBytes - copiedBytes)
}

function sumText(sizes: readonly (number | null)[]): string {
  return sizes.includes(null) ? 'Unknown' : sizeText(sizes.reduce((sum, bytes) => sum! + bytes!, 0))
}

function progressOf({ blockedBy, copiedBytes, totalBytes }: Move) {
  if (blockedBy.length > 0) return <Badge tone="bad">Node {blockedBy[0]} is down</Badge>
  if (copiedBytes === null || totalBytes === null) return 'Unknown'
  return <Meter label="Copied" part={copiedBytes} whole={totalBytes} />
}
