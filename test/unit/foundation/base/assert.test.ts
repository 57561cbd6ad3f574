import { describe, expect, test } from 'vitest'
import { AssertionError, assert, unreachable } from '../../../../src/foundation/base/index.ts'

describe('assert', () => {
  test('throws what it was told when the condition does not hold', () => {
    assert(true, 'never seen')
    expect(() => assert(0, 'a batch continues the log')).toThrow(new AssertionError('a batch continues the log'))
    expect(() => unreachable('lost' as never)).toThrow('Unexpected value lost')
  })
})
