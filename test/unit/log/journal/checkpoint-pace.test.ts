import { expect, test } from 'vitest'
import { CheckpointPace } from '../../../../src/log/journal/checkpoint-pace.ts'

test('a checkpoint is as urgent as it lags behind the other file', () => {
  const pace = new CheckpointPace()
  const urgencies = [pace.urgencyAt(0, 0), pace.urgencyAt(0.2, 0.5), pace.urgencyAt(0.2, 0), pace.urgencyAt(1, 0.99)]
  expect(urgencies).toEqual([0, 0, 0.5, 1])
})

test('after an overflow, checkpoints are urgent from their start until they end early', () => {
  const pace = new CheckpointPace()
  const firstUrgencies = [1.1, 1.25, 0.1, 1.1, 0.9, 0.3, 0.6, 0].map((filledPart) => {
    pace.noteEnd(filledPart)
    return pace.urgencyAt(0, 0)
  })
  expect(firstUrgencies).toEqual([0, 1, 1, 1, 1, 0.5, 0.5, 0])
})
