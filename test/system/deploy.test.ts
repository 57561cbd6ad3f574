import { test } from 'vitest'
import { root } from '../support/manual/readme.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { buildArchive, runScenarios } from './deploy/run.ts'

describeWithPeer('hosts', 'machines with systemd and ssh', (namespaces) => {
  test('get a cluster, a setting that goes back and one that stays from rookery deploy, and a node from install.sh', {
    timeout: 1_800_000,
  }, async () => {
    await using folder = await temporaryFolder()
    await runScenarios(
      namespaces,
      { archive: await buildArchive(root, '--out', folder.path) },
      'short',
      'installScript',
    )
  })
})
