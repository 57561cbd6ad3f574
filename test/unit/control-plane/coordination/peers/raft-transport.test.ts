import { expect, test } from 'vitest'
import { AcceptedStreams, PeerTransport } from '../../../../../src/control-plane/coordination/index.ts'
import type { RaftReceiver } from '../../../../../src/control-plane/raft/index.ts'
import { loadNodeMessages, type RaftMessage } from '../../../../../src/control-plane/rpc/index.ts'
import type { Uuid } from '../../../../../src/foundation/base/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { createSimulation, type SimulatedHost } from '../../../../simulation/simulator/platform/index.ts'
import { createSocketRpc } from '../../../../support/fakes/socket-rpc.ts'

const port = 9093
const messages = await loadNodeMessages()

function peersOf({ platform }: SimulatedHost, nodeId: number, own = { term: 0 }) {
  const id = `AAAAAAAAAAAAAAAAAAAAA${nodeId === 1 ? 'Q' : 'g'}` as Uuid
  const identity = () => ({ clusterId: 'c1', nodeId, directoryId: id, incarnationId: id, ...own })
  const network = createSocketRpc(platform)
  const common = { platform, messages, logger: silentLogger, identity }
  const accepted = new AcceptedStreams({ ...common, onRaft() {} })
  const configured = new Map([1, 2].map((each) => [each, { host: `node-${each}`, port }]))
  return { network, accepted, transport: new PeerTransport({ ...common, network, configured, accepted }) }
}

test('messages from before a rescue are refused as soon as the node has a term', () => {
  const own = { term: 0 }
  const { transport } = peersOf(createSimulation({ seed: 1 }).host('node-1'), 1, own)
  const receive = (term: number) => transport.receive({ from: 2, term } as RaftMessage)
  receive(5)
  own.term = 2 ** 24
  expect(() => receive(5)).toThrow('from before the rescue')
  receive(own.term + 1)
  // A rejoin would truncate the logs of a healthy majority, so the harmless remedy comes first.
  expect(() => receive(5)).toThrow(/undo the rescue: stop node 1, .*stop node 2, .*--rejoin/)
})

test('Raft is told of a peer that is reached, each time, and of one that is not', async () => {
  const simulation = createSimulation({ seed: 1 })
  const [one, two] = [simulation.host('node-1'), simulation.host('node-2')]
  const told: string[] = []
  const receiver: RaftReceiver = {
    onMessage() {},
    onUnreachable: (node) => told.push(`${node} unreachable`),
    onReachable: (node) => told.push(`${node} reachable`),
    onSnapshotFailed() {},
    onCrashed: (node) => told.push(`${node} crashed`),
  }
  const serve = (): Promise<unknown> => {
    const { network, accepted } = peersOf(two, 2)
    return network.listen(
      { host: '0.0.0.0', port },
      {
        call: () => Promise.reject(new Error('no calls here')),
        stream: (method, stream, peer) => accepted.accept(method, stream, peer),
      },
    )
  }
  const { transport } = peersOf(one, 1)
  transport.start(receiver)
  await simulation.runUntil(() => told.includes('2 crashed'))
  expect(new Set(told)).toEqual(new Set(['2 unreachable', '2 crashed']))
  for (let run = 1; run <= 2; run++) {
    told.length = 0
    await simulation.run(serve())
    await simulation.runUntil(() => told.at(-1) === '2 reachable')
    two.kill()
    two.restart()
    await simulation.runUntil(() => told.includes('2 crashed'))
    expect(told.filter((each) => each === '2 reachable')).toHaveLength(1)
  }
  transport.stop()
})
