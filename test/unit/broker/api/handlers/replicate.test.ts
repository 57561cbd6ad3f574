import { expect, test } from 'vitest'
import type { DataContext } from '../../../../../src/broker/api/api.ts'
import { replicate } from '../../../../../src/broker/api/handlers/replicate.ts'
import { ErrorCode, requestChecksum } from '../../../../../src/foundation/protocol/index.ts'

/** Sends one request, and lets `meanwhile` change the follower's rights while the request waits for `chunks`. */
async function push(chunks: Buffer[], meanwhile: (rights: { mayReplicate: boolean; leftMs: number }) => void) {
  const rights = { mayReplicate: true, leftMs: 1000 }
  let isClosed = false
  const stream = {
    async request() {
      meanwhile(rights)
      return { partitions: [{ id: 1, offset: 0, highWatermark: 0, logStartOffset: 0, chunks }], release() {} }
    },
    close() {
      isClosed = true
    },
  }
  const context = {
    permissions: {},
    session: { loginLeftMs: () => rights.leftMs },
    connection: { signal: new AbortController().signal, lendResponseBytes: () => ({ bytes: 1, giveBack() {} }) },
    services: {
      config: { values: { replicaPushWindow: 4, fetchMaxBytes: 1000 } },
      platform: { clock: { monotonic: () => 0 } },
      coordination: {},
      replicas: { openPush: () => stream },
      authorizer: { permissionsOf: () => ({ has: () => rights.mayReplicate }) },
    },
  } as unknown as DataContext
  const fields = { thread: 0, threadCount: 1, maxBytes: 1000, ended: [], subscriptions: [], progress: [] }
  const request = { ...fields, checksum: requestChecksum(fields as never) }
  const { body } = (await replicate.handle(request, context as never)) as {
    body: { errorCode: number; partitions: [] }
  }
  return [body.errorCode, body.partitions.length, isClosed]
}

test('a waiting Replicate hands out no records after the permission or the login has ended', async () => {
  const records = [Buffer.alloc(100)]
  const revoke = (rights: object) => Object.assign(rights, { mayReplicate: false })
  const expire = (rights: object) => Object.assign(rights, { leftMs: 0 })
  expect(await push(records, () => undefined)).toEqual([ErrorCode.NONE, 1, false])
  expect(await push(records, revoke)).toEqual([ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 0, true])
  expect(await push(records, expire)).toEqual([ErrorCode.SASL_AUTHENTICATION_FAILED, 0, true])
  expect(await push([], expire)).toEqual([ErrorCode.NONE, 1, false])
})
