import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, expect, test, vi } from 'vitest'
import { createRealPlatform, openObjectStore } from '../../src/foundation/platform/index.ts'
import { startBroker } from '../../src/index.ts'
import { rookeryInProcess } from '../support/in-process/rookery-in-process.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { startS3Server } from '../support/processes/s3-server.ts'
import { expectRestoreAfterLoss } from '../support/storage/backups.ts'

describeWithPeer('seaweedfs', 'a backup in a bucket of SeaweedFS', (weed) => {
  let server: Awaited<ReturnType<typeof startS3Server>>
  beforeAll(async () => {
    server = await startS3Server(weed)
    for (const [name, value] of Object.entries(server.env)) vi.stubEnv(name, value)
  }, 200_000)
  afterAll(async () => {
    vi.unstubAllEnvs()
    await server?.[Symbol.asyncDispose]()
  })

  test('is taken under transactional load, and restores into one node and into three', async () => {
    await expectRestoreAfterLoss(`s3://${server.bucket}/shop/kafka/`)
  })

  test('lists, reads a range and deletes below its prefix only', async () => {
    const store = await openObjectStore(createRealPlatform(), `s3://${server.bucket}/parts`)
    await store.put('a/b/one', [Buffer.from('hel'), Buffer.from('lo')])
    await store.put('c/two', [Buffer.from('x')])
    expect(await store.listTop()).toEqual(['a', 'c'])
    expect(await store.list('a/')).toMatchObject([{ key: 'a/b/one', sizeBytes: 5 }])
    expect(String(await store.get('a/b/one', { start: 1, end: 4 }))).toBe('ell')
    expect([await store.listTop('a/'), await store.list('', { after: 'a/b/one' })]).toMatchObject([
      ['b'],
      [{ key: 'c/two' }],
    ])
    const large = [randomBytes(3_000_000), randomBytes(5)]
    await store.put('a/b/one', large)
    expect((await store.get('a/b/one'))!.equals(Buffer.concat(large))).toBe(true)
    await store.put('c/two', [])
    expect(await store.list('c/')).toMatchObject([{ sizeBytes: 0 }])
    await store.delete('a/b/one')
    expect(await store.get('a/b/one')).toBeUndefined()
    store.close()
  })

  test('names a missing bucket, a wrong key and a wrong address', async () => {
    await using broker = await startBroker({ topics: ['orders'] })
    const errorOf = async (location: string, ...args: string[]) =>
      (await rookeryInProcess('backup', '--to', location, '-b', broker.bootstrapServers, ...args)).stderr
    expect(await errorOf('s3://missing/x')).toContain('The bucket does not exist')
    const closed = `http://127.0.0.1:${(await freePorts(1))[0]}`
    expect(await errorOf('s3://backups/x', '--s3-endpoint', closed)).toMatch(`at ${closed}: connect ECONNREFUSED`)
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'wrong')
    expect(await errorOf('s3://backups/x')).toContain('The secret key is wrong')
    vi.stubEnv('AWS_SECRET_ACCESS_KEY', server.credentials.secretAccessKey)
  })
})
