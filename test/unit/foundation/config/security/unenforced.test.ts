import { expect, test } from 'vitest'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'
import { standardAuthorizer } from '../../../../support/security/acls.ts'

const withTls = { listeners: 'SSL://:9092', 'ssl.keystore.location': 'node.pem' }

test.each([
  ['create.topic.policy.class.name', 'com.example.Names'],
  ['alter.config.policy.class.name', 'com.example.Limits'],
  ['security.providers', 'com.example.Fips'],
  ['ssl.trustmanager.algorithm', 'SPIFFE'],
  ['listener.name.ssl.ssl.keymanager.algorithm', 'SPIFFE'],
  ['sasl.login.class', 'com.example.Login'],
  ['sasl.client.callback.handler.class', 'com.example.Vault'],
  ['listener.name.ssl.oauthbearer.sasl.oauthbearer.jwt.retriever.class', 'com.example.Tokens'],
  ['principal.builder.class', 'com.example.Names'],
])('unsupported %s=%s is refused with TLS or ACLs, and otherwise reported as unused', (key, text) => {
  for (const secured of [withTls, standardAuthorizer]) {
    expect(() => parseConfig({ overrides: { ...secured, [key]: text } })).toThrow(`${key}=${text}`)
  }
  expect(parseConfig({ overrides: { [key]: text } }).unused).toContain(key)
})

test("Kafka's built-in security classes and algorithms are accepted on a secured node", () => {
  const own = {
    'ssl.trustmanager.algorithm': 'PKIX',
    'ssl.keymanager.algorithm': 'SunX509',
    'create.topic.policy.class.name': '',
    'sasl.oauthbearer.jwt.retriever.class': 'org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever',
  }
  expect(parseConfig({ overrides: { ...withTls, ...own } }).warnings).toEqual([])
})

test.each([
  [{ ...withTls, 'listener.name.sll.ssl.client.auth': 'required' }, 'there is no listener SLL'],
  [{ 'listener.name.plaintext.ssl.client.auth': 'required' }, 'the listener PLAINTEXT has the protocol PLAINTEXT'],
  [{ ...withTls, 'listener.name.ssl.plain.sasl.jaas.config': 'secret' }, 'the listener SSL has the protocol SSL'],
])('a security setting that takes effect on no listener is refused: %j', (overrides, reason) => {
  expect(() => parseConfig({ overrides })).toThrow(reason)
  expect(() => parseConfig({ overrides })).not.toThrow('secret')
})

test('a second controller listener gets a warning', () => {
  const overrides = {
    listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093,SECOND://:9094',
    'controller.listener.names': 'CONTROLLER,SECOND',
    'controller.quorum.voters': '1@localhost:9093',
  }
  expect(parseConfig({ overrides }).warnings).toEqual([expect.stringContaining('The listener SECOND stays closed')])
})
