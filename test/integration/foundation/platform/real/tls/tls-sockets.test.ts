import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { connect as connectTcp } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { connect as connectTls, type TLSSocket } from 'node:tls'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { createRealPlatform, type Socket, type TlsIdentity } from '../../../../../../src/foundation/platform/index.ts'
import { verificationFailure } from '../../../../../../src/foundation/platform/real/tls/tls-internals.ts'
import { describeWithPeer } from '../../../../../support/processes/peers.ts'
import { createAuthority, tlsOf } from '../../../../../support/security/certificates.ts'

const { network, random } = createRealPlatform()
const host = '127.0.0.1'

async function startEcho(tls: () => TlsIdentity) {
  const accepted: Socket[] = []
  const closed = Promise.withResolvers<Error | undefined>()
  const listener = await network.listen({ host, port: 0, tls }, (socket) => {
    socket.start({
      onSecure: () => accepted.push(socket),
      onData: (chunk) => socket.write([Buffer.from(chunk)]),
      onClose: closed.resolve,
    })
  })
  onTestFinished(() => {
    for (const socket of accepted) socket.destroy()
    return listener.close()
  })
  const connect = (identity?: TlsIdentity) =>
    network.connect({ host, port: listener.port, timeoutMs: 30_000, ...(identity && { tls: identity }) })
  return { accepted, listener, connect, closed: closed.promise }
}

/** True if the bytes come back before the connection closes. */
function echoes(socket: Socket, bytes: Buffer = Buffer.from('a greeting for the server')): Promise<boolean> {
  let received = Buffer.alloc(0)
  return new Promise((resolve) => {
    socket.start({
      onData: (chunk) => {
        received = Buffer.concat([received, chunk])
        if (received.length >= bytes.length) socket.end()
      },
      onClose: () => resolve(received.equals(bytes)),
    })
    socket.write([bytes])
  })
}

