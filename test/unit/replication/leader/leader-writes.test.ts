import { expect, test, vi } from 'vitest'
import { appendBatch } from '../../../../src/replication/leader/leader-writes.ts'
import { batchOf } from '../../log/support.ts'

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
