import type { ComponentChildren } from 'preact'
import { useContext } from 'preact/hooks'
import { sortedBy } from '../api/order.ts'
import { link } from './address.ts'
import { type Polled, type Responses, usePolled } from './calls.ts'
import { Certainty, currentOf, problemsOf } from './certainty.ts'
import { TrafficCharts } from './chart.tsx'
import { briefList, durationText, numberText, rateText, sentences, sizeText, visible } from './format.ts'
import { groupLink, lagCell, StallMark } from './groups.tsx'
import { countText } from './job-counts.ts'
import { type NodeState, Nodes, nodeStatesOf, onDiskText } from './nodes.tsx'
import { Facts, Heading, Loaded, Problem, Prose } from './parts.tsx'
import { marksOf, QueueName } from './queues.tsx'
import { Table } from './table.tsx'
import { Trouble } from './trouble.tsx'

const maxRows = 5
const budgetHelp =
  'Groups, offsets, producers, transactions, ACLs, schemas and topics stay in memory. At the limit, the node refuses new ones.'
/** The default of `transaction.timeout.ms`, so only a producer that has raised it can exceed this. */
const longTransactionMs = 60_000
const inTurn = { takesTurns: true }

/** Each part loads and fails on its own, so the screen shows what it can while the cluster is unwell. */
export function HomeScreen() {
  const home = usePolled('home')
  const trouble = usePolled('trouble')
  const isBroker = home.data?.isBroker === true
  const cluster = usePolled('cluster', {}, { isDue: isBroker })
  const disks = usePolled('disks', {}, { isDue: isBroker, ...inTurn })
  const transactions = usePolled('transactions', {}, { isDue: isBroker, ...inTurn })
  const directories = currentOf(disks)?.directories
  const states = statesOf(home, cluster, useContext(Certainty).isCurrent)
  return (
    <>
      <Heading title="Home" />
      <Health
        home={home}
        trouble={trouble}
        cluster={cluster}
        disks={disks}
        transactions={transactions}
        states={states}
      />
      {home.data && (
        <>
          <Figures {...home.data} states={states} onDisk={onDiskText(states, directories)} />
          {isBroker && <TrafficCharts />}
          <div class="panels">
            {isBroker && (
              <>
                <TroubledQueues />
                <LaggingGroups />
                <BusiestTopics />
              </>
            )}
            <Panel title="Nodes" more="Cluster details" href={link('cluster')}>
              <Nodes states={states} addresses={home.data.addresses} directories={directories} isBrief />
            </Panel>
          </div>
          {!isBroker && (
            <p class="muted">
              This node is only a controller. A broker's console adds traffic, groups, queues and disks.
            </p>
          )}
        </>
      )}
    </>
  )
}

type Checks = { readonly [Name in 'home' | 'trouble' | 'cluster' | 'disks' | 'transactions']: Polled<Responses[Name]> }

/** The verdict, the count of brokers and the table of nodes all go by these states, so that they agree. */
function statesOf(home: Checks['home'], cluster: Checks['cluster'], isNodeCurrent: boolean): NodeState[] {
  if (home.data === undefined) return []
  const { brokers, isReady } = home.data
  const probed = currentOf(home) && currentOf(cluster)
  if (probed !== undefined) {
    // The metadata is polled more often, so it may be the first to know that a broker is down.
    const isFenced = (id: number) => brokers.some((broker) => broker.id === id && !broker.isUp)
    return nodeStatesOf(probed).map((state) => (isFenced(state.id) ? { ...state, isUp: false } : state))
  }
  const isCurrent = isNodeCurrent && isReady && currentOf(home) !== undefined && cluster.error === undefined
  return brokers.map(({ id, isUp }) => ({ id, isUp: isUp && !isCurrent ? null : isUp }))
}

