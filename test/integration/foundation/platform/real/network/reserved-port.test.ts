import { syncBuiltinESMExports } from 'node:module'
import net from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { nativeTimers, reservePort } from '../../../../../../src/foundation/platform/index.ts'

const { connect } = net

function replaceConnect(replacement: (options: net.TcpNetConnectOpts) => net.Socket): void {
  const spy = vi.spyOn(net, 'connect').mockImplementation(replacement as never)
  syncBuiltinESMExports()
  onTestFinished(() => {
    spy.mockRestore()
    syncBuiltinESMExports()
  })
}

describe.runIf(process.platform === 'linux')('a port is reserved', () => {
  test('within the 5 s that test runners allow, if a firewall drops IPv6', async () => {
    const dropped: net.Socket[] = []
    replaceConnect((options) => {
      if (options.host !== '::1') return connect(options)
      dropped.push(new net.Socket())
      return dropped.at(-1)!
    })
    const timers = vi.spyOn(nativeTimers, 'setTimeout')
    onTestFinished(() => timers.mockRestore())
    const reserved = await reservePort()
    onTestFinished(() => reserved?.release())
    // One wait for each address. Other code of this process may set timers too.
    const waits = timers.mock.calls.filter(([callback]) => callback.name === 'giveUp')
    expect(waits.map(([, ms]) => ms! < 500)).toEqual([true, true])
    expect(reserved).toBeDefined()
    expect(dropped.filter(({ destroyed }) => !destroyed)).toEqual([])
  })

  test('although the process is busy for longer than it waits for the connection', async () => {
    replaceConnect((options) => {
      if (options.host !== '::1') Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300)
      return connect(options)
    })
    // From here, the event loop runs its timers before it looks for connections.
    await new Promise((resolve) => nativeTimers.setImmediate(resolve))
    const reserved = await reservePort()
    reserved?.release()
    expect(reserved).toBeDefined()
  })
})
