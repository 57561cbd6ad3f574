import { ConsumerGroup } from '../../../../../src/broker/coordinators/group/consumer/consumer-group.ts'
import { ConsumerGroups } from '../../../../../src/broker/coordinators/group/consumer/consumer-groups.ts'
import { GroupChange } from '../../../../../src/broker/coordinators/group/consumer/group-change.ts'
import { replacing } from '../../../simulator/cluster/replacing.ts'
import type { PlantedBug } from '../../../simulator/series.ts'

export const ignoresHolders: PlantedBug = {
  property: 'a partition has at most one owner',
  install: () => replacing(ConsumerGroup, 'goalOf', (goalOf, args) => ({ ...goalOf(...args), holderCount: () => 0 })),
}

export const groupBugs: Readonly<Record<string, PlantedBug>> = {
  'a partition is assigned while another member holds it': ignoresHolders,
  'a heartbeat without a report counts as a release': {
    property: 'a partition has at most one owner',
    install: () =>
      replacing(GroupChange, 'reconcile', (reconcile, [member, report]) =>
        reconcile(member, { ...report, owned: report.owned ?? [] }),
      ),
  },
  'loaded members get no session': {
    property: 'every partition is owned in the end',
    install: () => replacing(ConsumerGroups, 'onLoaded', () => {}),
  },
  "a member's records are skipped until the group's epoch is known": {
    property: 'a new coordinator finds the same group',
    install: () =>
      replacing(ConsumerGroups, 'replay', (replay, [record], groups) => {
        const { responses: answers } = groups.describe(record.groupId, 0, { wallMs: 0, expiryMs: 0, monotonicMs: 0 })
        if (record.part === 'epoch' || (answers[0]!.response as { ok: boolean }).ok) replay(record)
      }),
  },
}
