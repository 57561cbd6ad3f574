import { expect, test } from 'vitest'
import { copySelectorOf } from '../../../../src/operations/copy/source-topics.ts'

const temporary = 'rookery-bench-0123456789ab'
const names = ['orders', 'rookery-bench-results', temporary]

test.each([
  [[], ['orders', 'rookery-bench-results']],
  [['r*'], ['rookery-bench-results']],
  [['rookery-bench-*'], ['rookery-bench-results', temporary]],
  [[temporary], [temporary]],
])('a mirror or backup of %j copies the topic of `rookery bench` only if it is named', (patterns, copied) => {
  expect(names.filter(copySelectorOf(patterns))).toEqual(copied)
})

test("a copy leaves out the topic of a deploy's probe, unless it is named", () => {
  const [probe, other] = ['rookery-deploy-12-0123456789ab', 'rookery-deploy-events']
  expect([probe, other].filter(copySelectorOf([]))).toEqual([other])
  expect([probe, other].filter(copySelectorOf([probe]))).toEqual([probe])
})