/** Calls the cluster healthy only when every check has answered. */
function Health({ home, trouble, cluster, disks, transactions, states }: Checks & { states: readonly NodeState[] }) {
  const { isComplete } = useContext(Certainty)
  const causes = [currentOf(trouble), currentOf(cluster)?.causes, currentOf(disks)?.causes].flatMap(
    (each) => each ?? [],
  )
  const checks = home.data?.isBroker === false ? [home, trouble] : [home, trouble, cluster, disks, transactions]
  const gaps = sentences(...new Set(checks.flatMap((check) => check.error ?? problemsOf(check))))
  const longOpen = (currentOf(transactions)?.rows ?? []).filter(({ ageMs }) => (ageMs ?? 0) >= longTransactionMs)
  const remarks = currentOf(cluster)?.remarks ?? []
  if (causes.length > 0 || longOpen.length > 0) {
    return (
      <>
        <Trouble causes={[...causes, ...remarks]} quorumFault={currentOf(cluster)?.quorumFault} />
        {longOpen.length > 0 && <LongTransactions rows={longOpen} />}
        <Problem text={gaps} />
      </>
    )
  }
  if (gaps !== '') return <Verdict tone="warn" title="The cluster's health is not known" text={gaps} />
  const checking = (
    <Verdict tone="plain" title="Checking the cluster…" text="Nodes, replicas and disks are being checked." />
  )
  if (home.data === undefined || checks.some((check: Polled<unknown>) => currentOf(check) === undefined))
    return checking
  const { nodeId, isReady, isBroker, warnings } = home.data
  if (!isReady) return <Verdict tone="bad" title={`Node ${nodeId} is not ready`} text={sentences(...warnings)} />
  if (warnings.length > 0)
    return <Verdict tone="warn" title={`Node ${nodeId} needs attention`} text={sentences(...warnings)} />
  // The checks answer at different times, so a cause can be gone before its node is seen again.
  const down = states.find(({ isUp }) => isUp === false)
  if (down !== undefined)
    return <Verdict tone="warn" title={`Node ${down.id} is down`} text="It is being checked again." />
  if (!isComplete) return checking
  return isBroker ? (
    <>
      <Verdict
        tone="good"
        title="The cluster is healthy"
        text="All nodes are up, all replicas are in sync, and the disks have room."
      />
      <Trouble causes={remarks} quorumFault={null} />
    </>
  ) : (
    <Verdict
      tone="good"
      title="The metadata shows no trouble"
      text="No broker is down, and all replicas are in sync."
    />
  )
}

function LongTransactions({ rows }: Pick<Responses['transactions'], 'rows'>) {
  const { transactionalId, ageMs, topics } = sortedBy(rows, (row) => row.ageMs, true)[0]!
  return (
    <article class="card padded stack cause">
      <h2>A transaction has been open for {durationText(ageMs!)}</h2>
      <p>
        Consumers with <code>read_committed</code> get no later message of its partitions in {briefList(topics)} until{' '}
        <b>{visible(transactionalId)}</b> ends it.{' '}
        {rows.length > 1 && `${numberText(rows.length)} are open for over a minute. `}
        <a href={link('transactions')}>Open transactions</a>
      </p>
    </article>
  )
}

function Verdict({ tone, title, text }: { tone: 'good' | 'warn' | 'bad' | 'plain'; title: string; text: string }) {
  return (
    <div class={`card verdict ${tone}`}>
      <h2>{title}</h2>
      <p class="muted">
        <Prose text={text} />
      </p>
    </div>
  )
}

type FiguresProps = Responses['home'] & { readonly states: readonly NodeState[]; readonly onDisk: string }

function Figures({ brokers, states, budgetRatio, onDisk, ...home }: FiguresProps) {
  const own = states.filter((state) => brokers.some(({ id }) => id === state.id))
  const upCount = own.some(({ isUp }) => isUp === null) ? null : own.filter(({ isUp }) => isUp).length
  return (
    <Facts
      facts={{
        'Brokers up': (
          <span class={upCount !== null && upCount < brokers.length ? 'bad' : undefined}>
            {numberText(upCount)} of {brokers.length}
          </span>
        ),
        Topics: <Count own={home.topicCount} internal={home.internalTopicCount} />,
        Partitions: <Count own={home.partitionCount} internal={home.internalPartitionCount} />,
        'On disk': onDisk,
        [`Memory of node ${home.nodeId}`]: (
          <>
            {sizeText(home.residentBytes)}
            {budgetRatio !== null && (
              <small class={budgetRatio >= 1 ? 'bad' : undefined} title={budgetHelp}>
                Groups, producers and topics use {Math.floor(100 * budgetRatio)}% of their limit
              </small>
            )}
          </>
        ),
      }}
    />
  )
}

