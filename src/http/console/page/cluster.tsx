import { useContext } from 'preact/hooks'
import type { QuorumDescription, QuorumMember } from '../../../client/engine/index.ts'
import type { Params } from './address.ts'
import { usePolled } from './calls.ts'
import { currentOf } from './certainty.ts'
import { TrafficCharts } from './chart.tsx'
import { numberText, sentences, sizeText } from './format.ts'
import { Abilities } from './login.tsx'
import { diskCell, Nodes, nodeStatesOf, onDiskText, usedShare } from './nodes.tsx'
import { Badge, Facts, Heading, Loaded, Problem, Tabs } from './parts.tsx'
import { Settings } from './settings.tsx'
import { Table } from './table.tsx'
import { Trouble } from './trouble.tsx'

export const clusterTabs = { cluster: 'Overview', clients: 'Clients', reassignments: 'Reassignments' }

export function ClusterScreen() {
  const trouble = usePolled('trouble')
  const polled = usePolled('cluster')
  const disks = usePolled('disks', {}, { isDue: polled.data !== undefined })
  const directories = currentOf(disks)?.directories
  const present = currentOf(polled)
  // An old response must not show a node as up, least of all the one that no longer responds.
  const states = polled.data
    ? nodeStatesOf(polled.data).map((state) => (present ? state : { ...state, isUp: null }))
    : []
  return (
    <>
      <Heading title="Cluster">
        <code class="muted">{polled.data?.clusterId}</code>
      </Heading>
      <Tabs label="Cluster" tabs={clusterTabs} current="cluster" />
      <Trouble
        causes={[currentOf(trouble), present?.causes, currentOf(disks)?.causes, present?.remarks].flatMap(
          (each) => each ?? [],
        )}
        quorumFault={present?.quorumFault}
      />
      <Loaded from={polled}>
        {(cluster) => (
          <>
            <Facts
              facts={{
                Controller: !present ? '–' : cluster.controllerId === null ? 'None' : `Node ${cluster.controllerId}`,
                'Brokers up': present ? states.filter(({ isUp }) => isUp).length : '–',
                'Topics, with internal ones': numberText(cluster.partitions.topics),
                'Their partitions': numberText(cluster.partitions.partitions),
                'On disk': onDiskText(states, directories),
              }}
            />
            <h2>Nodes</h2>
            <Problem text={present && (disks.error ?? sentences(...(disks.data?.problems ?? [])))} />
            <Nodes states={states} addresses={cluster.addresses} directories={directories} />
            {present?.quorum && <Quorum {...present.quorum} />}
            <h2>Traffic</h2>
            <TrafficCharts />
          </>
        )}
      </Loaded>
    </>
  )
}

function Quorum({ voters, observers, leaderId, leaderEpoch, highWatermark, leaderTimestamp }: QuorumDescription) {
  const roleOf = (member: QuorumMember) =>
    member.id === leaderId ? 'Leader' : voters.includes(member) ? 'Voter' : 'Observer'
  const ago = (timestamp: number) =>
    timestamp < 0 ? 'Never' : `${(Math.max(0, leaderTimestamp - timestamp) / 1000).toFixed(1)} s ago`
  return (
    <>
      <h2>
        Metadata quorum{' '}
        <span class="muted">
          epoch {leaderEpoch}, offset {numberText(highWatermark)}
        </span>
      </h2>
      <Table
        label="Metadata quorum"
        rows={[...voters, ...observers]}
        columns={[
          { title: 'Node', value: ({ id }) => id, cell: ({ id }) => `Node ${id}` },
          {
            title: 'Role',
            value: roleOf,
            cell: (member) => <Badge tone={member.id === leaderId ? 'accent' : 'plain'}>{roleOf(member)}</Badge>,
          },
          {
            title: 'Behind',
            class: 'number',
            value: ({ logEndOffset }) => (logEndOffset < 0 ? null : Math.max(0, highWatermark - logEndOffset)),
            cell: ({ logEndOffset }) =>
              logEndOffset < 0 ? 'unknown' : numberText(Math.max(0, highWatermark - logEndOffset)),
          },
          {
            title: 'Last contact',
            class: 'number',
            value: (member) => -member.lastFetchTimestamp,
            // Until a member responds, the leader counts from its own election.
            cell: (member) => (member.logEndOffset < 0 ? 'unknown' : ago(member.lastFetchTimestamp)),
          },
        ]}
      />
    </>
  )
}

/** Without an id, it shows the node that serves the console. */
export function BrokerScreen({ params }: { params: Params }) {
  const { nodeId } = useContext(Abilities)
  const id = params.id || nodeId
  const disks = usePolled('disks')
  if (id === undefined) return <Heading title="Node" />
  return (
    <>
      <Heading title={`Node ${id}`} />
      <h2>Log directories</h2>
      <Loaded from={disks}>
        {({ directories }) => (
          <Table
            label="Log directories"
            rows={directories.filter(({ brokerId }) => brokerId === Number(id))}
            empty="The node is down, or does not exist."
            columns={[
              {
                title: 'Directory',
                class: 'wrap half',
                value: ({ path }) => path,
                cell: ({ path }) => <code>{path}</code>,
              },
              { title: 'Replicas', class: 'number minor', value: ({ replicaCount }) => replicaCount },
              { title: 'Size', class: 'number', value: ({ bytes }) => bytes, cell: ({ bytes }) => sizeText(bytes) },
              { title: 'Disk used', class: 'number', value: usedShare, cell: diskCell },
            ]}
          />
        )}
      </Loaded>
      <h2>Settings</h2>
      <Settings of={{ broker: Number(id) }} />
    </>
  )
}
