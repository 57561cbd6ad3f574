import { expect, test } from 'vitest'
import { securityOf } from '../../../../src/client/engine/connect-options.ts'
import { checkOptions, checkStopTimeout } from '../../../../src/client/queue/options.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'

const valid = { bootstrapServers: 'localhost:9092', topic: 'jobs', group: 'workers' }
const check = (changes: object) => () => checkOptions({ ...valid, ...changes }, () => undefined)

test.each([
  [{ bootstrapServers: undefined }, 'bootstrapServers must be host:port of one or more brokers'],
  [{ bootstrapServers: [] }, 'bootstrapServers must be'],
  [{ bootstrapServers: 'kafka://a:1' }, "got 'kafka://a:1'"],
  [{ topic: [] }, 'topic must be a topic name, or a list of them, got []'],
  [{ topic: /jobs/ }, 'topic must be a topic name'],
  [{ topic: 'my jobs' }, 'topic: Topic name "my jobs" has characters other than'],
  [{ group: ' ' }, 'group must be the id of a share group'],
  [{ concurrency: 0 }, 'concurrency must be a whole number between 1 and 100000, got 0'],
  [{ concurrency: '4' }, "got '4'"],
  [{ from: 'beginning' }, "from must be 'earliest' or 'latest', got 'beginning'"],
  [{ timeoutMs: -1 }, 'timeoutMs must be'],
  [{ onError: true }, 'onError must be a function'],
  [{ backoff: 1000 }, 'backoff must be false, or an object with initialMs and maxMs, got 1000'],
  [{ backoff: { delay: 1 } }, 'delay is not an option of backoff: expected initialMs, maxMs'],
  [{ backoff: { initialMs: 500, maxMs: 100 } }, 'backoff.maxMs must be a whole number between 500 and'],
  [{ jobTimeoutMs: 0 }, 'jobTimeoutMs must be'],
  [{ rate: 0 }, 'rate must be jobs per second, above 0, got 0'],
  [{ deadLetters: 'dlq.jobs' }, 'deadLetters must be true or false'],
  [{ groupId: 'a' }, 'groupId is not an option of work: did you mean group?'],
  [{ ssl: true }, 'did you mean tls?'],
  [{ tls: { ca: 'ca.pem' } }, 'tls.ca must be PEM text: pass the content of the file, not its path'],
  [{ tls: { cert: '-----BEGIN' } }, 'tls.cert and tls.key must be set together'],
  [{ tls: { rejectUnauthorized: false } }, 'rejectUnauthorized is not an option of tls: expected ca, cert'],
  [{ sasl: { mechanism: 'plain' } }, 'sasl.mechanism must be one of PLAIN, SCRAM-SHA-256'],
  [{ sasl: { mechanism: 'PLAIN', username: 'a' } }, 'sasl.password must be a string that is not empty'],
  [{ sasl: { mechanism: 'OAUTHBEARER', token: 'abc' } }, 'sasl.token must be a function'],
])('work() refuses %j', (changes, message) => {
  expect(check(changes)).toThrow(message)
})

test('work() names all problems at once, and no secret', () => {
  const run = check({ group: '', sasl: 'user:secret', tls: { key: 'secret', cert: 'secret' } })
  expect(run).toThrow(/^4 options cannot be used:/)
  expect(run).not.toThrow(/secret/)
})

test('work() refuses missing arguments', () => {
  expect(() => checkOptions(undefined as never, undefined)).toThrow('work: expected an object')
  expect(() => checkOptions(valid, undefined)).toThrow('The handler must be a function')
})

test('work() accepts lists and undefined options', () => {
  expect(check({ bootstrapServers: ['a:1', '[::1]:2'], topic: ['a', 'b'], tls: undefined })).not.toThrow()
})

test('a damaged certificate is reported under the name of its option', async () => {
  const tls = { ca: '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----' }
  const reading = securityOf({ ...valid, tls }, createRealPlatform())
  await expect(reading).rejects.toMatchObject({ code: 'CONFIG_INVALID', message: expect.stringMatching(/^tls\.ca: /) })
})

test('stop() takes 0 and Infinity as its timeout, and no text', () => {
  checkStopTimeout(0)
  checkStopTimeout(Number.POSITIVE_INFINITY)
  expect(() => checkStopTimeout('5s')).toThrow("got '5s'")
})

test('a token function that hangs fails the login after timeoutMs', async () => {
  const sasl = { mechanism: 'OAUTHBEARER', token: () => new Promise<string>(() => undefined) } as const
  const { login } = await securityOf({ ...valid, sasl, timeoutMs: 1 }, createRealPlatform())
  await expect((login as typeof sasl).token()).rejects.toThrow('sasl.token has not returned within 1 ms')
})
