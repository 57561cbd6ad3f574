import { expect, test } from 'vitest'
import { planCluster } from '../../../../src/cli/start/local-cluster/layout.ts'
import { parseConfig, schemaRegistryListenerBeside } from '../../../../src/foundation/config/index.ts'
import { startBroker, startCluster } from '../../../../src/index.ts'

const key = 'schema.registry.listeners'
const tls = { listeners: 'SSL://:9093', 'ssl.keystore.location': 'own.pem', 'ssl.truststore.location': 'ca.pem' }
const certified = { ...tls, 'ssl.client.auth': 'required' }

test('schema.registry.listeners is off by default, and takes a list of URLs', () => {
  expect(parseConfig().schemaRegistryListeners).toEqual([])
  const file = `${key} = http://:8081/ , HTTP://[::1]:0\r\n`
  expect(parseConfig({ file }).schemaRegistryListeners).toEqual([
    { scheme: 'http', host: '::', port: 8081 },
    { scheme: 'http', host: '::1', port: 0 },
  ])
})

test.each([
  [{ [key]: '8081' }, 'expected http://host:port or https://host:port'],
  [{ [key]: 'http://localhost:99999' }, 'expected http://host:port'],
  [{ [key]: 'http://:9092' }, 'the listener PLAINTEXT already uses that port'],
  [{ [key]: 'https://:8081' }, 'ssl.keystore.location is not set'],
  [{ [key]: 'http://:8081', coordination: 'zookeeper', 'zookeeper.connect': 'localhost:2181' }, 'needs Raft mode'],
  [{ [key]: 'http://:8081', ...certified }, 'requires client certificates'],
  [{ [key]: 'https://:8081', ...certified, 'listener.name.registry.ssl.client.auth': 'none' }, 'requires client cert'],
])('the registry settings %j stop the start', (overrides, message) => {
  expect(() => parseConfig({ overrides })).toThrow(message)
})

test('a registry without TLS beside a listener with TLS gets a warning', () => {
  const { warnings, listeners } = parseConfig({ overrides: { [key]: 'http://:8081', ...tls } })
  expect(warnings).toEqual([expect.stringContaining('unencrypted')])
  expect(schemaRegistryListenerBeside(listeners, 8081)).toBe('https://[::]:8081')
})

test('--schema-registry gives the nodes of --nodes 3 the ports 8081 to 8083', async () => {
  const { nodes } = await planCluster({ overrides: [] }, 3, 9092, true)
  const ports = nodes.map(({ input }) => parseConfig(input).schemaRegistryListeners.map(({ port }) => port))
  expect(ports).toEqual([[8081], [8082], [8083]])
  await expect(planCluster({ overrides: [] }, 3, 9092, 9090)).rejects.toThrow('needs 3 ports from 9090 on')
})

test('the option schemaRegistry rejects other values, and the setting beside it', async () => {
  await expect(startBroker({ schemaRegistry: 8081 as never })).rejects.toThrow('true, false or { port }')
  await expect(startBroker({ schemaRegistry: true, config: { [key]: 'http://:0' } })).rejects.toThrow('use only')
  await expect(startCluster({ schemaRegistry: { port: 1 } as never })).rejects.toThrow('must be true or false')
})
