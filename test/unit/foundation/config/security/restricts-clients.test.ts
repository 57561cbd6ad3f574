import { expect, test } from 'vitest'
import { parseConfig, restrictsClients } from '../../../../../src/foundation/config/index.ts'

test.each([
  ['PLAINTEXT', false],
  ['SSL', true],
])('a controller-only node with %s restricts its clients: %s', (protocol, expected) => {
  const overrides = {
    'process.roles': 'controller',
    'controller.quorum.voters': '1@a:9093,2@b:9093',
    listeners: 'CONTROLLER://:9093',
    'controller.listener.names': 'CONTROLLER',
    'listener.security.protocol.map': `CONTROLLER:${protocol}`,
    'ssl.keystore.type': 'PEM',
    'ssl.keystore.location': '/etc/node.pem',
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': '/etc/ca.pem',
  }
  expect(restrictsClients(parseConfig({ overrides }))).toBe(expected)
})
