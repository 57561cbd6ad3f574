import { describe, test } from 'vitest'
import { badDiskBugs, oneDiskBugs } from '../bad-disks/bugs.ts'
import { runOneDisk } from '../bad-disks/one-disk.ts'
import { runBadDisks } from '../bad-disks/run.ts'
import { runBackups } from '../copies/backup-run.ts'
import { backupBugs, copyBugs } from '../copies/bugs.ts'
import { runCopies } from '../copies/run.ts'
import { disasterBugs } from '../disasters/bugs.ts'
import { runDisaster } from '../disasters/run.ts'
import { expectCaught, timeout } from '../series.ts'
import { tieredBugs } from '../tiered/bugs.ts'
import { runTiered } from '../tiered/run.ts'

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
