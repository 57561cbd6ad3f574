import { describe, expect, test } from 'vitest'
import { parseCloudOptions } from '../../../bench/cloud/options.ts'
import { secondsToSettle } from '../../../bench/cloud/settling.ts'

describe('the cloud benchmark', () => {
  test('counts a series as settled once it stays near its level', () => {
    const repeated = (value: number, count: number) => Array<number>(count).fill(value)
    expect(secondsToSettle([...repeated(0, 7), ...repeated(100, 10)], 100)).toBe(7)
    expect(secondsToSettle([...repeated(100, 5), ...repeated(50, 20)], 100)).toBe(Infinity)
    expect(secondsToSettle(repeated(50, 10), 100, 'lower')).toBe(0)
    expect(secondsToSettle([...repeated(0, 5), ...repeated(200, 10)], 100, 'higher')).toBe(3)
  })

  test.each([
    [['--disk', 'gp2'], '--disk gp2: expected gp3 or p10'],
    [['--systems', 'rookery,redpanda'], '--systems redpanda: expected rookery or kafka'],
    [['--set', 'data.threads'], '--set data.threads: expected KEY=VALUE'],
    [['--cluster-caps', '0'], '--cluster-caps 0: expected a number from 0.01 to 1'],
  ])('refuses %j', (args, message) => {
    expect(() => parseCloudOptions(args)).toThrow(message)
  })
})
