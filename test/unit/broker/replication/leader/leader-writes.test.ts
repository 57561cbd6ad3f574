import { expect, test, vi } from 'vitest'
import { appendBatch, deleteRecords } from '../../../../../src/broker/replication/leader/leader-writes.ts'
import { batchOf, idempotent } from '../../../storage/log/support.ts'

test.each([
  ['source', true, 0],
  ['source', false, 1],
  [undefined, true, 1],
])(
  'a batch with mirrorSource %s, while waiting for uploads is %s, is appended %i times',
  (mirrorSource, waitsForSpace, count) => {
    const append = vi.fn(() => new Promise(() => {}))
    const partition = { checkWriter: () => undefined, tiered: {}, log: { tiering: { waitsForSpace } }, append }
    void appendBatch(partition as never, batchOf(1, 'tea'), {
      origin: 'client',
      requiredAcks: 1,
      timeoutMs: 1,
      mirrorSource,
    })
    expect(append).toHaveBeenCalledTimes(count)
  },
)

test.each([
  ['a client', {}, { reason: 'not-leader-or-follower' }],
  ['a coordinator', { origin: 'coordinator' }, { reason: 'invalid-record', logStartOffset: 7 }],
  ['a mirror', { mirrorSource: 'source' }, { reason: 'not-enough-replicas' }],
])('a transactional batch of %s is refused without asking the coordinator', (writer, changes, refusal) => {
  const partition = {
    ...{ transactional: {}, tiered: {}, log: { logStartOffset: 7, tiering: { waitsForSpace: true } } },
    checkWriter: () => (writer === 'a client' ? { ok: false, reason: 'not-leader-or-follower' } : undefined),
    append: () => ({ ok: false, reason: 'invalid-record' }),
  }
  const batch = batchOf(1, 'tea', { transactional: true, ...idempotent(1, 0, 0) })
  const settings = { origin: 'client', transactionalId: 't', ...changes }
  expect(appendBatch(partition as never, batch, settings as never)).toMatchObject({ ok: false, ...refusal })
})

test.each([
  [-2, 'offset-out-of-range'],
  [-1, 'offset-not-available'],
  [0, undefined],
  [5, undefined],
  [6, 'offset-not-available'],
  [9, 'offset-not-available'],
  [10, 'offset-out-of-range'],
])(
  'a new leader with 5 of 9 records committed answers a deletion before %i with the error %s',
  async (offset, reason) => {
    const log = { logEndOffset: 9, remove: vi.fn() }
    const partition = {
      log,
      highWatermark: 5,
      isEndKnown: false,
      checkWriter() {},
      inSync: { lowWatermark: () => offset },
    }
    const outcome = reason === undefined ? { ok: true, lowWatermark: offset } : { ok: false, reason }
    expect(await deleteRecords(partition as never, offset)).toEqual(outcome)
    expect(log.remove).toHaveBeenCalledTimes(Number(outcome.ok))
  },
)
