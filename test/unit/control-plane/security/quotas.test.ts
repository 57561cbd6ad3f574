import { expect, test } from 'vitest'
import { ClientQuotas, connectionRateOf, MutationQuotas } from '../../../../src/control-plane/security/index.ts'
import { limitOf } from '../../../../src/control-plane/security/quota-limits.ts'
import { SampledRates } from '../../../../src/foundation/base/index.ts'
import { Metrics } from '../../../../src/foundation/telemetry/index.ts'
import { quotaEntry } from '../../../support/security/acls.ts'
import { imageOf } from '../metadata/support.ts'

type Names = Record<string, string | null>
const windows = { count: 11, sizeMs: 1000 }

/** The first entity gets 1,000 bytes a second, the second 2,000, and so on. */
function quotasFor(entities: readonly Names[], kind: 'produce' | 'fetch' = 'produce') {
  const key = kind === 'produce' ? 'producer_byte_rate' : 'consumer_byte_rate'
  const image = imageOf(
    ...entities.map(
      (names, i) =>
        ({ type: 'ClientQuota', entity: quotaEntry(names, {}).entity, key, value: 1000 * (i + 1) }) as const,
    ),
  )
  const quotas = new ClientQuotas(kind, windows, () => new SampledRates(windows, 100), new Metrics())
  return (user = 'u', clientId = 'c') => quotas.of(image, user, clientId)!
}

test('the most specific of the eight entities applies', () => {
  const order: Names[] = [
    { user: 'u', 'client-id': 'c' },
    { user: 'u', 'client-id': null },
    { user: 'u' },
    { user: null, 'client-id': 'c' },
    { user: null, 'client-id': null },
    { user: null },
    { 'client-id': 'c' },
    { 'client-id': null },
  ]
  for (const i of order.keys()) expect(quotasFor(order.slice(i))().burstBytes).toBe(10_000)
  expect(quotasFor(order.slice(0, 4))('v', 'd')).toBeUndefined()
})

test.each<[Names, boolean, boolean]>([
  [{ user: null }, true, false],
  [{ 'client-id': null }, false, true],
  [{ user: null, 'client-id': null }, false, false],
])('under %j, one user shares its usage: %s; one client id: %s', (names, ...expected) => {
  const of = quotasFor([names])
  of().charge(20_000, 0)
  expect([of('u', 'd'), of('v', 'c')].map((quota) => quota.charge(1, 0).throttleMs > 0)).toEqual(expected)
})

test('as in Kafka, a throttle may outlast the windows', () => {
  const quota = quotasFor([{ user: 'u' }])()
  expect([0, 10_000, 40_000].map((nowMs) => quota.charge(20_000, nowMs).throttleMs)).toEqual([10_000, 30_000, 10_000])
})

test.each(['produce', 'fetch'] as const)('a client that pauses as told gets its %s rate', (kind) => {
  const quota = quotasFor([{ user: 'u' }], kind)()
  let bytes = 0
  for (let nowMs = 0; nowMs < 600_000; nowMs++) {
    const { throttleMs, isWithheld } = quota.charge(100, nowMs)
    if (!isWithheld) bytes += 100
    nowMs += throttleMs
  }
  expect(bytes / 600_000).toBeCloseTo(1, 1)
})

test('a batch above the burst is fetched, and paid for afterwards', () => {
  const quota = quotasFor([{ user: 'u' }], 'fetch')()
  expect(quota.charge(50_000, 0)).toEqual({ throttleMs: 40_000, isWithheld: false })
  expect(quota.charge(50_000, 1).isWithheld).toBe(true)
  expect(quota.charge(50_000, 40_000).isWithheld).toBe(false)
})

test("made-up client ids are forgotten, and do not push out a user's usage", () => {
  const of = quotasFor([{ user: 'u' }, { 'client-id': null }])
  of().charge(30_000, 0)
  for (let i = 0; i <= 100; i++) of('v', `id${i}`).charge(30_000, 0)
  expect([of(), of('v', 'id0'), of('v', 'id1')].map((quota) => quota.charge(0, 0).throttleMs)).toEqual([
    20_000, 0, 5000,
  ])
})

const quotaOf = (names: Names, key: string, value: number) =>
  ({ type: 'ClientQuota', entity: quotaEntry(names, {}).entity, key, value }) as const

test('a very long client id does not escape its quota by changing its end', () => {
  const of = quotasFor([{ 'client-id': null }])
  of('u', `${'c'.repeat(300)}1`).charge(20_000, 0)
  expect(of('u', `${'c'.repeat(300)}2`).charge(0, 0).throttleMs).toBe(10_000)
})

test('request_percentage counts 10 ms a second for each percent, and pauses for one window at most', () => {
  const metrics = new Metrics()
  const quotas = new ClientQuotas('request', windows, () => new SampledRates(windows, 100), metrics)
  const quota = quotas.of(imageOf(quotaOf({ user: 'u' }, 'request_percentage', 10)), 'u', 'c')!
  quota.count(1000, 0)
  expect([0, 50, 5000].map((ms) => quota.charge(ms, 0).throttleMs)).toEqual([0, 500, 1000])
  expect(metrics.snapshot()).toEqual({ 'throttle-time-total,type=Request': 1500 })
})

test('controller_mutation_rate allows a burst, and then refuses until the debt is paid', () => {
  const metrics = new Metrics()
  const quotas = new MutationQuotas(windows, metrics)
  const image = imageOf(quotaOf({ user: null }, 'controller_mutation_rate', 10))
  const quota = quotas.of(image, 'u', 'c')!
  expect(quota.throttleMs(0)).toBe(0)
  for (const nowMs of [1000, 1_000_000]) {
    quota.spend(130, nowMs)
    expect(quota.throttleMs(nowMs)).toBe(2000)
    expect([1999, 2000].map((afterMs) => quota.isExceeded(nowMs + afterMs))).toEqual([true, false])
    expect(quotas.of(image, 'other', 'c')!.isExceeded(nowMs)).toBe(false)
  }
  expect(Object.values(metrics.snapshot())).toEqual([4000])
})

test('connection_creation_rate applies to an address in any spelling, and its default to all others', () => {
  const key = 'connection_creation_rate'
  const image = imageOf(quotaOf({ ip: '0:0:0:0:0:0:0:1' }, key, 5), quotaOf({ ip: null }, key, 9))
  expect([connectionRateOf(image, '::1'), connectionRateOf(image, '::2'), connectionRateOf(imageOf(), '::1')]).toEqual([
    5,
    9,
    undefined,
  ])
})

test('controller_mutation_rate remembers the 20,000 clients that spent last, and no more limits are cached', () => {
  const quotas = new MutationQuotas(windows, new Metrics())
  const image = imageOf(quotaOf({ user: 'a', 'client-id': null }, 'controller_mutation_rate', 1))
  const limit = (clientId = '') => limitOf(image, 'mutation', 'a', clientId)
  const cached = limit()
  expect([256, 257].map((length) => 'c'.repeat(length)).map((id) => new Set([id, id].map(limit)).size)).toEqual([1, 2])
  const of = (id: string | number) => quotas.of(image, 'a', `${id}`)!
  for (const id of ['a', 'b', 'a', ...Array(19_999).keys()]) of(id).spend(100, 0)
  expect([of('a').isExceeded(0), of('b').isExceeded(0), limit() === cached]).toEqual([true, false, false])
  expect(quotas.of(imageOf(), 'a', '')).toBeUndefined()
})
