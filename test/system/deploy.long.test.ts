import { expect, test } from 'vitest'
import { readmeExample, root } from '../support/manual/readme.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { buildArchive, runScenarios } from './deploy/run.ts'

const timeout = 1_800_000

describeWithPeer('hosts', 'rookery deploy on machines with systemd and ssh', (namespaces) => {
  test('goes from a fresh clone through every change, loses no record, and never has two nodes down', {
    timeout,
  }, async () => {
    await using folder = await temporaryFolder()
    const clone = folder.path
    const copy = `git ls-files -z --cached --others --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -x -C '${clone}'`
    const script = `${copy}\ncd '${clone}'\n${readmeExample('deploy-clone', '')}`
    const { exitCode, output } = await runProgram('sh', ['-ec', script], { cwd: root, timeoutMs: 600_000 })
    expect(exitCode, output).toBe(0)
    // The operator's computer has no network in the scenario, so the archive's downloads happen here.
    await runScenarios(namespaces, { clone, archive: await buildArchive(clone) }, 'full')
  })
})
