import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { expect, onTestFinished, test, vi } from 'vitest'
import { startCluster } from '../../../src/index.ts'

test('startCluster names the nodes that cannot reach each other', { timeout: 120_000 }, async () => {
  // As under nock, a connection neither opens nor fails.
  const stalled = vi.spyOn(net, 'connect').mockImplementation(() => new net.Socket())
  syncBuiltinESMExports()
  onTestFinished(() => {
    stalled.mockRestore()
    syncBuiltinESMExports()
  })
  await expect(startCluster({ nodes: 3 })).rejects.toThrow(/node 1 cannot reach 2 or 3.*nock\.restore\(\)/)
})
