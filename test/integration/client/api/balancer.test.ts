/** rookery/client behind a balancer that ends TLS, with OAuth logins, as at a hosted service. */
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type AddressInfo, createConnection, type Socket } from 'node:net'
import { pipeline } from 'node:stream'
import { createServer } from 'node:tls'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { type ClientOptions, connect } from '../../../../src/client.ts'
import { startBroker } from '../../../../src/index.ts'
import { until } from '../../../support/condition.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { createAuthority, type Issued } from '../../../support/security/certificates.ts'
import { createIssuer, loginSettings } from '../../../support/security/logins.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const servername = 'kafka.example'
const stack = new AsyncDisposableStack()
let good: Awaited<ReturnType<typeof startBalancer>>
let other: typeof good
let options: ClientOptions
let token: () => string | Promise<string>

/** While `isDown`, it completes the handshake and then closes the connection. */
async function startBalancer({ keyFile, certificateFile }: Issued, brokerPort: number) {
  const sockets = new Set<Socket>()
  const state = { isDown: false, refusedCount: 0, received: '', names: new Set<unknown>() }
  const server = createServer({ key: readFileSync(keyFile), cert: readFileSync(certificateFile) }, (near) => {
    sockets.add(near.on('error', () => undefined))
    state.names.add(near.servername)
    if (state.isDown) return void near.resume().end(() => state.refusedCount++)
    near.on('data', (chunk) => (state.received += chunk.toString('latin1')))
    pipeline(near, createConnection(brokerPort, '127.0.0.1'), near, () => undefined)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const dropAll = () => {
    for (const socket of sockets) socket.destroy()
  }
  stack.defer(() => void server.close())
  stack.defer(dropAll)
  return Object.assign(state, { dropAll, address: `127.0.0.1:${(server.address() as AddressInfo).port}` })
}

beforeAll(async () => {
  const { path } = stack.use(await temporaryFolder())
  const [authority, issuer, [port = 0]] = [createAuthority(path, 'ca'), await createIssuer(), await freePorts(1)]
  const issued = authority.issue('balancer', { names: `DNS:${servername}` })
  good = await startBalancer(issued, port)
  other = await startBalancer(issued, port)
  const config = {
    ...loginSettings('SASL_PLAINTEXT', await issuer.writeKeys(path)),
    listeners: `SASL_PLAINTEXT://127.0.0.1:${port}`,
    'advertised.listeners': `SASL_PLAINTEXT://${good.address}`,
  }
  stack.use(await startBroker({ config, topics: ['orders'] }))
  token = () => issuer.token({})
  const tls = { ca: readFileSync(authority.file), servername }
  options = { bootstrapServers: good.address, tls, sasl: { mechanism: 'OAUTHBEARER', token } }
})
afterAll(() => stack.disposeAsync())

test('tls.servername is sent, and is the name that the certificate must have', async () => {
  await (await connect(options)).close()
  expect(good.names).toEqual(new Set([servername]))
  const tls = { ...(options.tls as object), servername: 'other.example' }
  await expect(connect({ ...options, tls })).rejects.toThrow('does not name other.example')
  await expect(connect({ ...options, tls: { servername: '127.0.0.1' } })).rejects.toThrow('must be a host name')
})

test('sasl.extensions follow the token', async () => {
  const connectWith = (extensions: Record<string, string>) =>
    connect({ ...options, sasl: { mechanism: 'OAUTHBEARER', token, extensions } })
  await (await connectWith({ logicalCluster: 'lkc-1', identityPoolId: 'pool-2' })).close()
  expect(good.received).toContain('\x01logicalCluster=lkc-1\x01identityPoolId=pool-2\x01\x01')
  await expect(connectWith({ auth: 'x' })).rejects.toThrow('must be letters, and not auth')
  await expect(connectWith({ pool: 'a\x01b' })).rejects.toThrow('sasl.extensions.pool must be ASCII text')
})

test('connect tries its second address, and waits for a balancer without a broker', async () => {
  other.isDown = true
  await (await connect({ ...options, bootstrapServers: [other.address, good.address] })).close()
  const alone = { ...options, bootstrapServers: other.address }
  await expect(connect({ ...alone, timeoutMs: 400 })).rejects.toMatchObject({ code: 'SECURITY_FAILED' })
  other.refusedCount = 0
  const connecting = connect(alone)
  await until(() => other.refusedCount > 2, 'a second try is refused')
  other.isDown = false
  await (await connecting).close()
})

test('a send outlasts the restart of the broker behind the balancer', async () => {
  await using kafka = await connect(options)
  const { offset } = await kafka.send('orders', { value: 1 })
  good.isDown = true
  good.dropAll()
  const sending = kafka.send('orders', { value: 2 })
  await until(() => good.refusedCount > 3, 'the client has tried again')
  good.isDown = false
  expect(await sending).toMatchObject({ offset: offset + 1 })
})

test('a token service that is down fails the first login at once, and is waited for later', async () => {
  let failuresLeft = 1
  const flaky = () => (failuresLeft-- > 0 ? Promise.reject(new Error('503')) : token())
  const flakyOptions = { ...options, sasl: { mechanism: 'OAUTHBEARER', token: flaky } } as const
  await expect(connect(flakyOptions)).rejects.toMatchObject({ code: 'SECURITY_FAILED' })
  await using kafka = await connect(flakyOptions)
  failuresLeft = 1
  await kafka.send('orders', { value: 3 })
  expect(failuresLeft).toBeLessThan(0)
})
