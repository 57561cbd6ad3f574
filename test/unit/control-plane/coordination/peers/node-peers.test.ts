import { expect, test } from 'vitest'
import { NodePeers } from '../../../../../src/control-plane/coordination/peers/node-peers.ts'
import { MetadataDirectory } from '../../../../../src/control-plane/coordination/raft/metadata-directory.ts'
import { loadNodeMessages } from '../../../../../src/control-plane/rpc/index.ts'
import type { Uuid } from '../../../../../src/foundation/base/index.ts'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'
import type { Platform } from '../../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'
import { createSocketRpc } from '../../../../support/fakes/socket-rpc.ts'

const messages = await loadNodeMessages()
const config = parseConfig({
  overrides: [
    'node.id=1',
    'controller.quorum.voters=1@n1:9093,2@n2:9093',
    'listeners=PLAINTEXT://n1:9092,CONTROLLER://n1:9093',
    'controller.listener.names=CONTROLLER',
    'log.dirs=/data/kafka',
  ],
})

function peersOn(platform: Platform): NodePeers {
  const services = { network: createSocketRpc(platform), messages }
  return new NodePeers(config, platform, silentLogger, services, { incarnationId: 'AAAAAAAAAAAAAAAAAAAAAQ' as Uuid })
}

async function identify(peers: NodePeers, { files }: Platform): Promise<unknown> {
  const directory = new MetadataDirectory(files, config)
  return await peers.identify(directory, await directory.inspect())
}

test('a node tells nothing of itself before it knows what its folders hold', async () => {
  const simulation = createSimulation({ seed: 1 })
  const { platform } = simulation.host('n1')
  const peers = peersOn(platform)
  const network = createSocketRpc(simulation.host('n2').platform)
  const describe = async () => {
    const channel = network.connect({ host: 'n1', port: 9093 })
    try {
      const request = messages.describeRequest.encode({ clusterId: '', nodeId: 2 })
      return messages.nodeDescription.decode(await channel.call('Describe', request, 1000))
    } finally {
      channel.close()
    }
  }

  await simulation.run(peers.listen())
  await expect(simulation.run(describe())).rejects.toMatchObject({ reason: 'unavailable' })
  const identity = identify(peers, platform)
  identity.catch(() => undefined) // there is no node 2: it waits until it is stopped
  await simulation.runFor(100)
  const empty = await simulation.run(describe())
  expect(empty.clusterId).toBe('')
  expect(empty.directoryId).toMatch(/^[\w-]{22}$/)
  peers.formatted('cluster', [])
  expect((await simulation.run(describe())).clusterId).toBe('cluster')
  await simulation.run(peers.stop())
})

test('the end of a formation outlives a power loss', async () => {
  // The seed decides whether a power loss keeps a removal that was not synced.
  for (let seed = 1; seed <= 30; seed++) {
    const simulation = createSimulation({ seed })
    const host = simulation.host('n1')
    const peers = peersOn(host.platform)
    identify(peers, host.platform).catch(() => undefined) // there is no node 2
    await simulation.runFor(100)
    expect(host.disk.filesUnder('/data/kafka')).toEqual(['/data/kafka/forming.id'])
    await simulation.run(host.platform.files.syncDirectory('/data'))
    await simulation.run(new MetadataDirectory(host.platform.files, config).endForming())
    host.crash()
    expect(host.disk.filesUnder('/data/kafka'), `seed ${seed}`).toEqual([])
  }
})
