import { afterAll, beforeAll, expect, test } from 'vitest'
import { readmeExample, root } from '../support/manual/readme.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { buildArchive, runScenarios } from './deploy/run.ts'

const timeout = 1_800_000

describeWithPeer('hosts', 'rookery deploy on machines with systemd and ssh', (namespaces) => {
  const stack = new AsyncDisposableStack()
  let out = ''
  beforeAll(async () => {
    out = stack.use(await temporaryFolder()).path
  })
  afterAll(() => stack.disposeAsync())

  test('goes from a fresh clone through every change, loses no record, and never has two nodes down', {
    timeout,
  }, async () => {
    const clone = stack.use(await temporaryFolder()).path
    const copy = `git ls-files -z --cached --others --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -x -C '${clone}'`
    const script = `${copy}\ncd '${clone}'\n${readmeExample('deploy-clone', '')}`
    const { exitCode, output } = await runProgram('sh', ['-ec', script], { cwd: root, timeoutMs: 600_000 })
    expect(exitCode, output).toBe(0)
    // The operator's computer has no network in the scenario, so the archive's downloads happen here.
    await runScenarios(namespaces, { clone, archive: await buildArchive(clone) }, 'full')
  })

  test('takes over a cluster of release 0.9, upgrades it, and goes back', { timeout }, async () => {
    const earlier = await buildArchive(root, '--commit', 'fb1dee3a', '--out', `${out}/earlier`)
    await runScenarios(namespaces, { earlier, archive: await buildArchive(root, '--out', out) }, 'takeover')
  })

  test('deploys the folder and the hosts of release 0.10, which can deploy over it', { timeout }, async () => {
    const earlier = await buildArchive(root, '--commit', 'c19591f3', '--out', `${out}/previous`)
    await runScenarios(namespaces, { earlier, archive: await buildArchive(root, '--out', out) }, 'previousRelease')
  })

  test('refuses or takes back ten settings that stop the service, and deploys the corrected folder', {
    timeout,
  }, async () => {
    const archive = await buildArchive(root, '--out', out)
    await runScenarios(
      namespaces,
      { archive },
      'refusedSettings',
      'brokenLogins',
      'brokenWrites',
      'correctedFolder',
      'olderFolder',
    )
  })

  test('replaces every password and the CA by the runbook, and pauses writes for under 2 s', { timeout }, async () => {
    await runScenarios(namespaces, { archive: await buildArchive(root, '--out', out) }, 'newPasswords', 'newAuthority')
  })

  test('shares its machines with rookery install, and with the runbooks as printed', { timeout }, async () => {
    await runScenarios(namespaces, { archive: await buildArchive(root, '--out', out) }, 'runbooks')
  })

  test('install.sh keeps the settings of its node, and refuses a wrong folder', { timeout }, async () => {
    await runScenarios(
      namespaces,
      { archive: await buildArchive(root, '--out', out) },
      'installScript',
      'installScriptAgain',
    )
  })
})
