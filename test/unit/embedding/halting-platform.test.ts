import { expect, test, vi } from 'vitest'
import { createHaltingPlatform } from '../../../src/embedding/halting-platform.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'

test('a timer may keep the process alive', () => {
  const real = createRealPlatform()
  const set = vi.spyOn(real.timers, 'set')
  createHaltingPlatform(real)
    .platform.timers.set(10, () => {}, { keepsAlive: true })
    .cancel()
  expect(set).toHaveBeenCalledWith(10, expect.any(Function), { keepsAlive: true })
})

test('a file that was closed synchronously is not closed again at the end', async () => {
  const handle = { sizeSync: () => 0, close: vi.fn(async () => {}), closeSync() {} }
  const { platform, end } = createHaltingPlatform({
    ...createRealPlatform(),
    files: { open: async () => handle } as never,
  })
  const opened = await platform.files.open('a', 'read')
  opened.closeSync()
  await end()
  expect(handle.close).not.toHaveBeenCalled()
})

test('a listener that opens during the kill is closed before the kill ends', async () => {
  const listener = { host: 'localhost', port: 1, close: vi.fn(async () => {}) }
  const listen = () => new Promise((resolve) => setImmediate(resolve, listener))
  const { platform, end } = createHaltingPlatform({ ...createRealPlatform(), network: { listen } as never })
  void platform.network.listen(listener, () => {})
  await end()
  expect(listener.close).toHaveBeenCalledOnce()
})
