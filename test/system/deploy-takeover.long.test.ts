import { afterAll, beforeAll, test } from 'vitest'
import { root } from '../support/manual/readme.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { releaseCommits } from '../support/processes/released.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { buildArchive, runScenarios } from './deploy/run.ts'

const timeout = 1_800_000

describeWithPeer('hosts', 'machines that an earlier release or rookery install has set up', (namespaces) => {
  const stack = new AsyncDisposableStack()
  let out = ''
  beforeAll(async () => {
    out = stack.use(await temporaryFolder()).path
  })
  afterAll(() => stack.disposeAsync())

  test('takes over a cluster of release 0.9, once all its nodes are stopped', { timeout }, async () => {
    const earlier = await buildArchive(root, '--commit', releaseCommits['0.9'], '--out', `${out}/earlier`)
    await runScenarios(namespaces, { earlier, archive: await buildArchive(root, '--out', out) }, 'takeover')
  })

  test('deploys the folder and the hosts of release 0.15, which can deploy over it', { timeout }, async () => {
    const earlier = await buildArchive(root, '--commit', releaseCommits['0.15'], '--out', `${out}/previous`)
    await runScenarios(namespaces, { earlier, archive: await buildArchive(root, '--out', out) }, 'previousRelease')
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
