import { link } from './address.ts'
import { type Answers, usePolled } from './calls.ts'
import { clusterTabs } from './cluster.tsx'
import { numberText, sizeText } from './format.ts'
import { Badge, Facts, Heading, Loaded, Meter, Prose, Tabs } from './parts.tsx'
import { partitionOrder, Table } from './table.tsx'

type Move = Answers['reassignments']['moves'][number]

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
                  Copied: sizeText(moves.reduce((sum, { copiedBytes }) => sum + copiedBytes, 0)),
                  'Left to copy': sizeText(
                    moves.reduce((sum, move) => sum + Math.max(0, move.totalBytes - move.copiedBytes), 0),
                  ),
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
                  cell: ({ bytes }) => sizeText(bytes),
                },
                {
                  title: 'Progress',
                  class: 'number',
                  value: (move) => move.copiedBytes / (move.totalBytes || 1),
                  cell: progressOf,
                },
              ]}
            />
            {moves.length > 0 && (
              <p class="muted">
                <Prose text="`rookery reassign cancel` restores the original replicas." />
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

function progressOf({ blockedBy, copiedBytes, totalBytes }: Move) {
  if (blockedBy.length > 0) return <Badge tone="bad">Node {blockedBy[0]} is down</Badge>
  return <Meter label="Copied" part={copiedBytes} whole={totalBytes} />
}
