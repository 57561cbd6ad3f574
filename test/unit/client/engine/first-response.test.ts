import { expect, test } from 'vitest'
import { firstResponse } from '../../../../src/client/engine/first-response.ts'
import { KafkaClientError } from '../../../../src/foundation/network/index.ts'
import type { Timers } from '../../../../src/foundation/platform/index.ts'
import { turn } from '../../../support/condition.ts'

/** Three candidates whose answers the test gives. `losePatience` runs the pending timer. */
function race() {
  const answers = [0, 1, 2].map(() => Promise.withResolvers<string>())
  const asked: number[] = []
  const pending = new Set<() => void>()
  const timers: Timers = {
    set: (_, callback) => {
      pending.add(callback)
      return { cancel: () => void pending.delete(callback) }
    },
    defer: () => undefined,
  }
  const result = firstResponse(timers, [0, 1, 2], 400, (index) => {
    asked.push(index)
    return answers[index]!.promise
  })
  return { answers, asked, pending, result, losePatience: () => [...pending][0]!() }
}

test('the next candidate is asked while the first is silent, and none after an answer', async () => {
  const { answers, asked, pending, result, losePatience } = race()
  expect(asked).toEqual([0])
  losePatience()
  answers[1]!.resolve('second')
  expect(await result).toEqual({ candidate: 1, response: 'second' })
  answers[0]!.reject(new KafkaClientError('late'))
  await turn()
  expect([asked, pending.size]).toEqual([[0, 1], 0])
})

test('if all have connection faults, these are the result', async () => {
  const { answers, result } = race()
  const faults = ['a', 'b', 'c'].map((message) => new KafkaClientError(message))
  for (const [index, fault] of faults.entries()) {
    answers[index]!.reject(fault)
    await turn()
  }
  expect(await result).toEqual({ errors: faults })
})

test('another error counts only if the candidates before it fail too', async () => {
  for (const isFirstAlive of [true, false]) {
    const { answers, asked, result, losePatience } = race()
    losePatience()
    answers[1]!.reject(new Error('wrong certificate'))
    await turn()
    if (isFirstAlive) answers[0]!.resolve('slow')
    else answers[0]!.reject(new KafkaClientError('dead'))
    if (isFirstAlive) expect(await result).toEqual({ candidate: 0, response: 'slow' })
    else await expect(result).rejects.toThrow('wrong certificate')
    expect(asked).toEqual([0, 1])
  }
})
