import { usePolled } from './calls.ts'
import { briefList, durationText, visible } from './format.ts'
import { Badge, Heading, Loaded, Prose } from './parts.tsx'
import { Table } from './table.tsx'

export function TransactionsScreen() {
  const polled = usePolled('transactions')
  return (
    <>
      <Heading title="Open transactions" />
      <Loaded from={polled}>
        {({ rows }) => (
          <>
            <Table
              label="Transactions"
              rows={rows.toSorted((left, right) => (right.ageMs ?? 0) - (left.ageMs ?? 0))}
              keyOf={({ transactionalId }) => transactionalId}
              empty="No transaction is open."
              columns={[
                {
                  title: 'Transactional id',
                  class: 'wrap',
                  value: ({ transactionalId }) => transactionalId,
                  cell: ({ transactionalId, producerId, producerEpoch, topics, timeoutMs }) => (
                    <>
                      {visible(transactionalId)}
                      <small>
                        Producer {producerId}, epoch {producerEpoch}
                      </small>
                      <small class="phone-only">
                        In {briefList(topics)}, with a timeout of {durationText(timeoutMs)}
                      </small>
                    </>
                  ),
                },
                {
                  title: 'State',
                  value: ({ state }) => state,
                  cell: ({ state }) => <Badge tone={state === 'Ongoing' ? 'accent' : 'warn'}>{state}</Badge>,
                },
                { title: 'Topics', class: 'wrap minor', value: ({ topics }) => briefList(topics) },
                { title: 'Partitions', class: 'number minor', value: ({ partitionCount }) => partitionCount },
                {
                  title: 'Open for',
                  class: 'number',
                  value: ({ ageMs }) => ageMs,
                  cell: ({ ageMs }) => (ageMs === null ? '–' : durationText(ageMs)),
                },
                {
                  title: 'Timeout',
                  class: 'number minor',
                  value: ({ timeoutMs }) => timeoutMs,
                  cell: ({ timeoutMs }) => durationText(timeoutMs),
                },
              ]}
            />
            <p class="muted">
              <Prose text="Consumers with `read_committed` wait at an open transaction. `rookery transactions abort ID` ends one before its timeout." />
            </p>
          </>
        )}
      </Loaded>
    </>
  )
}
