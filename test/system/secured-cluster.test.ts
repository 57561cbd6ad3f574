import { join } from 'node:path'
import { expect, test } from 'vitest'
import { describeWithPeer, findPeer, skipOrFail } from '../support/processes/peers.ts'
import { runPeer } from '../support/processes/programs.ts'

describeWithPeer('namespaces', 'the cluster of rookery init', (namespaces) => {
  const absent = [findPeer('kafka'), findPeer('kcat')].find((peer) => 'missing' in peer)
  if (absent !== undefined) return skipOrFail('its clients', `It needs ${absent.missing}: run \`${absent.remedy}\``)

  test('keeps strangers out, and loses nothing through a renewal, a killed node and its replacement', {
    timeout: 600_000,
  }, async () => {
    const main = join(import.meta.dirname, 'secured-cluster/main.ts')
    const { ROOKERY_TEST_PROGRAM, ROOKERY_TEST_THREADS } = process.env
    const { exitCode, output } = await runPeer(namespaces, [process.execPath, main], {
      env: { ROOKERY_TEST_PROGRAM, ROOKERY_TEST_THREADS },
      timeoutMs: 580_000,
    })
    expect(exitCode, output).toBe(0)
  })
})
