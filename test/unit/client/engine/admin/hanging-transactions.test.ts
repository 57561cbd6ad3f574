import { expect, test } from 'vitest'
import { outcomeOf } from '../../../../../src/client/engine/admin/hanging-transactions.ts'

const open = { topic: 'orders', partition: 0, producerId: 7, producerEpoch: 3, coordinatorEpoch: 0, startOffset: 0 }
const last = { transactionalId: 'shop', producerId: 7, timeoutMs: 1000, startTimestamp: 100, partitions: [] }

test.each([
  ['CompleteCommit', 2, 4, 0, 'commit'],
  ['CompleteCommit', 2, 3, 150, 'abort'],
  ['CompleteCommit', 2, 5, 150, 'unknown'],
  ['CompleteCommit', 2, 5, 301, 'abort'],
  ['Ongoing', 2, 4, 150, 'unknown'],
  ['Empty', 0, 4, 150, 'unknown'],
  ['CompleteAbort', 0, 3, 150, 'abort'],
  ['CompleteAbort', 0, 3, 99, 'unknown'],
  ['CompleteAbort', 2, 4, 150, 'abort'],
  ['CompleteCommit', 0, 3, 150, 'commit'],
  ['CompleteCommit', 0, 4, 150, 'unknown'],
  ['CompleteCommit', 0, 3, 99, 'unknown'],
  ['CompleteCommit', 0, 3, 201, 'unknown'],
])(
  '%s in version %i at epoch %i gives a hanging record of time %i the outcome %s, but only after a rescue',
  (state, version, producerEpoch, lastTimestamp, outcome) => {
    const [hanging, known] = [
      { ...open, lastTimestamp },
      { ...last, state, producerEpoch },
    ]
    expect(outcomeOf(hanging, { ...known, rescued: { version, updateTimestamp: 200, rescueTimestamp: 300 } })).toBe(
      outcome,
    )
    expect(outcomeOf(hanging, known)).toBe('abort')
  },
)
