import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { OffsetWaiters } from '../../../../../src/broker/replication/leader/offset-waiters.ts'

test('OffsetWaiters answers each wait that was not removed once its offset is reached, in order', async () => {
  const steps = fc.array(fc.tuple(fc.constantFrom('add', 'add', 'add', 'remove', 'reach'), fc.nat(6)), {
    minLength: 15,
  })
  const property = fc.property(steps, (all) => {
    const waiters = new OffsetWaiters()
    const answered: number[] = []
    const expected: number[] = []
    const waiter = { onWaited: (_: unknown, slot: number) => void answered.push(slot) }
    let waits: { slot: number; offset: number }[] = []
    for (const [slot, [step, value]] of [...all, ['reach', 6] as const].entries()) {
      if (step === 'add') {
        waiters.add(value, waiter, slot)
        waits = [...waits, { slot, offset: value }].sort((a, b) => a.offset - b.offset)
      } else if (step === 'remove') {
        waiters.remove(waiter, waits.splice(value, 1)[0]?.slot ?? -1)
      } else {
        waiters.reach(value)
        while (waits.length > 0 && waits[0]!.offset <= value) expected.push(waits.shift()!.slot)
        for (const list of [answered, expected]) list.push(-1)
      }
    }
    expect(answered).toEqual(expected)
  })
  await fc.assert(property, { seed: 1 })
})
