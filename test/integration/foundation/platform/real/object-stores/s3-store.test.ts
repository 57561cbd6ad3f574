import { writeFile } from 'node:fs/promises'
import { createServer, type IncomingMessage } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { expect, onTestFinished, test, vi } from 'vitest'
import { inspectRecords } from '../../../../../../src/broker/node/rescue/stored-records.ts'
import { createRealPlatform, openObjectStore } from '../../../../../../src/foundation/platform/index.ts'
import { retryingStore } from '../../../../../../src/operations/backup/retrying-store.ts'
import { sliceKey } from '../../../../../../src/storage/tiered/slices/index.ts'
import { temporaryFolder } from '../../../../../support/temporary-folder.ts'

interface Reply {
  readonly status: number
  readonly code?: string
  readonly message?: string
  readonly body?: string
  readonly headers?: Record<string, string>
}

/** A store on a mock server. Its credentials and its profile come only from files of the test. */
async function setUp(replyTo: (request: IncomingMessage) => Reply, config = '') {
  const folder = await temporaryFolder()
  onTestFinished(() => folder[Symbol.asyncDispose]())
  const [configPath, credentialsPath] = [join(folder.path, 'config'), join(folder.path, 'credentials')]
  const useKey = (key: string) =>
    writeFile(credentialsPath, `[shop]\naws_access_key_id=${key}\naws_secret_access_key=secret-of-${key}\n`)
  await Promise.all([useKey('first'), writeFile(configPath, config)])
  const environment = {
    AWS_ACCESS_KEY_ID: undefined,
    AWS_SECRET_ACCESS_KEY: undefined,
    AWS_REGION: undefined,
    AWS_DEFAULT_REGION: undefined,
    AWS_PROFILE: 'shop',
    AWS_CONFIG_FILE: configPath,
    AWS_SHARED_CREDENTIALS_FILE: credentialsPath,
    AWS_EC2_METADATA_DISABLED: 'true',
  }
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(name, value)
  onTestFinished(() => void vi.unstubAllEnvs())
  const scopes: string[] = []
  const server = createServer((request, response) => {
    scopes.push(/Credential=(\w+)\/\d+\/([\w-]+)/.exec(request.headers.authorization!)!.slice(1).join(' '))
    const { status, code, message = code, headers, body: content } = replyTo(request)
    const body = code === undefined ? content : `<Error><Code>${code}</Code><Message>${message}</Message></Error>`
    request.resume().on('end', () => response.writeHead(status, headers).end(body))
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => server.close().closeAllConnections())
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const store = await openObjectStore(createRealPlatform(), 's3://bucket', { endpoint })
  onTestFinished(() => store.close())
  return { store, endpoint, scopes, useKey }
}

test('a bucket takes the region of the profile, and a rotated key from the credentials file', async () => {
  let validKey = 'first'
  const { store, scopes, useKey } = await setUp(
    ({ headers }) =>
      headers.authorization!.includes(`=${validKey}/`) ? { status: 200 } : { status: 403, code: 'InvalidAccessKeyId' },
    '[default]\nregion = us-west-2\n[profile shop]\nregion = eu-west-1\n',
  )
  await store.put('key', [Buffer.from('a')])
  validKey = 'second'
  await useKey(validKey)
  await store.put('key', [Buffer.from('b')])
  expect(scopes).toEqual(['first eu-west-1', 'first eu-west-1', 'second eu-west-1'])
})

test.each([
  ['Access Denied', /Access is denied\. Allow ListBucket/],
  ['Not authorized to perform kms:GenerateDataKey', /Access is denied: Not authorized to perform kms:GenerateDataKey$/],
])("a denial with the message '%s' keeps the store's reason if it has one", async (message, expected) => {
  const { store } = await setUp(() => ({ status: 403, code: 'AccessDenied', message }))
  await expect(store.put('key', [])).rejects.toThrow(expected)
})

test('a deletion succeeds for a missing object, fails for a missing bucket, and notices versioning', async () => {
  let reply: Reply = { status: 404, code: 'NoSuchKey' }
  const { store } = await setUp(() => reply)
  await store.delete('key')
  expect(store.keepsDeleted).toBe(false)
  reply = { status: 404, code: 'NoSuchBucket' }
  await expect(store.delete('key')).rejects.toThrow('The bucket does not exist')
  reply = { status: 204, headers: { 'x-amz-delete-marker': 'true' } }
  await store.delete('key')
  expect(store.keepsDeleted).toBe(true)
})

/** One of five pages, each with one object. */
function pageFor(url: string, keyOf: (page: number) => string): Reply {
  const page = Number(/continuation-token=(\d+)/.exec(url)?.[1] ?? 0)
  const next = `<IsTruncated>${page < 4}</IsTruncated><NextContinuationToken>${page + 1}</NextContinuationToken>`
  return {
    status: 200,
    body: `<ListBucketResult>${next}<Contents><Key>${keyOf(page)}</Key></Contents></ListBucketResult>`,
  }
}

test("a backup's listing repeats a page that has failed, and not the pages before it", async () => {
  let requestCount = 0
  const { store } = await setUp(({ url }) => {
    if (++requestCount % 3 === 0) return { status: 503, code: 'SlowDown' }
    return pageFor(url!, String)
  }, '[profile shop]\nmax_attempts = 1\n')
  const objects = await retryingStore(store, createRealPlatform().timers).list('')
  expect([objects.map(({ key }) => key).join(''), requestCount]).toEqual(['01234', 7])
})

test.for(['OperationAborted', 'ConditionalRequestConflict'])(
  'a backup repeats a request after 409 %s',
  async (code) => {
    let requestCount = 0
    const { store } = await setUp(({ url }) => (++requestCount === 1 ? { status: 409, code } : pageFor(url!, String)))
    expect(await retryingStore(store, createRealPlatform().timers).list('')).toHaveLength(5)
  },
)

test.for<[string, Reply]>([
  ['no body', { status: 200 }],
  ["a proxy's page", { status: 200, body: '<html><body>Maintenance</body></html>' }],
  [
    'XML that breaks off',
    {
      status: 200,
      body: '<ListBucketResult><IsTruncated>false</IsTruncated><Contents><Key>0</Key></Contents>',
    },
  ],
  ['status 408', { status: 408 }],
])('a listing is repeated after a response with %s', async ([, reply]) => {
  let requestCount = 0
  const { store } = await setUp(({ url }) => ([1, 4].includes(++requestCount) ? reply : pageFor(url!, String)))
  const objects = await retryingStore(store, createRealPlatform().timers).list('')
  expect(objects.map(({ key }) => key).join('')).toBe('01234')
})

test.for([
  [
    'finds the end of a partition whose listing takes 20 s',
    4000,
    { onlyInBucket: [{ partition: 'orders-0', startOffset: 3, endOffset: 8 }], unread: [] },
  ],
  ['says how long it has waited for a page', 11_000, { unread: [expect.stringContaining('within 10 s')] }],
] as const)("a rescue's plan %s", async ([, pageMs, expected]) => {
  const topicPartition = { topicId: 'A'.repeat(22), partition: 0, generation: 0, leaderEpoch: 0, maxTimestamp: 1 }
  let nowMs = 0
  const dueTimes = new Map<() => void, number>()
  const set = (delayMs: number, onDue: () => void) => {
    dueTimes.set(onDue, nowMs + delayMs)
    return { cancel: () => dueTimes.delete(onDue) }
  }
  const { endpoint } = await setUp(({ url }) => {
    nowMs += pageMs
    for (const [onDue, dueMs] of dueTimes) if (dueMs <= nowMs) onDue()
    return pageFor(url!, (page) =>
      sliceKey('tiered/shop', { ...topicPartition, firstOffset: page + 3, endOffset: page + 4 }),
    )
  })
  const values = {
    remoteLogStorageSystemEnable: true,
    remoteLogStorageUrl: 's3://bucket',
    remoteLogStorageEndpoint: endpoint,
  }
  const environment = { config: { logDirs: [], values }, platform: { timers: { set } } }
  const image = {
    clusterId: 'shop',
    topics: { all: () => [{ name: 'orders', topicId: topicPartition.topicId, partitions: [topicPartition] }] },
    configs: { of: () => new Map([['remote.storage.enable', 'true']]) },
  }
  expect(await inspectRecords(environment as never, image as never)).toMatchObject(expected)
})
