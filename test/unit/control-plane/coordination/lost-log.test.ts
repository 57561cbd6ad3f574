import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { LocalControlPlane } from '../../../../src/control-plane/coordination/index.ts'
import { MemoryStore, openDurableStorage } from '../../../../src/control-plane/raft/index.ts'
import { seal } from '../../../../src/control-plane/raft/storage/encoding.ts'
import { loadNodeMessages, type RpcNetwork, type RpcTarget } from '../../../../src/control-plane/rpc/index.ts'
import type { Uuid } from '../../../../src/foundation/base/index.ts'
import { createMemoryFiles, createRealPlatform, replaceFile } from '../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { configOf } from './control-planes.ts'

const directoryId = 'AAAAAAAAAAAAAAAAAAAAAg' as Uuid
const log = '/data/__cluster_metadata-0'
const messages = await loadNodeMessages()
/** Every other address responds as a voter of the running cluster. */
const network = {
  listen: async () => ({ port: 9093, close: async () => undefined }),
  connect: ({ host }: RpcTarget) => ({
    call: async () =>
      messages.nodeDescription.encode({
        protocolVersion: 1,
        clusterId: 'ours',
        nodeId: Number(host.slice(1)),
        directoryId,
        incarnationId: host,
        configuredVoters: [],
        bootstrapServers: [],
        voters: [{ id: 1, directoryId, endpoint: '' }],
        term: 1,
      }),
    close: () => undefined,
  }),
} as unknown as RpcNetwork

/** Starts node 1 on a used directory whose quorum-state file has `content`. `other` exists in a second directory. */
async function startWith(content: Buffer | undefined, { voters = '1@n1:9093,2@n2:9093,3@n3:9093', other = '' } = {}) {
  const platform = { ...createRealPlatform(), files: createMemoryFiles() }
  const { files, timers } = platform
  await files.makeDirectory(content === undefined ? '/data' : log)
  await files.makeDirectory(join('/second', other, 'log'))
  const meta = `version=1\ncluster.id=ours\nnode.id=1\ndirectory.id=${directoryId}\n`
  await replaceFile(files, '/data', 'meta.properties', Buffer.from(meta))
  if (content !== undefined) await replaceFile(files, log, 'quorum-state', content)
  const plane = new LocalControlPlane({
    config: configOf({
      'log.dirs': '/data,/second',
      'process.roles': 'broker,controller',
      listeners: 'PLAINTEXT://n1:9092,CONTROLLER://n1:9093',
      'controller.listener.names': 'CONTROLLER',
      'controller.quorum.voters': voters,
    }),
    platform,
    logger: silentLogger,
    incarnationId: platform.random.uuid(),
    loadPeerServices: async () => ({ network, messages }),
    openRaftStorage: (request) =>
      openDurableStorage({ ...request, files, timers, openStore: async () => new MemoryStore() }),
    scheduleSync: (work) => work(),
  })
  return { files, identity: await plane.identify().finally(() => plane.stop()) }
}

describe('a node with other voters', () => {
  test('keeps a damaged metadata log aside, and joins under a new directory id without a vote', async () => {
    const { files, identity } = await startWith(Buffer.from('damaged'))
    expect(identity).toMatchObject({ clusterId: 'ours', voters: [] })
    expect(identity?.metadataDirectoryId).not.toBe(directoryId)
    expect(await files.kindOf(log)).toBeUndefined()
    const [cut] = (await files.list('/data/cut-records'))!
    const kept = join('/data/cut-records', cut!.name, '__cluster_metadata-0', 'quorum-state')
    expect(String(await files.readFile(kept, 100))).toBe('damaged')
  })

  test('gives up its vote when its metadata log is missing', async () => {
    const { identity } = await startWith(undefined)
    expect(identity?.voters).toEqual([])
    expect(identity?.metadataDirectoryId).not.toBe(directoryId)
  })

  test('refuses to start without a metadata log if another of its directories has one', async () => {
    await expect(startWith(undefined, { other: '__cluster_metadata-0' })).rejects.toThrow('metadata.log.dir=/second')
  })

  test('refuses a metadata log of a newer release', async () => {
    await expect(startWith(seal([9]))).rejects.toThrow('newer version')
  })
})

test('the only voter leaves a damaged metadata log where it is', async () => {
  const { files, identity } = await startWith(Buffer.from('damaged'), { voters: '1@n1:9093' })
  expect(identity).toMatchObject({ metadataDirectoryId: directoryId, voters: undefined })
  expect(await files.kindOf(`${log}/quorum-state`)).toBe('file')
})
