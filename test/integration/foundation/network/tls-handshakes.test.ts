import { once } from 'node:events'
import { connect } from 'node:net'
import { connect as connectTls } from 'node:tls'
import { expect, onTestFinished, test } from 'vitest'
import { KafkaServer } from '../../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { Metrics, silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { until } from '../../../support/condition.ts'
import { ManualTime } from '../../../support/fakes/manual-time.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { createAuthority, tlsOf } from '../../../support/security/certificates.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

describeWithPeer('openssl', 'unfinished TLS handshakes', () => {
  test('count against the connection limit, reach no handler, and time out', async () => {
    await using folder = await temporaryFolder()
    const identity = await tlsOf(createAuthority(folder.path, 'ca'), 'node')
    const time = new ManualTime()
    const opened: unknown[] = []
    const server = new KafkaServer({
      platform: { network: createRealPlatform().network, clock: time, timers: time },
      handler: {
        open({ peerCertificate }) {
          opened.push(peerCertificate?.subject)
          return { handle: () => 'none' }
        },
        mayOverlap: () => false,
        isBrief: () => true,
        isChange: () => false,
      },
      log: silentLogger,
      metrics: new Metrics(),
      maxRequestBytes: 1000,
      maxQueuedBytes: 100_000,
      maxIdleMs: -1,
      connectionLimits: { max: 3, maxPerAddress: 3, overrides: new Map() },
    })
    const address = await server.listen({ name: 'SSL', host: '127.0.0.1', port: 0, tls: () => identity })
    onTestFinished(() => server.close(0))
    const secure = () => once(connectTls({ ...address, ...identity.context }).resume(), 'secureConnect')
    for (const sent of ['', '1603010200'])
      connect(address)
        .on('error', () => {})
        .resume()
        .write(sent, 'hex')
    await secure()
    await until(() => server.statistics.connections === 3 && opened.length > 0, 'all are accepted')
    await expect(secure()).rejects.toThrow()
    expect(opened).toEqual(['CN=node'])

    time.advance(10_000)
    await until(() => server.statistics.connections === 1, 'only the finished one is left')
    await secure()
    await until(() => opened.length === 2, 'a new one is served')
  })
})
