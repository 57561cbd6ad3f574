import { expect, test } from 'vitest'
import { Metrics, silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { LogMetrics } from '../../../../../src/storage/log/metrics.ts'
import { admit, type Removal } from '../../../../../src/storage/log/removal/removal.ts'
import { recordingLogger } from '../../../broker/coordinators/runtime/support.ts'

const log = {
  topic: 'orders',
  partition: 0,
  logStartOffset: 10,
  localStartOffset: 20,
  lastStableOffset: 30,
  highWatermark: 40,
  logEndOffset: 50,
  isOnline: true,
  followsLogStart: false,
}

test.each<[string, Removal, Removal, Partial<typeof log>?]>([
  ['retention above the high watermark', { cause: 'retention', offset: 41 }, { cause: 'retention', offset: 40 }],
  [
    'DeleteRecords above the high watermark',
    { cause: 'delete-records', offset: 41 },
    { cause: 'delete-records', offset: 40 },
  ],
  [
    "a leader's log start above the end of a full log",
    { cause: 'leader-log-start', offset: 51 },
    { cause: 'leader-log-start', offset: 50 },
    { isOnline: false },
  ],
  [
    'local retention of records that are not uploaded',
    { cause: 'local-retention', offset: 30, uploadedEndOffset: 29 },
    { cause: 'local-retention', offset: 30, uploadedEndOffset: 30 },
  ],
  [
    "expiry in the store above another replica's log start",
    { cause: 'store-expiry', offset: 10, lowWatermark: 9 },
    { cause: 'store-expiry', offset: 10, lowWatermark: 10 },
  ],
  [
    'the end of tiering, for records on this disk,',
    { cause: 'tiering-off', offset: 21 },
    { cause: 'tiering-off', offset: 20 },
  ],
  [
    'retention on a follower',
    { cause: 'retention', offset: 40 },
    { cause: 'leader-log-start', offset: 40 },
    { followsLogStart: true },
  ],
  [
    "a leader's log start above the high watermark",
    { cause: 'leader-log-start', offset: 41 },
    { cause: 'leader-log-start', offset: 40 },
  ],
  ['compaction above the last stable offset', { cause: 'compaction', offset: 31 }, { cause: 'compaction', offset: 30 }],
  [
    'a divergence that would take the records before it',
    { cause: 'divergence', offset: 11, restartOffset: 10 },
    { cause: 'divergence', offset: 10, restartOffset: 10 },
  ],
  [
    'a start-over in ISR or ELR',
    { cause: 'start-over', offset: 60, isEligible: true },
    { cause: 'start-over', offset: 60, isEligible: false },
  ],
  [
    'a repair in ISR or ELR',
    { cause: 'repair', offset: 25, isEligible: true },
    { cause: 'repair', offset: 25, isEligible: false },
  ],
  ['a deletion without evidence', { cause: 'deletion', evidence: undefined }, { cause: 'deletion', evidence: 'seen' }],
])('%s is refused', (_, refused, admitted, state = {}) => {
  const metrics = new Metrics()
  const witnesses = { logger: silentLogger, metrics: new LogMetrics(metrics) }
  expect(admit(witnesses, { ...log, ...state }, refused)).toBe(false)
  expect(admit(witnesses, { ...log, ...state }, admitted)).toBe(true)
  expect(metrics.counter(`LogRemovals,cause=${admitted.cause}`).value).toBe(1)
})

test('an empty log may start over in the ISR, and only the removal of records is logged as news', () => {
  const witnesses = { logger: recordingLogger(), metrics: { countRemoval() {} } }
  admit(witnesses, { ...log, logEndOffset: 10 }, { cause: 'start-over', offset: 60, isEligible: true })
  admit(witnesses, log, { cause: 'reset' })
  expect(witnesses.logger.lines).toEqual(['debug removing records', 'info removing records'])
})
