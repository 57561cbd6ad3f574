import { describe, test } from 'vitest'
import { badDiskBugs, oneDiskBugs } from '../../cluster/bad-disks/bugs.ts'
import { runOneDisk } from '../../cluster/bad-disks/one-disk.ts'
import { runBadDisks } from '../../cluster/bad-disks/run.ts'
import { runBackups } from '../../operations/copies/backup-run.ts'
import { backupBugs, copyBugs } from '../../operations/copies/bugs.ts'
import { runCopies } from '../../operations/copies/run.ts'
import { disasterBugs } from '../../operations/disasters/bugs.ts'
import { runDisaster } from '../../operations/disasters/run.ts'
import { tieredBugs } from '../../storage/tiered/bugs.ts'
import { runTiered } from '../../storage/tiered/run.ts'
import { expectCaught, timeout } from '../series.ts'

describe('the simulations of failing disks find the bug when', { timeout }, () => {
  test.for(Object.entries(oneDiskBugs))('%s', async ([, bug]) => {
    await expectCaught(bug, 200, runOneDisk)
  })

  test.for(Object.entries(badDiskBugs))('%s', async ([, bug]) => {
    await expectCaught(bug, 150, (seed) => runBadDisks({ seed, scenario: bug.scenario }))
  })
})

describe('the simulations with an object store find the bug when', { timeout }, () => {
  test.for(Object.entries(tieredBugs))('%s', async ([, bug]) => {
    await expectCaught(bug, 20, (seed) => runTiered({ seed, steps: bug.steps }))
  })

  test.for(Object.entries(copyBugs))('%s', async ([, bug]) => {
    await expectCaught(bug, 20, runCopies)
  })

  test.for(Object.entries(disasterBugs))('%s', async ([, bug]) => {
    await expectCaught(bug, bug.seedCount ?? 300, (seed) => runDisaster({ seed }))
  })

  test.for(Object.entries(backupBugs))('%s', async ([, bug]) => {
    await expectCaught(bug, 20, (count) => runBackups(bug.firstSeed + 2 * (count - 1)))
  })
})
