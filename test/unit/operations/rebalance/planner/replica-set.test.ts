import { expect, test } from 'vitest'
import { ReplicaSet } from '../../../../../src/operations/rebalance/planner/replica-set.ts'

test.for([true, false])(
  'a replica leaves its origin for a new broker only without keepsOrigins (%s)',
  (keepsOrigins) => {
    const set = new ReplicaSet('orders', [0, 1], 0, { racks: [0, 0, 0], rackMembers: [[0, 1, 2]], keepsOrigins })
    set.brokers.push(0)
    expect([set.mayReplace(0, 1), set.mayReplace(0, 2)]).toEqual([true, !keepsOrigins])
  },
)
