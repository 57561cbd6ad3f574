import { connect, type Socket } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test } from 'vitest'
import { startBroker } from '../../../../src/index.ts'
import { until } from '../../../support/condition.ts'
import { avroRecord, RegistryClient } from '../../../support/schemas/registry.ts'

test('clients that do not read their responses hold a bounded amount, and small responses still go out', {
  tags: 'long',
}, async () => {
  await using broker = await startBroker({ schemaRegistry: true })
  const registry = new RegistryClient(broker.schemaRegistryUrl)
  const large = await registry.register('large', {
    schema: JSON.stringify({ type: 'fixed', name: 'F', size: 1, doc: 'x'.repeat(1_000_000) }),
  })
  const small = await registry.register('small', avroRecord('a'))
  const { hostname, port } = new URL(broker.schemaRegistryUrl!)
  const sockets: Socket[] = []
  const closeAll = () => {
    for (const socket of sockets) socket.destroy()
  }
  onTestFinished(closeAll)
  const request = (headers = '') => `GET /schemas/ids/${large} HTTP/1.1\r\nHost: r\r\n${headers}\r\n`
  const askFor16 = () => {
    const socket = connect(Number(port), hostname).on('error', () => undefined)
    socket.write(request().repeat(15) + request('Connection: close\r\n'))
    sockets.push(socket)
    return socket
  }
  const isBusy = async () => (await text(askFor16())).includes('HTTP/1.1 429')

  expect(await isBusy()).toBe(false)
  // The kernel takes the first megabytes of each connection.
  for (let i = 0; i < 20; i++) askFor16()
  await until(isBusy, 'the unread responses have filled the limit')
  expect((await registry.send(`GET /schemas/ids/${small}`)).status).toBe(200)
  closeAll()
  await until(async () => !(await isBusy()), 'the closed connections have released their responses')
})
