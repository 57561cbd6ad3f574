import type { IncomingHttpHeaders } from 'node:http'
import { expect, test, vi } from 'vitest'
import { silentLogger } from '../../../src/foundation/telemetry/index.ts'
import { Guard, type GuardOptions } from '../../../src/http/guard.ts'

function guardOf(options: Partial<GuardOptions> = {}): Guard {
  return new Guard({
    mode: 'auto',
    password: undefined,
    secret: undefined,
    host: 'localhost',
    boundAddress: '127.0.0.1',
    restrictsClients: () => false,
    sessions: { has: () => false },
    clock: { monotonic: () => 0 },
    logger: silentLogger,
    ...options,
  })
}

/** The status for the console and for the metrics. */
function statuses(guard: Guard, headers: IncomingHttpHeaders = {}, address = 'one'): number[] {
  const visitor = { headers: { host: 'localhost:1', ...headers }, address, knowsSecret: false }
  return (['console', 'metrics'] as const).map((area) => guard.refusal(area, visitor)?.status ?? 200)
}

const exposed = { host: '::', boundAddress: '::' }
const consoleOff = 'metrics have no password, and the console is off'

test.each<[string, Partial<GuardOptions>, number[], string?]>([
  ['loopback', {}, [200, 200]],
  ['turned off', { mode: 'off' }, [403, 200]],
  ['every address', exposed, [403, 200], consoleOff],
  [
    'every address, opened to all',
    { ...exposed, mode: 'read-only' },
    [200, 200],
    'console and metrics have no password',
  ],
  ['every address with a password', { ...exposed, password: 'p' }, [401, 401]],
  ['a secured node', { restrictsClients: () => true, mode: 'read-write' }, [403, 200], consoleOff],
  ['a secret address', { secret: 's' }, [403, 403]],
])('an anonymous visitor: %s', (_name, options, expected, warning) => {
  const warn = vi.fn()
  const guard = guardOf({ ...options, logger: { ...silentLogger, warn } })
  guard.logExposure()
  expect(statuses(guard)).toEqual(expected)
  expect(warn.mock.lastCall?.[1]).toBe(warning)
})

test.each<[IncomingHttpHeaders, number]>([
  [{ host: '[::1]:1' }, 200],
  [{ host: 'localhost.example:1' }, 403],
  [{ host: '' }, 403],
  [{ origin: 'http://localhost:1' }, 200],
  [{ origin: 'http://localhost:2' }, 403],
  [{ origin: 'null' }, 403],
  [{ 'sec-fetch-site': 'same-site', 'sec-fetch-dest': 'script' }, 403],
  [{ 'sec-fetch-site': 'cross-site', 'sec-fetch-dest': 'document' }, 200],
])('headers %j get %i', (headers, status) => {
  expect(statuses(guardOf(), headers)).toEqual([status, status])
})

test('only the metrics of an exposed node are served under any name', () => {
  expect(statuses(guardOf({ ...exposed, mode: 'read-write' }), { host: 'node.example' })).toEqual([403, 200])
})

test('an address that keeps guessing has to wait', () => {
  let nowMs = 0
  const guard = guardOf({ password: 'right', clock: { monotonic: () => nowMs } })
  const right = { authorization: 'Bearer right' }
  for (let i = 0; i < 10; i++) expect(statuses(guard, { authorization: 'Bearer wrong' })).toEqual([401, 401])
  expect(statuses(guard, right)).toEqual([429, 429])
  expect(statuses(guard, right, 'other')).toEqual([200, 200])
  nowMs = 10_000
  expect(statuses(guard, right)).toEqual([200, 200])
})

test('guesses on the sign-in page and in headers share one limit, which spares a session', () => {
  const guard = guardOf({
    password: 'right',
    metricsPassword: 'metrics',
    sessions: { has: ({ cookie }) => cookie === 'valid' },
  })
  expect(guard.signInRefusal('right', 'one')).toBeUndefined()
  for (let i = 0; i < 18; i++) expect(guard.signInRefusal('metrics', 'one')?.status).toBe(403)
  expect(statuses(guard, { authorization: 'Bearer wrong' })).toEqual([401, 401])
  expect(guard.signInRefusal('right', 'one')?.status).toBe(429)
  expect(statuses(guard, { cookie: 'valid' })).toEqual([200, 429])
  expect(statuses(guard, { cookie: 'valid', origin: 'http://localhost:2' })).toEqual([403, 403])
})

test('a Basic login opens the console to a script, but not to a page, whose browser would keep it', () => {
  const guard = guardOf({ password: 'right' })
  const [authorization, origin] = [`Basic ${btoa('me:right')}`, 'http://localhost:1']
  expect(statuses(guard, { authorization })).toEqual([200, 200])
  expect(statuses(guard, { authorization, origin })).toEqual([401, 200])
  expect(statuses(guard, { authorization: 'Bearer right', origin })).toEqual([200, 200])
  expect(
    guard.refusal('console', { headers: { host: 'localhost:1', origin }, address: '', knowsSecret: false })?.headers,
  ).toBeUndefined()
})

test("behind a proxy that replaces Host, only the page's files are served, and a refusal names both headers", () => {
  const visitor = { headers: { host: '127.0.0.1:1', origin: 'http://kafka.test' }, address: '', knowsSecret: false }
  for (const guard of [guardOf(), guardOf({ password: 'right', sessions: { has: () => true } })]) {
    expect(guard.refusal('files', visitor)).toBeUndefined()
    for (const area of ['entrance', 'console', 'metrics'] as const) {
      expect(guard.refusal(area, visitor)?.body).toContain('Host is 127.0.0.1:1, but Origin is http://kafka.test')
    }
  }
})
