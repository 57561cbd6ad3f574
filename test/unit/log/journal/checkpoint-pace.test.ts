import { expect, test } from 'vitest'
import { CheckpointPace } from '../../../../src/log/journal/checkpoint-pace.ts'

test('a checkpoint is as urgent as it lags behind the other file', () => {
  const pace = new CheckpointPace()
  const lags = [pace.lagAt(0, 0), pace.lagAt(0.2, 0.5), pace.lagAt(0.2, 0), pace.lagAt(1, 0.99)]
  expect(lags).toEqual([0, 0, 0.2, 0.4])
})

test('after an overflow, checkpoints are urgent from their start until they end early', () => {
  const pace = new CheckpointPace()
  const firstLags = [1.1, 1.25, 0.1, 1.1, 0.9, 0.3, 0.6, 0].map((filledPart) => {
    pace.noteEnd(filledPart)
    return pace.lagAt(0, 0)
  })
  expect(firstLags).toEqual([0, 0.4, 0.4, 0.4, 0.4, 0.2, 0.2, 0])
})