describeWithPeer('openssl', 'sockets with TLS', () => {
  let folder: string
  let of: Record<'server' | 'client' | 'stranger' | 'nameless' | 'misnamed', TlsIdentity>

  beforeAll(async () => {
    folder = mkdtempSync(join(tmpdir(), 'rookery-tls-'))
    const authority = createAuthority(folder, 'ours')
    of = {
      server: await tlsOf(authority, 'server'),
      client: await tlsOf(authority, 'client'),
      stranger: await tlsOf(authority, createAuthority(folder, 'theirs').issue('stranger')),
      nameless: await tlsOf(authority, undefined),
      misnamed: await tlsOf(authority, authority.issue('misnamed', { names: 'IP:127.0.0.2' })),
    }
  })
  afterAll(() => rmSync(folder, { recursive: true }))

  test('carry data, and both ends know the certificate of the other', async () => {
    const { connect, accepted } = await startEcho(() => of.server)
    const socket = await connect(of.client)
    expect(await echoes(socket, Buffer.alloc(500_000, random.bytes(999)))).toBe(true)
    expect(socket.peerCertificate?.subject).toContain('CN=server')
    expect(accepted[0]?.peerCertificate?.subject).toContain('CN=client')
  })

  test.each([
    ['required', 'nameless', false],
    ['required', 'stranger', false],
    ['requested', 'nameless', true],
    ['requested', 'stranger', false],
    ['none', 'stranger', true],
  ] as const)('with client certificates %s, a %s client is accepted: %s', async (clientAuth, name, isAccepted) => {
    const { connect, accepted } = await startEcho(() => ({ ...of.server, clientAuth }))
    expect(await connect(of[name]).then(echoes, () => false)).toBe(isAccepted)
    expect(accepted.map(({ peerCertificate }) => peerCertificate)).toEqual(isAccepted ? [undefined] : [])
  })

  test('a new identity applies from the next connection on, and the client checks it', async () => {
    let identity = of.server
    const { connect } = await startEcho(() => identity)
    const early = await connect(of.client)
    identity = of.stranger
    await expect(connect(of.client)).rejects.toMatchObject({ systemCode: 'UNABLE_TO_GET_ISSUER_CERT_LOCALLY' })
    identity = of.misnamed
    await expect(connect(of.client)).rejects.toMatchObject({ systemCode: 'ERR_TLS_CERT_ALTNAME_INVALID' })
    expect(await echoes(await connect({ ...of.client, checksHostNames: false }))).toBe(true)
    expect(await echoes(early)).toBe(true)
  })

  async function startPair() {
    const accepted = Promise.withResolvers<Socket>()
    const listener = await network.listen({ host, port: 0, tls: () => of.server }, (socket) => {
      socket.start({ onSecure: () => accepted.resolve(socket), onData() {}, onClose() {} })
    })
    const reader = await network.connect({ host, port: listener.port, timeoutMs: 30_000, tls: of.client })
    await listener.close()
    onTestFinished(() => reader.destroy())
    return { reader, writer: await accepted.promise }
  }

  test.each([true, false])('discard() resets the connection (TLS: %s)', async (isSecure) => {
    const [received, closed, closedHere] = [
      Promise.withResolvers<unknown>(),
      Promise.withResolvers<unknown>(),
      Promise.withResolvers<unknown>(),
    ]
    const listener = await network.listen({ host, port: 0, ...(isSecure && { tls: () => of.server }) }, (socket) => {
      socket.start({ onData: () => socket.write([Buffer.from('pong')]), onClose: closed.resolve })
    })
    onTestFinished(() => listener.close())
    const tls = isSecure && { tls: of.client }
    const client = await network.connect({ host, port: listener.port, timeoutMs: 30_000, ...tls })
    client.start({ onData: received.resolve, onClose: closedHere.resolve })
    client.write([Buffer.from('ping')])
    await received.promise
    client.discard!()
    expect(await closed.promise).toMatchObject({ systemCode: 'ECONNRESET' })
    expect(await closedHere.promise).toBeUndefined()
  })

  test('reads obey their size limit and every pause, and lose nothing at the end of the stream', async () => {
    const { reader, writer } = await startPair()
    const bytes = random.bytes(60_000)
    writer.write([bytes, Buffer.alloc(0), bytes, bytes])
    writer.end()
    const reads: { chunk: Buffer; isPaused: boolean }[] = []
    let isPaused = false
    const onData = (chunk: Buffer) => {
      reads.push({ chunk: Buffer.from(chunk), isPaused })
      isPaused = true
      reader.pause()
      setImmediate(() => {
        isPaused = false
        reader.resume()
      })
    }
    expect(await new Promise((onClose) => reader.start({ onData, nextReadBytes: () => 1000, onClose }))).toBeUndefined()
    expect(Buffer.concat(reads.map(({ chunk }) => chunk)).equals(Buffer.concat([bytes, bytes, bytes]))).toBe(true)
    expect(reads.slice(1).filter((read) => read.isPaused || read.chunk.length > 1000)).toEqual([])
  })

  test.each([true, false])('reads share one buffer if Node has the internals for it: %s', async (hasInternals) => {
    if (!hasInternals) {
      const symbolsOf = Object.getOwnPropertySymbols
      const spy = vi.spyOn(Object, 'getOwnPropertySymbols')
      spy.mockImplementation((owner) => symbolsOf(owner).filter(({ description }) => description !== 'kBufferCb'))
      onTestFinished(() => spy.mockRestore())
    }
    const { reader, writer } = await startPair()
    const bytes = random.bytes(60_000)
    const copies: Buffer[] = []
    const views: Buffer[] = []
    const onData = (chunk: Buffer) => {
      copies.push(Buffer.from(chunk))
      views.push(chunk)
    }
    writer.write([bytes])
    writer.end()
    await new Promise((onClose) => reader.start({ onData, onClose }))
    expect(Buffer.concat(copies).equals(bytes)).toBe(true)
    expect(Buffer.concat(views).equals(bytes)).toBe(!hasInternals)
  })

  test('a certificate is not trusted if Node gives no verdict', () => {
    for (const _handle of [null, {}, { verifyError() {} }]) {
      expect(verificationFailure({ _handle, authorized: false } as unknown as TLSSocket)).toContain('does not say')
    }
  })

  test('a damaged record closes the connection', async () => {
    const { listener, closed } = await startEcho(() => of.server)
    const tcp = connectTcp(listener.port, host)
    const client = connectTls({ socket: tcp, host, ...of.client.context }).on('error', () => {})
    client.write('hello')
    await once(client, 'data')
    tcp.write(`1703030020${'00'.repeat(32)}`, 'hex')
    expect(await closed).toMatchObject({ systemCode: expect.stringContaining('BAD_RECORD_MAC') })
  })

  test.each([
    ['Kafka', '\0\0\0\x0a\0\x12\0\0\0\0\0\x01\0\0'],
    ['HTTP', 'GET / HTTP/1.1\r\n\r\n'],
  ])('%s in plain text is answered with an alert', async (_protocol, request) => {
    const { listener, closed } = await startEcho(() => of.server)
    const tcp = connectTcp(listener.port, host)
    tcp.write(request)
    expect(Buffer.concat(await tcp.toArray()).toString('hex')).toMatch(/^1503/)
    expect(await closed).toMatchObject({ isPlainText: true })
  })

  test('a port probe is no failure', async () => {
    const { listener, closed } = await startEcho(() => of.server)
    connectTcp(listener.port, host).resume().end()
    expect(await closed).toBeUndefined()
  })

  test('a write to a peer that does not read shows its progress, and is released by the close', async () => {
    const { writer } = await startPair()
    const bytes = Buffer.alloc(64 * 1024 * 1024)
    const released = Promise.withResolvers<void>()
    expect(writer.write([bytes], released.resolve)).toBe(false)
    await expect.poll(() => writer.queuedBytes, { timeout: 30_000 }).toBeLessThan(bytes.length)
    expect(writer.queuedBytes).toBeGreaterThan(bytes.length / 2)
    writer.destroy()
    await released.promise
  })

  test('plain text is refused, and a closed listener keeps the connections that it accepted', async () => {
    const { connect, accepted, listener } = await startEcho(() => of.server)
    expect(await echoes(await connect())).toBe(false)
    const socket = await connect(of.client)
    await expect.poll(() => accepted, { timeout: 30_000 }).toHaveLength(1)
    await listener.close()
    expect(await echoes(socket)).toBe(true)
  })
})
