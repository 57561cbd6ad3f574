import type { ComponentType } from 'preact'
import type { Params } from './address.ts'
import { ClientsScreen } from './clients.tsx'
import { BrokerScreen, ClusterScreen } from './cluster.tsx'
import { GroupScreen } from './group.tsx'
import { GroupsScreen, TopicGroupsScreen } from './groups.tsx'
import { HomeScreen } from './home.tsx'
import { MessageScreen } from './message-view.tsx'
import { MessagesScreen } from './messages.tsx'
import { QueueScreen } from './queue.tsx'
import { QueuesScreen } from './queues.tsx'
import { ReassignmentsScreen } from './reassignments.tsx'
import { AclsScreen, UsersScreen } from './security.tsx'
import { SubjectScreen } from './subject.tsx'
import { SubjectsScreen, TopicSubjectsScreen } from './subjects.tsx'
import { OverviewScreen, PartitionsScreen, TopicSettingsScreen } from './topic.tsx'
import { TopicsScreen } from './topics.tsx'
import { TransactionsScreen } from './transactions.tsx'

interface Section {
  readonly title: string
  /** An SVG path that is stroked in a box of 24 by 24. */
  readonly icon: string
  /** By their names in the address, `#/NAME?params`. The menu leads to the first. */
  readonly screens: Readonly<Record<string, ComponentType<{ params: Params }>>>
}

/**
 * The menu, and every screen. To add a screen, list it here and list its calls in `api/calls.ts`. It gets its data from
 * `usePolled`, and draws it with `Heading`, `Loaded` and `Table`, which follow `certainty.ts`.
 * A change is an `Action` that opens a `Confirm` (`dialogs.tsx`).
 */
export const sections: readonly Section[] = [
  {
    title: 'Home',
    icon: 'M3 12l9-8 9 8M5 10.5V20h5v-6h4v6h5v-9.5',
    screens: { home: HomeScreen },
  },
  {
    title: 'Topics',
    icon: 'M12 3l9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5',
    screens: {
      topics: TopicsScreen,
      messages: MessagesScreen,
      message: MessageScreen,
      overview: OverviewScreen,
      partitions: PartitionsScreen,
      readers: TopicGroupsScreen,
      topicSchemas: TopicSubjectsScreen,
      settings: TopicSettingsScreen,
    },
  },
  {
    title: 'Groups',
    icon: 'M9 4a4 4 0 100 8 4 4 0 000-8M2 21c0-7 14-7 14 0M16 4.5a4 4 0 010 7M19 16.5c2 .8 3 2.3 3 4.5',
    screens: { groups: GroupsScreen, group: GroupScreen },
  },
  {
    title: 'Queues',
    icon: 'M3 7v10M8 7v10M13 7v10M17 12h5M19 9l3 3-3 3',
    screens: { queues: QueuesScreen, queue: QueueScreen },
  },
  {
    title: 'Schemas',
    icon: 'M9 4C4 4 9 12 3 12c6 0 1 8 6 8M15 4c5 0 0 8 6 8-6 0-1 8-6 8',
    screens: { schemas: SubjectsScreen, schema: SubjectScreen },
  },
  {
    title: 'Transactions',
    icon: 'M4 8h16M16 4l4 4-4 4M20 16H4M8 12l-4 4 4 4',
    screens: { transactions: TransactionsScreen },
  },
  {
    title: 'Cluster',
    icon: 'M3 4h18v7H3zM3 13h18v7H3zM7 7.5h1M7 16.5h1',
    screens: {
      cluster: ClusterScreen,
      broker: BrokerScreen,
      clients: ClientsScreen,
      reassignments: ReassignmentsScreen,
    },
  },
  {
    title: 'Security',
    icon: 'M12 3l8 3v6c0 5-4 8-8 9-4-1-8-4-8-9V6zM9 12l2 2 4-4',
    screens: { users: UsersScreen, acls: AclsScreen },
  },
]
