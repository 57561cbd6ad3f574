import { PendingRecords } from '../../../../src/broker/schedule/pending-records.ts'
import { ScheduleLog } from '../../../../src/broker/schedule/schedule-log.ts'
import { AbortedRanges } from '../../../../src/storage/log/index.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import type { PlantedBug } from '../../simulator/series.ts'

export const scheduleBugs: Readonly<Record<string, PlantedBug>> = {
  'a tombstone overwrites a later record of its id': {
    install: () => replacing(ScheduleLog, 'isUnsettled', () => false),
    property: /^exactly once/,
  },
  'records are delivered before their tombstones are replicated': {
    install: () =>
      replacing(ScheduleLog, 'append', async (append, args) => void append(...args).catch(() => undefined)),
    property: /^exactly once/,
  },
  'the scheduler takes aborted records for committed ones': {
    install: () => replacing(AbortedRanges, 'find', () => undefined),
    property: /^(exactly once|everything goes on)/,
  },
  'a transaction takes along the records that are due soon': {
    install: () => replacing(PendingRecords, 'takeDue', (take, [nowMs]) => take(nowMs + 20)),
    property: /^never early/,
  },
}
