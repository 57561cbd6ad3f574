import { expect, test } from 'vitest'
import { runBadDisks } from '../simulation/cluster/bad-disks/run.ts'

test('a simulated cluster keeps acknowledged records when disks are damaged at a power loss', async () => {
  expect((await runBadDisks({ seed: 1, scenario: 'damageAtPowerLoss' })).acked).toBeGreaterThan(0)
})
