import { expect, test, vi } from 'vitest'
import { ControllerCalls } from '../../../../../src/control-plane/coordination/index.ts'
import { loadNodeMessages, RpcError } from '../../../../../src/control-plane/rpc/index.ts'
import type { BrokerId } from '../../../../../src/foundation/base/index.ts'

test('a failed call retires its channel, which closes after its other calls', async () => {
  const rejects: ((error: Error) => void)[] = []
  const close = vi.fn()
  const connect = vi.fn(() => ({ call: () => new Promise((_, reject) => rejects.push(reject)), close }))
  const calls = new ControllerCalls({
    network: { connect } as never,
    messages: await loadNodeMessages(),
    brokerId: 1 as BrokerId,
    clusterId: () => 'cluster',
  })
  const ask = () => calls.ask({ host: 'pod-0', port: 9093 }, 'unregisterBroker', { brokerId: 2 as BrokerId }, 1000)
  const [first, second] = [ask(), ask()]
  expect(connect).toHaveBeenCalledTimes(1)

  rejects[0]!(new RpcError('deadline-exceeded', 'The old address is silent'))
  await expect(first).rejects.toThrow('silent')
  void ask()
  expect(connect).toHaveBeenCalledTimes(2)
  expect(close).not.toHaveBeenCalled()

  rejects[1]!(new RpcError('connection-refused', 'Nothing listens'))
  await expect(second).rejects.toThrow('Nothing listens')
  expect(close).toHaveBeenCalledTimes(1)
})
