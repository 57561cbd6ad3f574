import { onTestFinished } from 'vitest'
import { type NodeOptions, parseTopicList, raftStorageOnDisk, startNode } from '../../../src/broker/node/index.ts'
import { PartitionThreads } from '../../../src/broker/replication/sharded/index.ts'
import { parseConfig } from '../../../src/foundation/config/index.ts'
import { createRealPlatform, createRealThreads, type Platform } from '../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../src/foundation/telemetry/index.ts'
import { openConsole } from '../../../src/http/index.ts'
import { connect } from '../clients/kafka-connection.ts'
import { temporaryFolder } from '../temporary-folder.ts'
import { inlineThreads } from './inline-threads.ts'

/** Data threads on the test's event loop, for `NodeOptions`. */
export function inlineDataThreads(count: number, platform: Platform = createRealPlatform()) {
  return { dataThreads: { count, threads: inlineThreads(platform) } }
}

/** Worker threads, if this Node can pass sockets to them. */
export function realDataThreads(count: number) {
  const threads = createRealThreads()
  return threads.canGiveSockets ? { dataThreads: { count, threads } } : inlineDataThreads(count)
}

/** The first partition of `topic` that thread `thread` of three has. */
export function partitionOn(thread: number, topic: string): number {
  return [0, 1, 2].find((partition) => new PartitionThreads(3).threadOf(topic, partition) === thread)!
}

/** A node with a console. It stops with the test. */
export async function startThreadedNode(topics: string, options: Partial<NodeOptions>, settings: object = {}) {
  const folder = await temporaryFolder()
  onTestFinished(() => folder[Symbol.asyncDispose]() as Promise<void>)
  const overrides = {
    'log.dirs': folder.path,
    listeners: 'PLAINTEXT://127.0.0.1:0',
    'offsets.topic.num.partitions': '1',
    'share.coordinator.state.topic.num.partitions': '1',
    ...settings,
  }
  let address = ''
  const node = await startNode({
    config: parseConfig({ overrides }),
    platform: createRealPlatform(),
    logger: silentLogger,
    openRaftStorage: raftStorageOnDisk,
    topics: parseTopicList(topics, 'the test'),
    openConsole: async (view) => {
      const listener = await openConsole({ node: view, host: '127.0.0.1', port: 0, logger: silentLogger })
      address = listener.address
      return listener
    },
    ...options,
  })
  onTestFinished(() => node.stop())
  const open = async () => {
    const client = await connect(node.bootstrapServers, 150_000)
    onTestFinished(() => client.close())
    return client
  }
  return { node, address, open, folder: folder.path }
}
