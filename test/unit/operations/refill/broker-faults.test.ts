import { describe, expect, test } from 'vitest'
import { RequestRefusedError } from '../../../../src/client/engine/index.ts'
import { NetworkError } from '../../../../src/foundation/platform/index.ts'
import { ErrorCode, ownApis } from '../../../../src/foundation/protocol/index.ts'
import { logsAtBrokers } from '../../../../src/operations/refill/found-logs.ts'
import { SkipNotes } from '../../../../src/operations/refill/skip-notes.ts'

describe('a search for set-aside logs', () => {
  /** The cluster has one broker. */
  function searchAt(broker: () => Promise<object>) {
    const registry = { serves: () => true, call: async () => ({ errorCode: 0, brokers: [{ brokerId: 1 }] }) }
    const cluster = {
      any: async () => registry,
      refresh: async () => ({ brokers: [] }),
      retrying: (attempt: () => unknown) => attempt(),
      addresses: new Map([[1, {}]]),
      broker,
    }
    return logsAtBrokers(cluster as never)
  }
  const describing = (strayLogCount: number) => async () => ({ errorCode: 0, results: [{ strayLogCount }] })

  test('names a broker that cannot list them, and does not ask it', async () => {
    expect(await searchAt(async () => ({ call: describing(-1) }))).toMatchObject({
      seesAll: false,
      unseen: [expect.stringContaining('Broker 1 cannot list')],
    })
  })

  test('names a broker that does not respond', async () => {
    expect(
      await searchAt(() => Promise.reject(new NetworkError('connect', 'localhost', 1, 'ECONNREFUSED'))),
    ).toMatchObject({
      seesAll: false,
      unseen: [expect.stringContaining('Broker 1 did not respond')],
    })
  })

  test("finds logs that pass on the broker's disk error, as one that a retry does not mend", async () => {
    const listing = { errorCode: 0, offlineDirectories: [], logs: [{ path: '/data/orders-0' }] }
    const failure = { errorCode: ErrorCode.KAFKA_STORAGE_ERROR, errorMessage: 'EIO' }
    const callVersion = async (api: unknown) => (api === ownApis.ListStrayLogs ? listing : failure)
    const { logs } = await searchAt(async () => ({ call: describing(1), callVersion }))
    await expect(logs[0]!.discard!()).rejects.toMatchObject({ code: 'MIRROR_FAILED', message: 'Broker 1: EIO' })
  })
})

test('a refill goes on without its note of a skip only if the cluster refuses the setting for good', async () => {
  const addFailing = (error: Error) => {
    const fail = () => {
      throw error
    }
    const target = new Proxy({}, { get: () => fail })
    const notes = new SkipNotes(target as never, [{ name: 'orders', own: new Map() } as never], new Map())
    return notes.add({ topic: 'orders', partition: 0 }, 5)
  }
  await expect(addFailing(new RequestRefusedError('Settings', ErrorCode.INVALID_CONFIG))).resolves.toBeUndefined()
  for (const error of [new RequestRefusedError('Settings', ErrorCode.REQUEST_TIMED_OUT), new TypeError('a bug')])
    await expect(addFailing(error)).rejects.toBe(error)
})
