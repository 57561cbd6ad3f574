import { expect, test, vi } from 'vitest'
import { SwitchedRpc } from '../../../../src/embedding/cluster/switched-rpc.ts'
import { Turnstile } from '../../../../src/embedding/turnstile.ts'
import { createSimulation } from '../../../simulation/simulator/platform/index.ts'

test('a killed node opens no channel when its cut link heals', async () => {
  const network = { listen: vi.fn(), connect: vi.fn(() => ({ call: vi.fn(), openStream: vi.fn(), close: vi.fn() })) }
  const { timers } = createSimulation({ seed: 1 }).host('a').platform
  const turnstile = new Turnstile()
  const way = new Turnstile()
  const ports = new Map([['peer', 9093]])
  const rpc = new SwitchedRpc({ network, timers, turnstile, wayTo: () => way, ports })
  way.hold()
  rpc.connect({ host: 'peer', port: 1 }).openStream('Converse', { onMessage() {}, onClose() {} })
  turnstile.end()
  await rpc.end()
  way.letGo()
  expect(network.connect).not.toHaveBeenCalled()
})

test.for(['stopped', 'killed'])('nobody calls the port of a %s node, which another cluster may get', async (how) => {
  const network = { listen: async () => ({ port: 9093, close: async () => {} }), connect: vi.fn() }
  const { timers } = createSimulation({ seed: 1 }).host('a').platform
  const shared = { network, timers, turnstile: new Turnstile(), wayTo: () => new Turnstile(), ports: new Map() }
  const peer = new SwitchedRpc(shared)
  const listener = await peer.listen({ host: 'peer', port: 1 }, {} as never)
  await (how === 'stopped' ? listener.close() : peer.end())
  new SwitchedRpc(shared).connect({ host: 'peer', port: 1 }).openStream('Converse', { onMessage() {}, onClose() {} })
  expect(network.connect).not.toHaveBeenCalled()
})

test('a kill closes a listener that is still opening', async () => {
  const opening = Promise.withResolvers<{ port: number; close: () => Promise<void> }>()
  const { timers } = createSimulation({ seed: 1 }).host('a').platform
  const [turnstile, ports, close] = [new Turnstile(), new Map(), vi.fn(async () => {})]
  const network = { listen: () => opening.promise, connect: vi.fn() }
  const rpc = new SwitchedRpc({ network, timers, turnstile, wayTo: () => new Turnstile(), ports })
  void rpc.listen({ host: 'peer', port: 1 }, {} as never)
  turnstile.end()
  const ending = rpc.end()
  opening.resolve({ port: 9093, close })
  await ending
  expect([close.mock.calls.length, ports.size]).toEqual([1, 0])
})
