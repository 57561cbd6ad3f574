import { expect, test, vi } from 'vitest'
import { Contacts, protocolVersion } from '../../../../../src/control-plane/coordination/index.ts'
import { loadNodeMessages } from '../../../../../src/control-plane/rpc/index.ts'
import { pause } from '../../../../../src/foundation/platform/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { createSocketRpc } from '../../../../support/fakes/socket-rpc.ts'

test.each([
  { terms: [4, 5, 0], contacts: [1, 2, 3], delayMs: 0 },
  { terms: [4, 4, 4], contacts: [1, 2, 3], delayMs: 3000 },
  { terms: [2 ** 24 + 1, 5, 5], contacts: [1], delayMs: 0 },
])(
  'a joining node accepts bootstrap servers $contacts when they report Raft terms $terms after $delayMs ms',
  async ({ terms, contacts, delayMs }) => {
    const messages = await loadNodeMessages()
    const simulation = createSimulation({ seed: 1 })
    const servers = terms.map((_, index) => ({ host: `n${index + 1}`, port: 9093 }))
    for (const [index, server] of servers.entries()) {
      const identity = { protocolVersion, clusterId: 'c', nodeId: index + 1, directoryId: '', incarnationId: '' }
      const description = { ...identity, term: terms[index]!, voters: [], configuredVoters: [], bootstrapServers: [] }
      const delay = () => pause(simulation.host(server.host).platform.timers, delayMs)
      const service = { call: () => delay().then(() => messages.nodeDescription.encode(description)), stream: vi.fn() }
      await simulation.run(createSocketRpc(simulation.host(server.host).platform).listen(server, service))
    }
    const { platform } = simulation.host('n4')
    const found: number[] = []
    const startMs = platform.clock.monotonic()
    new Contacts({
      network: createSocketRpc(platform),
      messages,
      timers: platform.timers,
      nodeId: 4,
      clusterId: () => 'c',
      servers,
      hasLeader: () => false,
      onFound: (nodes) => found.push(...nodes.map(({ id }) => id)),
    }).start()
    await simulation.runUntil(() => found.length > 0 || platform.clock.monotonic() - startMs > 30_000)
    expect(found).toEqual(contacts)
  },
)