/** The causes of trouble count the internal topics too, so a tile shows both parts. */
function Count({ own, internal }: { own: number; internal: number }) {
  return (
    <>
      {numberText(own)}
      {internal > 0 && <small>and {numberText(internal)} internal</small>}
    </>
  )
}

interface PanelProps {
  readonly title: string
  /** The text of the link to `href`. */
  readonly more: string
  readonly href: string
  readonly children: ComponentChildren
}

function Panel({ title, more, href, children }: PanelProps) {
  return (
    <div class="part">
      <div class="heading">
        <h2>{title}</h2>
        <a href={href}>{more}</a>
      </div>
      {children}
    </div>
  )
}

function BusiestTopics() {
  const topics = usePolled('topics', { sort: 'rate', isDescending: true }, inTurn)
  return (
    <Panel title="Busiest topics" more="All topics" href={link('topics', { sort: 'rate', descending: 'on' })}>
      <Loaded from={topics}>
        {({ usage = [] }) => {
          // Among topics with the same rate, such as idle ones, the largest come first.
          const bySize = sortedBy(usage, ({ bytes }) => bytes, true)
          return (
            <Table
              label="Busiest topics"
              rows={sortedBy(bySize, ({ rate }) => rate, true).slice(0, maxRows)}
              keyOf={({ name }) => name}
              empty="No topics yet."
              columns={[
                {
                  title: 'Topic',
                  class: 'wrap',
                  value: ({ name }) => name,
                  cell: ({ name }) => <a href={link('messages', { topic: name })}>{name}</a>,
                },
                { title: 'Per second', class: 'number', value: ({ rate }) => rate, cell: ({ rate }) => rateText(rate) },
                { title: 'Size', class: 'number', value: ({ bytes }) => bytes, cell: ({ bytes }) => sizeText(bytes) },
              ]}
            />
          )
        }}
      </Loaded>
    </Panel>
  )
}

function LaggingGroups() {
  const groups = usePolled('groups', { sort: 'lag', isDescending: true }, inTurn)
  return (
    <Panel title="Groups with the most lag" more="All groups" href={link('groups', { sort: 'lag', descending: 'on' })}>
      <Loaded from={groups}>
        {({ rows }) => (
          <Table
            label="Groups with the most lag"
            rows={rows.filter(({ lag, topics }) => lag !== 0 && topics.length > 0).slice(0, maxRows)}
            keyOf={({ groupId }) => groupId}
            empty="No lag was found."
            columns={[
              {
                title: 'Group',
                class: 'wrap',
                value: ({ groupId }) => groupId,
                cell: (row) => (
                  <>
                    {groupLink(row)} <StallMark stalls={row.stalls} />
                  </>
                ),
              },
              { title: 'Lag', class: 'number', value: ({ lag }) => lag, cell: lagCell },
            ]}
          />
        )}
      </Loaded>
    </Panel>
  )
}

function TroubledQueues() {
  const queues = usePolled('queues', {}, inTurn)
  return (
    <Panel title="Queues that need attention" more="All queues" href={link('queues')}>
      <Loaded from={queues}>
        {({ rows, uncheckedCount }) => (
          <Table
            label="Queues that need attention"
            rows={rows.filter((row) => marksOf(row).length > 0)}
            pageSize={maxRows}
            empty="No job has failed, is stuck, or lacks a worker."
            isPartial={uncheckedCount > 0}
            columns={[
              {
                title: 'Queue',
                class: 'wrap',
                value: ({ groupId, counts }) => groupId ?? counts?.topic,
                cell: (row) => <QueueName {...row} />,
              },
              {
                title: 'Jobs',
                value: (row) => -marksOf(row).length,
                cell: (row) => <div class="marks">{marksOf(row)}</div>,
              },
              {
                title: 'Waiting',
                class: 'number',
                value: ({ counts }) => counts?.waiting,
                cell: ({ counts }) => (counts ? countText([counts], 'waiting') : '–'),
              },
            ]}
          />
        )}
      </Loaded>
    </Panel>
  )
}
