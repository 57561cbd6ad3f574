import { once } from 'node:events'
import { copyFileSync, mkdirSync, renameSync, symlinkSync } from 'node:fs'
import { connect as connectTcp } from 'node:net'
import { join } from 'node:path'
import { Duplex } from 'node:stream'
import { type ConnectionOptions, connect as connectTls } from 'node:tls'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { createRealPlatform, machineFiles, pause, type TlsIdentity } from '../../../../src/foundation/platform/index.ts'
import { apis, ErrorCode, resourceTypes } from '../../../../src/foundation/protocol/index.ts'
import { connect, readPartition } from '../../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../../support/clients/producing.ts'
import { until } from '../../../support/condition.ts'
import { startLoggedBroker } from '../../../support/in-process/logged-broker.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { type Authority, createAuthority, type Issued, tlsOf } from '../../../support/security/certificates.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'
import { testThreadCount } from '../../../support/vitest/test-threads.ts'

const host = '127.0.0.1'

describeWithPeer('openssl', 'a listener with TLS', () => {
  let folder: Awaited<ReturnType<typeof temporaryFolder>>
  let ca: Authority
  let server: Issued
  let app: TlsIdentity
  beforeAll(async () => {
    folder = await temporaryFolder()
    ca = createAuthority(folder.path, 'ca')
    server = ca.issue('server', { purposes: 'serverAuth' })
    app = await tlsOf(ca, 'app')
  })
  afterAll(() => folder[Symbol.asyncDispose]())

  async function start(settings: Record<string, string | number> = {}, storage = 'memory') {
    const stores = { 'ssl.keystore.location': server.keyStoreFile, 'ssl.truststore.location': ca.file }
    const config = { listeners: `SSL://${host}:0`, ...stores, ...settings }
    const logged = await startLoggedBroker({ storage, topics: ['orders'], config })
    onTestFinished(async () => await logged[Symbol.asyncDispose]())
    const port = Number(logged.bootstrapServers.split(':')[1])
    return {
      port,
      stop: () => logged[Symbol.asyncDispose](),
      takeErrors: logged.takeErrors,
      reasons: () => logged.complaints().map(({ fields, message }) => fields.reason ?? message),
      /** Resolves once a request was answered. */
      async open(identity: TlsIdentity | undefined) {
        const client = await connect(logged.bootstrapServers, 30_000, identity && { tls: () => identity })
        onTestFinished(() => client.close())
        await client.request(apis.ApiVersions, 0, {})
        return client
      },
      async handshake(options: ConnectionOptions = {}) {
        const socket = connectTls({ host, port, ...app.context, ...options })
        await once(socket, 'secureConnect')
        const facts = { subject: socket.getPeerX509Certificate()?.subject, cipher: socket.getCipher().standardName }
        await once(socket.resume().end(), 'close')
        return facts
      },
    }
  }

  test('carries large requests of many clients through little request memory', async () => {
    const { open } = await start({ 'socket.request.max.bytes': 1e6, 'queued.max.request.bytes': 1e6 })
    const values = Array.from({ length: 20 }, (_, index) => Buffer.alloc(700_000, `value ${index}`))
    const offsets = await Promise.all(
      values.map(async (value) =>
        produceBatch(await open(app), 'orders', 0, { records: [{ timestamp: Date.now(), key: null, value }] }),
      ),
    )
    const batches = await readPartition(await open(app), 'orders', 0)
    expect(values.every((value, index) => value.equals(batches[offsets[index]!]!.records[0]!.value!))).toBe(true)
  })

  test('logs each kind of misconfigured client once, and port probes never', async () => {
    const { open, reasons, port } = await start({
      'ssl.client.auth': 'required',
      'ssl.principal.mapping.rules': 'RULE:^CN=(app)$/$1/',
    })
    const others = createAuthority(folder.path, 'others')
    const clients = [
      undefined,
      await tlsOf(ca, undefined),
      await tlsOf(ca, others.issue('stranger')),
      await tlsOf(others, undefined),
      await tlsOf(ca, 'unmapped'),
    ]
    await once(connectTcp({ host, port }).resume().end(), 'close')
    for (const identity of [...clients, ...clients]) await expect(open(identity)).rejects.toThrow()
    await open(app)
    // Each data thread keeps its own record of what it has logged.
    expect(testThreadCount === 1 ? reasons() : [...new Set(reasons())]).toEqual([
      'A client speaks plain text on a port that has TLS: set security.protocol=SSL',
      'The client sent no certificate, but ssl.client.auth=required',
      "The client's certificate, CN=stranger, is not accepted: it was not issued by a CA in the trust store",
      expect.stringContaining("may not trust this node's certificate"),
      expect.stringMatching(/^No rule of ssl.principal.mapping.rules matches .*CN=unmapped/),
    ])
  })

  test.each([
    ['leaves', Buffer.alloc(0), 'The client left before this node responded'],
    ['keeps sending', Buffer.alloc(300_000), 'bytes before the ServerHello'],
  ])('closes a client that %s while its handshake waits', async (_, more, reason) => {
    const [waiting, closed] = [Promise.withResolvers<() => void>(), Promise.withResolvers<Error | undefined>()]
    const listener = await createRealPlatform().network.listen({ host, port: 0, tls: () => app }, (socket) =>
      socket.start({ onClientHello: waiting.resolve, onData: () => undefined, onClose: closed.resolve }),
    )
    onTestFinished(() => listener.close())
    const tcp = connectTcp({ host, port: listener.port })
      .on('error', () => undefined)
      .resume()
    const client = connectTls({ socket: new Duplex({ read: () => undefined, write: (hello) => tcp.write(hello) }) })
    onTestFinished(() => void client.destroy())
    const respond = await waiting.promise
    if (more.length === 0) tcp.end()
    else tcp.write(more)
    expect((await closed.promise)?.message).toContain(reason)
    respond()
    expect(tcp.bytesRead).toBe(0)
  })

  test('offers only the listed cipher suites', async () => {
    const cipher = 'TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256'
    const { handshake } = await start({ 'ssl.cipher.suites': cipher })
    expect(await handshake()).toMatchObject({ cipher })
    await expect(handshake({ minVersion: 'TLSv1.3' })).rejects.toThrow('protocol version')
    await expect(handshake({ ciphers: 'ECDHE-ECDSA-AES128-GCM-SHA256' })).rejects.toThrow('handshake failure')
  })

  test('follows a Kubernetes secret, whose link is swapped', async () => {
    const at = (name: string) => join(folder.path, name)
    const publish = (name: string) => {
      mkdirSync(at(name))
      copyFileSync(ca.issue(name).keyStoreFile, at(`${name}/tls.pem`))
      symlinkSync(name, at('..data_tmp'))
      renameSync(at('..data_tmp'), at('..data'))
    }
    publish('old')
    symlinkSync('..data/tls.pem', at('tls.pem'))
    const { handshake, reasons } = await start({ 'ssl.keystore.location': at('tls.pem') })
    expect(await handshake()).toMatchObject({ subject: 'CN=old' })
    publish('new')
    await expect.poll(() => handshake(), { timeout: 30_000, interval: 200 }).toMatchObject({ subject: 'CN=new' })
    expect(reasons()).toEqual([])
  })

  test('serves no client after a restart before its dynamic trust store is loaded', async () => {
    const restart = () => start({ 'ssl.client.auth': 'required' }, join(folder.path, 'data'))
    const next = createAuthority(folder.path, 'next')
    const before = await restart()
    const configs = [{ name: 'listener.name.ssl.ssl.truststore.location', value: next.file, configOperation: 0 }]
    const resources = [{ resourceType: resourceTypes.broker, resourceName: '1', configs }]
    await (await before.open(app)).request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
    await expect(before.open(app)).rejects.toThrow()
    await before.stop()

    const readFile = machineFiles.readFile.bind(machineFiles)
    const slowVolume = vi.spyOn(machineFiles, 'readFile').mockImplementation(async (path, maxBytes) => {
      if (path === next.file) await pause(createRealPlatform().timers, 500)
      return await readFile(path, maxBytes)
    })
    onTestFinished(() => slowVolume.mockRestore())
    const after = await restart()
    await expect(after.open(app).then(() => 'served')).rejects.toThrow()
    await after.open(await tlsOf(ca, next.issue('successor')))
  })

  test.for(['truststore', 'keystore'] as const)(
    'trusts no replaced CA after a restart without its dynamic %s',
    async (lost) => {
      const restart = () => start({ 'ssl.client.auth': 'required' }, join(folder.path, `without-${lost}`))
      const next = createAuthority(folder.path, `next-${lost}`)
      const successor = await tlsOf(ca, next.issue(`successor-${lost}`))
      const paths = { truststore: next.file, keystore: `${server.keyStoreFile}.${lost}` }
      copyFileSync(server.keyStoreFile, paths.keystore)
      const configs = Object.entries(paths).map(([store, value]) => ({
        name: `listener.name.ssl.ssl.${store}.location`,
        value,
        configOperation: 0,
      }))
      const resources = [{ resourceType: resourceTypes.broker, resourceName: '1', configs }]
      const before = await restart()
      await (await before.open(app)).request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
      await before.stop()
      renameSync(paths[lost], `${paths[lost]}.away`)

      const after = await restart()
      const serves = (identity: TlsIdentity) =>
        after.open(identity).then(
          () => true,
          () => false,
        )
      expect([await serves(app), await serves(successor)]).toEqual([false, lost === 'keystore'])
      expect(after.reasons().join()).toContain(paths[lost])
      expect(after.takeErrors()).toHaveLength(lost === 'truststore' ? 1 : 0)
      renameSync(`${paths[lost]}.away`, paths[lost])
      await until(() => serves(successor), 'the listener has loaded the file')
      expect(await serves(app)).toBe(false)
    },
  )

  test('changes and reloads its key store by IncrementalAlterConfigs, after checking it', async () => {
    const { open, handshake, reasons } = await start()
    const client = await open(app)
    const key = 'listener.name.ssl.ssl.keystore.location'
    const alter = async (value: string | null, name = key, resourceName = '1') => {
      const configs = [{ name, value, configOperation: value === null ? 1 : 0 }]
      const resources = [{ resourceType: resourceTypes.broker, resourceName, configs }]
      const [answer] = (await client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false }))
        .responses
      return answer?.errorCode === ErrorCode.NONE ? (await handshake()).subject : answer?.errorMessage
    }
    const path = ca.issue('moved').keyStoreFile
    expect(await alter(path)).toBe('CN=moved')
    copyFileSync(ca.issue('renewed').keyStoreFile, path)
    expect(await alter(path)).toBe('CN=renewed')
    expect(await alter(ca.file)).toContain('there is no private key')
    expect(await alter(path, key, '')).toContain('set it for each broker')
    expect(await alter(path, 'listener.name.other.ssl.keystore.location')).toContain('no listener OTHER with TLS')
    expect(await alter(null)).toBe('CN=server')
    expect(reasons()).toEqual([])
  })
})
