import { expect, test } from 'vitest'
import { failureWithoutFix, timeout } from '../series.ts'
import { directoryFixes } from '../swarm/directories/fixes.ts'
import { seedsWith } from '../swarm/draw.ts'
import { staleFixes } from '../swarm/stale/fixes.ts'

const lastSeed = 300

test.for(Object.entries({ ...staleFixes, ...directoryFixes }))(
  `without the fix %s, one of the swarm's first ${lastSeed} seeds fails`,
  { timeout },
  ([name, fix]) => {
    const seeds = new Set([fix.seed])
    for (const seed of seedsWith(fix.needs, 1)) {
      if (seed > lastSeed) break
      seeds.add(seed)
    }
    const finds = (seed: number) =>
      fix.property.test(failureWithoutFix(name, ['--swarm', '--seeds', '1', '--from', `${seed}`]))
    expect([...seeds].find(finds) ?? Number.POSITIVE_INFINITY).toBeLessThanOrEqual(lastSeed)
  },
)
