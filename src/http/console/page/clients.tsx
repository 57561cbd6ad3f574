import { useState } from 'preact/hooks'
import type { Responses } from '../api/calls.ts'
import { usePolled } from './calls.ts'
import { clusterTabs } from './cluster.tsx'
import { briefList, counted, rateText, sizeText, visible } from './format.ts'
import { Badge, Check, Heading, Loaded, Meter, Prose, Tabs } from './parts.tsx'
import { type Column, Table } from './table.tsx'

type Load = Responses['clients']

export function ClientsScreen() {
  const [byNode, setByNode] = useState(false)
  const polled = usePolled('clients', { byNode })
  return (
    <>
      <Heading title="Cluster" />
      <Tabs label="Cluster" tabs={clusterTabs} current="clients" />
      <Loaded from={polled}>
        {({ loops, clients, omittedClientCount }) => (
          <>
            <h2>Event loops</h2>
            <Table label="Event loops" rows={loops} columns={loopColumns} />
            <div class="heading">
              <h2>Clients</h2>
              <Check label="A row for each node" value={byNode} onChange={setByNode} />
            </div>
            <Table label="Clients" rows={clients} columns={clientColumns} pageSize={25} empty="No client is active." />
            <p class="muted">
              {omittedClientCount > 0 && `Not shown: ${counted(omittedClientCount, 'row')} with less load. `}
              <Prose text="The figures cover the last few seconds. `rookery quotas set --user NAME --request-percentage 10` limits a user to a tenth of a loop." />
            </p>
          </>
        )}
      </Loaded>
    </>
  )
}

const percentText = (share: number) => `${Math.round(100 * share)}%`

const loopColumns: readonly Column<Load['loops'][number]>[] = [
  { title: 'Node', value: (row) => row.nodeId },
  { title: 'Thread', value: (row) => row.thread },
  {
    title: 'State',
    value: (row) => row.state,
    cell: ({ state }) => (
      <Badge tone={state === 'ok' ? 'good' : 'warn'}>{state === 'throttled' ? 'short of CPU' : state}</Badge>
    ),
  },
  {
    title: 'Busy',
    value: (row) => row.busyShare,
    cell: (row) => <Meter label="Busy" part={row.busyShare} whole={1} />,
  },
  {
    title: 'Waiting for a processor',
    class: 'number minor',
    value: (row) => row.throttledShare,
    cell: (row) => percentText(row.throttledShare),
  },
]

const clientColumns: readonly Column<Load['clients'][number]>[] = [
  {
    title: 'Client id',
    class: 'wrap free',
    value: (row) => row.clientId,
    cell: ({ clientId, clientIdCount, software, user, isOwn }) =>
      isOwn ? (
        <span class="muted">The brokers and their consoles</span>
      ) : (
        <>
          {visible(clientId || '–')} {clientIdCount > 1 && <Badge>{counted(clientIdCount, 'id')}</Badge>}
          <small>{visible(software)}</small>
          <small class="phone-only">{visible(user)}</small>
        </>
      ),
  },
  {
    title: 'User',
    class: 'wrap minor',
    value: (row) => row.user,
    cell: ({ user, address, isOwn }) =>
      isOwn ? (
        '–'
      ) : (
        <>
          {visible(user || '–')}
          <small>{address}</small>
        </>
      ),
  },
  { title: 'Nodes', class: 'minor', value: (row) => briefList(row.nodeIds) },
  {
    title: 'Loop',
    class: 'number',
    value: (row) => row.loopShare,
    cell: ({ loopShare, costliestApi }) => (
      <>
        {percentText(loopShare)}
        {costliestApi && <small class="minor">{costliestApi}</small>}
      </>
    ),
  },
  {
    title: 'Workers',
    class: 'number minor',
    value: (row) => row.workerShare,
    cell: (row) => percentText(row.workerShare),
  },
  { title: 'Connections', class: 'number minor', value: (row) => row.connections },
  {
    title: 'Requests/s',
    class: 'number',
    value: (row) => row.requestsPerSecond,
    cell: (row) => rateText(row.requestsPerSecond),
  },
  {
    title: 'In/s',
    class: 'number minor',
    value: (row) => row.bytesInPerSecond,
    cell: (row) => sizeText(Math.round(row.bytesInPerSecond)),
  },
  {
    title: 'Out/s',
    class: 'number minor',
    value: (row) => row.bytesOutPerSecond,
    cell: (row) => sizeText(Math.round(row.bytesOutPerSecond)),
  },
]
