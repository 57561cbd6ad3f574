import { expect, test } from 'vitest'
import { tombstoneBatchBytes } from '../../../../../src/broker/coordinators/runtime/index.ts'
import type { Transaction } from '../../../../../src/broker/coordinators/transaction/transaction.ts'
import {
  type Effects,
  TransactionMachine,
} from '../../../../../src/broker/coordinators/transaction/transaction-machine.ts'
import { producer, timeoutMs, transactionWith } from './support.ts'

const now = { wallMs: 5000, expiryMs: 5000 } as never
const call = { ticket: 1, now } as never
const current = { transactionalId: 'payments', producer: producer(1, 5) }

function machineWith(all: Partial<Transaction>[]): TransactionMachine {
  const config = { maxTimeoutMs: timeoutMs, idExpirationMs: 1000, idExpirationCheckIntervalMs: 700, maxHoldMs: 0 }
  const machine = new TransactionMachine(config)
  for (const value of all.map(transactionWith)) machine.replay({ transactionalId: value.transactionalId, value })
  return machine
}

const machineIn = (state: Transaction['state']) =>
  machineWith([{ ...current, state, startMs: 70, partitions: new Map([['a', new Set([0])]]) }])

/** The reason of a refusal or 'ok', and then the state of each written record. */
function summaryOf({ responses: answers, records = [] }: Effects): string {
  const { reason = 'ok' } = answers![0]!.response as { reason?: string }
  return [reason, ...records.map(({ value }) => value?.state)].join(' ')
}

test.each([
  ['commit', 0, 4, 'PrepareCommit', 'producer-fenced'],
  ['commit', 0, 6, 'PrepareCommit', 'producer-fenced'],
  ['commit', 2, 4, 'PrepareCommit', 'concurrent-transactions'],
  ['commit', 0, 4, 'Ongoing', 'producer-fenced'],
  ['commit', 0, 6, 'Ongoing', 'producer-fenced'],
  ['commit', 0, 5, 'CompleteCommit', 'ok'],
  ['commit', 0, 5, 'CompleteAbort', 'invalid-txn-state'],
  ['abort', 0, 5, 'CompleteCommit', 'invalid-txn-state'],
  ['abort', 0, 5, 'Empty', 'invalid-txn-state'],
  ['abort', 2, 5, 'Empty', 'ok PrepareAbort'],
] as const)(
  'the %s of version %i and epoch %i, in epoch 5 and state %s, gives %s',
  (result, version, epoch, state, summary) => {
    const request = { ...current, producer: producer(1, epoch), result, version }
    expect(summaryOf(machineIn(state).end(request, call))).toBe(summary)
  },
)

test('an ended transaction keeps its start time', () => {
  const { records } = machineIn('Ongoing').end({ ...current, result: 'commit', version: 2 }, call)
  expect(records).toMatchObject([{ value: { startMs: 70 } }])
})

test('a new producer waits for a prepared transaction', () => {
  const effects = machineIn('PrepareCommit').init({ ...current, timeoutMs, producer: undefined }, call)
  expect(summaryOf(effects)).toBe('concurrent-transactions')
})

test('a refused first record of an id sets no timer', () => {
  const effects = machineWith([]).init({ ...current, timeoutMs }, { ticket: 1, now, unusedId: 7 } as never)
  expect(effects.onRefused!('not-enough-replicas', now)).toEqual({ timers: [] })
})

test.each([
  [[0], 'ok'],
  [[0, 1], 'ok Ongoing'],
])('adding the partitions %j writes a record only if one is new', (indexes, summary) => {
  const partitions = indexes.map((partition) => ({ topic: 'a', partition }))
  expect(summaryOf(machineIn('Ongoing').add({ ...current, partitions, version: 0 }, call))).toBe(summary)
})

test('a late abort or completion changes nothing', () => {
  for (const id of ['payments', 'unknown']) expect(summaryOf(machineIn('CompleteCommit').abort(id, call))).toBe('ok')
  expect(summaryOf(machineIn('Ongoing').complete(transactionWith({ state: 'PrepareCommit' }), call))).toBe('ok')
})

test('an id expires when it has been unchanged for transactional.id.expiration.ms', () => {
  const machine = machineWith([4000, 4001].map((updatedMs) => ({ transactionalId: `at ${updatedMs}`, updatedMs })))
  expect(machine.onTimer({ kind: 'expire-ids' }, now).records).toEqual([{ transactionalId: 'at 4000', value: null }])
})

test.each([
  ['5,000 ids', 5000, 4, 5000],
  ['a batch of tombstones', 16, tombstoneBatchBytes / 16 - 32, 0],
])('a sweep yields after %s, and goes on at once', (_, length, idLength, updatedMs) => {
  const ids = Array.from({ length }, (_, i) => `${i}`.padStart(idLength))
  const machine = machineWith(ids.map((transactionalId) => ({ transactionalId, updatedMs })))
  for (const delayMs of [0, 700])
    expect(machine.onTimer({ kind: 'expire-ids' }, now).timers).toMatchObject([{ delayMs }])
})
