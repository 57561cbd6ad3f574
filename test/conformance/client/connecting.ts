import { expect, test } from 'vitest'
import { setPassword } from '../../../src/client/engine/index.ts'
import { until } from '../../support/condition.ts'
import { loginLifetimeMs, type Stage } from './stage.ts'

export function connectingCases(stage: Stage): void {
  test.each(['SCRAM-SHA-256', 'SCRAM-SHA-512'] as const)('logs in with %s', async (mechanism) => {
    using cluster = await stage.cluster()
    await setPassword(cluster, { name: 'anna', mechanism, password: 'pässword', iterations: 4096 })
    const sasl = { mechanism, username: 'anna', password: 'pässword' }
    await until(() => stage.admits({ sasl }), 'the broker knows the user')
    await using kafka = await stage.connect({ sasl })
    expect(await kafka.send(await stage.topic(), { value: 1 })).toEqual({ partition: 0, offset: 0 })
  })

  test('renews its login with a new token while sends are in flight', async () => {
    const [topic, issuer] = [await stage.topic(), await stage.issuer]
    let tokenCount = 0
    const token = () => issuer.token({ jti: `${tokenCount++}` })
    await using kafka = await stage.connect({ sasl: { mechanism: 'OAUTHBEARER', token } })
    await kafka.send(topic, { value: 0 })
    const [firstCount, startMs] = [tokenCount, performance.now()]
    let next = 1
    const keepSending = async () => {
      while (performance.now() - startMs < loginLifetimeMs * 1.1) await kafka.send(topic, { value: next++ })
      await kafka.send(topic, { value: next++ })
    }
    await Promise.all([keepSending(), keepSending(), keepSending()])
    expect(tokenCount).toBeGreaterThan(firstCount)
    expect(await stage.values(topic)).toEqual(Array.from({ length: next }, (_, index) => index))
  })

  test.each([
    ['a wrong password', { sasl: { mechanism: 'PLAIN', username: 'app', password: 'wrong' } }, 'Check the option sasl'],
    ['no login', { sasl: undefined }, 'Check the option sasl'],
    ['no TLS', { tls: false }, 'Check the option tls'],
    ['an unknown authority', { tls: true }, "ca must hold the broker's authority"],
  ] as const)('names the option to mend after %s', async (_, options, advice) => {
    await expect(stage.connect(options)).rejects.toMatchObject({
      name: 'ClientError',
      code: 'SECURITY_FAILED',
      message: expect.stringContaining(advice),
    })
  })

  test('createTopic tells whether the topic is new, and reports a bad setting', async () => {
    await using kafka = await stage.connect()
    expect(await kafka.createTopic('made', { partitions: 3, config: { 'retention.ms': 1000_000 } })).toBe(true)
    expect(await kafka.createTopic('made')).toBe(false)
    expect(await kafka.send('made', { value: 1, partition: 2 })).toEqual({ partition: 2, offset: 0 })
    const creating = kafka.createTopic('bad', { config: { 'no.such.key': 1 } })
    await expect(creating).rejects.toMatchObject({ code: 'INVALID_CONFIG' })
  })

  test('close waits for the sends that were not awaited, and refuses later ones', async () => {
    const topic = await stage.topic()
    const kafka = await stage.connect()
    const sending = Promise.all([1, 2, 3].map((value) => kafka.send(topic, { value })))
    await kafka.close()
    expect(await stage.values(topic)).toEqual([1, 2, 3])
    expect(await sending).toHaveLength(3)
    await expect(kafka.send(topic, { value: 4 })).rejects.toMatchObject({ code: 'CLIENT_CLOSED', mayBeStored: false })
    await expect(kafka.transaction(() => undefined)).rejects.toMatchObject({ code: 'CLIENT_CLOSED' })
  })

  test('the signal rejects pending sends with its reason as the cause', async () => {
    const controller = new AbortController()
    await using kafka = await stage.connect({ signal: controller.signal })
    const sending = kafka.send(await stage.topic(), { value: 1 })
    controller.abort('shutdown')
    await expect(sending).rejects.toMatchObject({ code: 'CLIENT_CLOSED', mayBeStored: false, cause: 'shutdown' })
  })
}
