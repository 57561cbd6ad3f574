import { expect, test } from 'vitest'
import { findOverloadedLeader, overloadedLeaderText } from '../../../../../src/client/engine/index.ts'

test.for([
  [[1, 1, 1, 1, 1, 1], [1, 2, 3], 'Node 1 leads all 6 replicated partitions'],
  [[2, 2, 2, 2, 2, 1], [1, 2, 3], 'Node 2 leads 5 of 6 replicated partitions'],
  [[1, 1, 1], [1, 2], 'Node 1 leads all 3 replicated partitions'],
  [[1, 1, 1, 1, 2, 3], [1, 2, 3], null],
  [[1, 1], [1, 2, 3], null],
  [[1, 1, 1, 1], [1], null],
] as const)('the leaders %j with the ISR %j give the remark: %s', ([leaders, isr, expected]) => {
  const found = findOverloadedLeader([{ partitions: leaders.map((leaderId) => ({ leaderId, isr })) }] as never)
  expect(found && overloadedLeaderText(found)).toBe(expected)
})
