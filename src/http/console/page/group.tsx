import { link, type Params } from './address.ts'
import { type Responses, usePolled } from './calls.ts'
import { Chart } from './chart.tsx'
import { Action, type Change, Confirm } from './dialogs.tsx'
import { briefList, counted, durationText, numberText, rateText, visible } from './format.ts'
import { lagText } from './groups.tsx'
import { Facts, Heading, Loaded } from './parts.tsx'
import { ResetDialog, useGroupNow } from './reset-dialog.tsx'
import { Names, partitionOrder, Table } from './table.tsx'

type Group = Responses['group']
type Member = Group['members'][number]

const namesOf = (topicPartitions: Member['targetPartitions']) =>
  briefList((topicPartitions ?? []).map((each) => `${each.topic}-${each.partition}`))

const targetColumns = [
  { title: 'Epoch', class: 'number minor', value: ({ memberEpoch }: Member) => memberEpoch },
  { title: 'Current', class: 'wrap minor', value: ({ partitions }: Member) => namesOf(partitions) },
  { title: 'Target', class: 'wrap minor', value: ({ targetPartitions }: Member) => namesOf(targetPartitions) },
]

export function GroupScreen({ params: { group = '' } }: { params: Params }) {
  const polled = usePolled('group', { group })
  const { data } = polled
  return (
    <>
      <Heading kind="Group" title={group}>
        {data && (
          <>
            <Action label="Reset offsets">
              <ResetDialog group={data} />
            </Action>
            <Action label="Delete" name="Delete group" tone="danger">
              <DeleteGroup group={data} />
            </Action>
          </>
        )}
      </Heading>
      <Loaded from={polled}>{(loaded) => <GroupDetails {...loaded} />}</Loaded>
    </>
  )
}

function DeleteGroup({ group }: { group: Group }) {
  const { groupId, type, offsets } = group
  const { members, changed } = useGroupNow(group)
  const remove = async (change: Change) => {
    await change('deleteGroup', { group: groupId })
    return { note: `Deleted ${visible(groupId)}`, address: link('groups') }
  }
  const topics = [...new Set(offsets.map(({ topic }) => topic))]
  return (
    <Confirm
      title="Delete the group?"
      verb="Delete the group"
      isDestructive
      isDisabled={members.length > 0}
      onConfirm={remove}
      changed={changed}
    >
      <p>
        This deletes <b>{visible(groupId)}</b>
        {topics.length > 0 && ` and its offsets in ${briefList(topics)}`}.{' '}
        {type !== 'share' && (
          <>
            A consumer that joins it again starts where its <code>auto.offset.reset</code> says.
          </>
        )}
      </p>
      {type === 'share' && (
        <p class="notice warn">
          The group forgets which jobs are finished. Its next worker must be given <code>from</code>: with{' '}
          <code>'earliest'</code>, all finished jobs run again, and with <code>'latest'</code>, the waiting ones never
          run. To remove a backlog, use Clear on{' '}
          <a href={link('queue', { group: groupId, tab: 'waiting' })}>the queue's page</a> instead.
        </p>
      )}
      {members.length > 0 && (
        <p class="notice warn">The group has {counted(members.length, 'member')}. Stop its consumers first.</p>
      )}
    </Confirm>
  )
}

function StallNotice({ stalls, offsets }: Pick<Group, 'stalls' | 'offsets'>) {
  const { topic, partition, offset, durationMs } = stalls[0]!
  const hasCommit = offsets.some(
    (each) => each.topic === topic && each.partition === partition && each.committedOffset !== null,
  )
  const others = stalls.slice(1).map((each) => `${each.topic}-${each.partition}`)
  return (
    <p class="notice warn">
      The group has not moved in {topic}-{partition} for at least {durationText(durationMs)}, though messages wait. Its
      consumer may be stuck on{' '}
      <a href={link('messages', { topic, partition: String(partition), from: String(offset) })}>offset {offset}</a>, or
      it commits rarely.{!hasCommit && ' It has never committed there, so it may also have begun at the end.'}
      {others.length > 0 && ` It also stands still in ${briefList(others)}.`}
    </p>
  )
}

function GroupDetails(group: Group) {
  const { uncommittedPartitions, type, state, members, assignor, history, rates, offsets, stalls } = group
  const isQueue = type === 'share'
  const awaited = members.filter(({ holdsUpRebalance }) => holdsUpRebalance)
  const position = isQueue ? 'a start offset' : 'a commit'
  const omitted = uncommittedPartitions > 0 && `${counted(uncommittedPartitions, 'partition')} without ${position}`
  const clients = new Map<string | null, string>(members.map(({ memberId, clientId }) => [memberId, clientId]))
  const readBy = {
    title: 'Read by',
    class: 'wrap minor',
    value: (row: Group['offsets'][number]) => clients.get(row.memberId),
  }
  return (
    <>
      <Facts
        facts={{
          Lag: (
            <>
              {lagText(group)}
              {omitted && <small class="muted">{omitted}</small>}
            </>
          ),
          State: state,
          Members: members.length,
          Assignor: assignor || '–',
          Type: type,
          ...(group.groupEpoch !== null && {
            'Group epoch': group.groupEpoch,
            'Assignment epoch': group.assignmentEpoch ?? '–',
          }),
        }}
      />
      {stalls.length > 0 && <StallNotice stalls={stalls} offsets={offsets} />}
      {awaited.length > 0 && (
        <p class="notice warn">
          The rebalance waits for {briefList(awaited.map(({ clientId, host }) => `${visible(clientId)}@${host}`))}. A
          member must send a heartbeat, and release the partitions that are not in its target.
        </p>
      )}
      <div class="charts">
        <Chart
          title="Lag over time"
          series={[{ name: 'Lag', samples: history }]}
          nowMs={group.nowMs}
          format={numberText}
        />
        <Chart
          title={isQueue ? 'Messages finished per second' : 'Messages committed per second'}
          series={[{ name: 'Messages', samples: rates }]}
          nowMs={group.nowMs}
          format={rateText}
        />
      </div>
      <h2>Offsets</h2>
      <Table
        label="Offsets"
        rows={offsets}
        empty="Nothing is committed."
        columns={[
          {
            title: 'Partition',
            class: 'wrap',
            value: partitionOrder,
            cell: ({ topic, partition, committedOffset }) => (
              <a href={link('messages', { topic, partition: String(partition), from: String(committedOffset ?? '') })}>
                {topic}-{partition}
              </a>
            ),
          },
          ...(isQueue ? [] : [readBy]),
          {
            title: isQueue ? 'Start offset' : 'Committed',
            class: 'number',
            value: ({ committedOffset }) => committedOffset,
          },
          { title: 'End offset', class: 'number minor', value: ({ endOffset }) => endOffset },
          { title: 'Lag', class: 'number', value: (row) => row.lag },
        ]}
      />
      <h2>Members</h2>
      <Table
        label="Members"
        rows={members}
        empty="No consumer is connected."
        columns={[
          {
            title: 'Client',
            class: 'wrap',
            value: ({ clientId }) => clientId,
            cell: ({ clientId, memberId }) => (
              <>
                <Names text={visible(clientId)} />
                <small>{visible(memberId)}</small>
              </>
            ),
          },
          { title: 'Host', value: ({ host }) => host },
          { title: 'Partitions', class: 'number', value: ({ partitions }) => partitions.length },
          ...(type === 'consumer' ? targetColumns : []),
        ]}
      />
    </>
  )
}
