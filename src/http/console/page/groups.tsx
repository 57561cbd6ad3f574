import { link, type Params, replaceAddress } from './address.ts'
import { type Responses, usePolled } from './calls.ts'
import { LagLine } from './chart.tsx'
import { briefList, durationText, numberText, visible } from './format.ts'
import { Badge, Field, Heading, Loaded } from './parts.tsx'
import { PagedTable, pagedQuery } from './table.tsx'
import { TopicHeading } from './topic-heading.tsx'

export function GroupsScreen({ params }: { params: Params }) {
  return (
    <>
      <Heading title="Groups" />
      <GroupList
        screen="groups"
        params={params}
        empty="No groups. A group appears when a consumer joins it or commits an offset."
      />
    </>
  )
}

/** The groups that read a topic. */
export function TopicGroupsScreen({ params }: { params: Params }) {
  return (
    <>
      <TopicHeading topic={params.topic ?? ''} tab="readers" />
      <GroupList screen="readers" params={params} empty="No group reads this topic." />
    </>
  )
}

function GroupList({ screen, params, empty }: { screen: 'groups' | 'readers'; params: Params; empty: string }) {
  const topic = screen === 'readers' ? (params.topic ?? '') : undefined
  const groups = usePolled('groups', { ...pagedQuery(params), topic })
  const change = (changes: Params) => replaceAddress(screen, { ...params, page: '', ...changes })
  return (
    <>
      <div class="row">
        <Field label="Filter" hint="Part of a name" value={params.filter} onChange={(filter) => change({ filter })} />
      </div>
      <Loaded from={groups}>
        {(list) => (
          <PagedTable
            label="Groups"
            list={list}
            params={params}
            onChange={change}
            keyOf={({ groupId }) => groupId}
            empty={params.filter ? 'No group matches.' : empty}
            columns={[
              {
                title: 'Group',
                sort: 'name',
                class: 'wrap',
                cell: groupLink,
              },
              {
                title: 'State',
                sort: 'state',
                cell: ({ state, stalls }) => (
                  <div class="marks">
                    <Badge
                      tone={stalls.length > 0 || state === 'Empty' ? 'plain' : state === 'Stable' ? 'good' : 'warn'}
                    >
                      {state}
                    </Badge>
                    <StallMark stalls={stalls} />
                  </div>
                ),
              },
              { title: 'Topics', sort: 'topics', class: 'wrap minor', cell: ({ topics }) => briefList(topics) },
              {
                title: topic === undefined ? 'Lag' : 'Lag in this topic',
                sort: 'lag',
                class: 'number',
                cell: lagCell,
              },
              { title: 'Type', sort: 'type', class: 'minor', cell: ({ type }) => type },
            ]}
          />
        )}
      </Loaded>
    </>
  )
}

type GroupRow = Responses['groups']['rows'][number]

export function groupLink({ groupId }: GroupRow) {
  return <a href={link('group', { group: groupId })}>{visible(groupId).trim() || '(no name)'}</a>
}

export function StallMark({ stalls: [longest] }: Pick<GroupRow, 'stalls'>) {
  return longest === undefined ? null : <Badge tone="warn">Stuck for {durationText(longest.durationMs)}?</Badge>
}

export function lagCell(group: GroupRow) {
  return (
    <div class="trend">
      <span class="minor">
        <LagLine history={group.history} />
      </span>
      <span>{lagText(group)}</span>
    </div>
  )
}

/** A queue's lag counts offsets. Some of them are transaction markers, so Queues may show fewer jobs. */
export function lagText({
  lag,
  uncommittedPartitions,
  type,
}: Pick<GroupRow, 'lag' | 'uncommittedPartitions' | 'type'>): string {
  const isUpperBound = type === 'share' && Boolean(lag)
  if (lag !== null && uncommittedPartitions > 0) return `${isUpperBound ? 'About' : 'At least'} ${numberText(lag)}`
  return (isUpperBound ? 'Up to ' : '') + numberText(lag)
}
