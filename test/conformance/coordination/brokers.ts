import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { type RunningNode, raftStorageOnDisk } from '../../../src/broker/node/index.ts'
import type { Coordination } from '../../../src/control-plane/coordination/index.ts'
import type { BrokerId } from '../../../src/foundation/base/index.ts'
import { parseConfig } from '../../../src/foundation/config/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../src/foundation/telemetry/index.ts'
import { startNode } from '../../support/in-process/start-node.ts'
import { portsOfNodes, votersOf } from '../../support/processes/cluster-processes.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

export const patience = { timeout: 60_000, interval: 20 }

export type Brokers = Awaited<ReturnType<typeof startBrokers>>

/** Three brokers in this process: in ZooKeeper mode with `connectString`, else in Raft mode. */
export async function startBrokers(connectString?: string) {
  const folder = await temporaryFolder()
  const ports = await portsOfNodes(3)
  const running = new Map<number, { node: RunningNode; view: Coordination }>()
  const start = async (id: number) => {
    const { client, controller } = ports[id - 1]!
    const listeners = `listeners=PLAINTEXT://127.0.0.1:${client}`
    // Long sessions, so that a busy machine fences nobody.
    const mode =
      connectString === undefined
        ? [
            `${listeners},CONTROLLER://127.0.0.1:${controller}`,
            'controller.listener.names=CONTROLLER',
            `controller.quorum.voters=${votersOf(ports)}`,
            'broker.session.timeout.ms=60000',
          ]
        : [
            listeners,
            'coordination=zookeeper',
            `zookeeper.connect=${connectString}`,
            'zookeeper.session.timeout.ms=60000',
          ]
    let view: Coordination | undefined
    const node = await startNode({
      config: parseConfig({ overrides: [`broker.id=${id}`, `log.dirs=${join(folder.path, String(id))}`, ...mode] }),
      platform: createRealPlatform(),
      logger: silentLogger,
      openRaftStorage: raftStorageOnDisk,
      onAssembled: ({ coordination }) => {
        view = coordination
      },
    })
    running.set(id, { node, view: view! })
  }
  const stop = async (id: number) => {
    await running.get(id)?.node.stop()
    running.delete(id)
  }
  await Promise.all([1, 2, 3].map(start))
  return {
    start,
    stop,
    /** Broker 1. */
    view: () => running.get(1)!.view,
    /** Waits until all running brokers have the same image, and are in sync in it. */
    settled: () =>
      vi.waitFor(() => {
        const images = [...running.values()].map(({ view }) => view.image)
        const image = images[0]!
        for (const { index } of images) expect(index).toBe(image.index)
        for (const id of [1, 2, 3]) expect(image.cluster.broker(id as BrokerId)?.fenced).toBe(!running.has(id))
        for (const { replicas, isr } of [...image.topics.all()].flatMap(({ partitions }) => partitions)) {
          expect(isr).toEqual(expect.arrayContaining(replicas.filter((id) => running.has(id))))
        }
        return image
      }, patience),
    async [Symbol.asyncDispose]() {
      await Promise.all([...running.keys()].map(stop))
      await folder[Symbol.asyncDispose]()
    },
  }
}
