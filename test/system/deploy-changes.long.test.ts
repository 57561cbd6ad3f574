import { afterAll, beforeAll, test } from 'vitest'
import { root } from '../support/manual/readme.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { buildArchive, runScenarios } from './deploy/run.ts'

const timeout = 1_800_000

describeWithPeer('hosts', 'rookery deploy with a change that could stop the service', (namespaces) => {
  const stack = new AsyncDisposableStack()
  let out = ''
  beforeAll(async () => {
    out = stack.use(await temporaryFolder()).path
  })
  afterAll(() => stack.disposeAsync())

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
})
