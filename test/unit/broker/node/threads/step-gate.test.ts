import { expect, test } from 'vitest'
import { StepGate } from '../../../../../src/broker/node/threads/step-gate.ts'

test('StepGate holds work until the steps that were published before it have arrived, in order', () => {
  const published = new Int32Array(1)
  const gate = new StepGate(published)
  const ran: string[] = []
  const admit = (name: string) => gate.admit(() => ran.push(name))
  admit('a')
  published[0] = 1
  admit('b')
  published[0] = 3
  admit('c')
  expect(ran).toEqual(['a'])
  gate.onApplied()
  expect(ran).toEqual(['a', 'b'])
  gate.onApplied()
  admit('d')
  expect(ran).toEqual(['a', 'b'])
  gate.onApplied()
  admit('e')
  expect(ran).toEqual(['a', 'b', 'c', 'd', 'e'])
})
