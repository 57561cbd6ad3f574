import { getCiphers } from 'node:tls'
import { describe, expect, test } from 'vitest'
import { ConfigError, parseConfig } from '../../../../../src/foundation/config/index.ts'

const controller = {
  'controller.quorum.voters': '1@a:9093,2@b:9093',
  listeners: 'PLAINTEXT://:9092,CONTROLLER://:9093',
  'controller.listener.names': 'CONTROLLER',
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL',
}
const keyStore = { 'ssl.keystore.type': 'PEM', 'ssl.keystore.location': '/etc/node.pem' }
const trustStore = { 'ssl.truststore.type': 'PEM', 'ssl.truststore.location': '/etc/ca.pem' }
const complete = { ...controller, ...keyStore, ...trustStore }

type Settings = Readonly<Record<string, string>>

const parse = (overrides: Settings) => parseConfig({ overrides })

/** Without where the keys were set, which is the same for all. */
function messagesOf(overrides: Settings): string[] {
  try {
    parse(overrides)
    return []
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    return error.problems.map(({ message }) => message.replace(' (the overrides)', ''))
  }
}

const without = (settings: Settings, ...keys: string[]): Settings =>
  Object.fromEntries(Object.entries(settings).filter(([key]) => !keys.includes(key)))

describe('TLS of the listener of controllers', () => {
  test("has Kafka's defaults where nothing else is set", () => {
    const { controllerTls, controllerListeners, unused } = parse(complete)
    expect(controllerTls).toEqual({
      keyStore: {
        location: { key: 'ssl.keystore.location', text: '/etc/node.pem' },
        keyPassword: undefined,
      },
      trustStore: { location: { key: 'ssl.truststore.location', text: '/etc/ca.pem' } },
      clientAuth: 'none',
      checksHostNames: true,
      versions: ['TLSv1.2', 'TLSv1.3'],
    })
    expect(controllerListeners[0]?.securityProtocol).toBe('SSL')
    expect(unused).toEqual([])
  })

  test('is not there where controllers talk without it, and what was set for it is named as of no effect', () => {
    const { controllerTls, unused } = parse({ ...complete, 'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT' })
    expect(controllerTls).toBeUndefined()
    expect(unused).toEqual([...Object.keys(keyStore), ...Object.keys(trustStore)].sort())
  })

  test('is taken from keys with the name of the listener before those without', () => {
    const { controllerTls, unused } = parse({
      ...complete,
      'ssl.client.auth': 'none',
      'listener.name.controller.ssl.client.auth': 'required',
      'listener.name.controller.ssl.keystore.location': '/etc/other.pem',
      'listener.name.controller.ssl.endpoint.identification.algorithm': '',
      'listener.name.external.ssl.client.auth': 'requested',
    })
    expect(controllerTls).toMatchObject({
      clientAuth: 'required',
      checksHostNames: false,
      keyStore: { location: { key: 'listener.name.controller.ssl.keystore.location', text: '/etc/other.pem' } },
    })
    expect(unused).toEqual(['listener.name.external.ssl.client.auth'])
  })

  test('counts whatever the case in which the name of the listener is written', () => {
    const given = { ...complete, 'listener.name.CONTROLLER.ssl.client.auth': 'required' }
    expect(parse(given).controllerTls?.clientAuth).toBe('required')
  })

  test('needs no certificate on a node that only connects', () => {
    const { controllerTls } = parse({
      ...controller,
      ...trustStore,
      'process.roles': 'broker',
      'node.id': '3',
      listeners: 'PLAINTEXT://:9092',
    })
    expect(controllerTls?.keyStore).toBeUndefined()
  })

  test('takes key and certificates as texts in place of a file', () => {
    const { controllerTls, entries } = parse({
      ...without(complete, 'ssl.keystore.location', 'ssl.truststore.location'),
      'ssl.keystore.key': 'KEY',
      'ssl.keystore.certificate.chain': 'CHAIN',
      'ssl.truststore.certificates': 'CA',
      'ssl.key.password': 'secret',
    })
    expect(controllerTls).toMatchObject({
      keyStore: { privateKey: { text: 'KEY' }, certificateChain: { text: 'CHAIN' }, keyPassword: { text: 'secret' } },
      trustStore: { certificates: { text: 'CA' } },
    })
    for (const name of ['ssl.keystore.key', 'ssl.key.password', 'ssl.truststore.certificates']) {
      expect(entries.get(name)?.key.sensitive, name).toBe(true)
    }
  })

  test('takes a file of type PKCS12 with its password', () => {
    const { controllerTls } = parse({ ...complete, 'ssl.keystore.type': 'PKCS12', 'ssl.keystore.password': 'secret' })
    expect(controllerTls?.keyStore).toMatchObject({ password: { text: 'secret' } })
  })

  const key = { 'ssl.keystore.key': 'KEY' }
  test.each<readonly [string, Settings, RegExp]>([
    [
      'no certificate',
      without(complete, 'ssl.keystore.location'),
      /^ssl\.keystore\.location is not set: the listener CONTROLLER/,
    ],
    [
      'no CA for client certificates',
      { ...without(complete, 'ssl.truststore.location'), 'ssl.client.auth': 'requested' },
      /^ssl\.truststore\.location is not set: the listener CONTROLLER asks/,
    ],
    ['a hardware store', { ...complete, 'ssl.keystore.type': 'PKCS11' }, /^ssl\.keystore\.type=PKCS11: expected PEM/],
    ['a Java provider', { ...complete, 'ssl.provider': 'BCJSSE' }, /^ssl\.provider=BCJSSE: Rookery cannot load/],
    [
      'a malformed rule',
      { ...complete, 'ssl.principal.mapping.rules': 'RULE:^CN=(.*)$/$1,DEFAULT' },
      /rules: cannot read RULE/,
    ],
    [
      'a pattern that only Java reads',
      { ...complete, 'ssl.principal.mapping.rules': 'RULE:CN=(\\p{Alpha}+)/$1/' },
      /rule 1 cannot be used/,
    ],
    ['a file and a key', { ...complete, ...key }, /^ssl\.keystore\.key: set either this or ssl\.keystore\.location/],
    [
      'a key alone',
      { ...without(complete, 'ssl.keystore.location'), ...key },
      /^ssl\.keystore\.certificate\.chain is not set/,
    ],
    [
      'a file and certificates',
      { ...complete, 'ssl.truststore.certificates': 'CA' },
      /^ssl\.truststore\.certificates: set either/,
    ],
    [
      'another client.auth',
      { ...complete, 'ssl.client.auth': 'maybe' },
      /^ssl\.client\.auth=maybe: expected required or requested or none/,
    ],
    [
      'another client.auth of the listener',
      { ...complete, 'listener.name.controller.ssl.client.auth': 'maybe' },
      /^listener\.name\.controller\.ssl\.client\.auth=maybe: expected required/,
    ],
    ['no version', { ...complete, 'ssl.enabled.protocols': '' }, /^ssl\.enabled\.protocols is empty/],
    ['an old version', { ...complete, 'ssl.enabled.protocols': 'TLSv1.1' }, /^ssl\.enabled\.protocols=TLSv1\.1: /],
    [
      'no known cipher',
      { ...complete, 'listener.name.controller.ssl.cipher.suites': 'X' },
      /^listener\.name\.controller\.ssl\.cipher\.suites=X: expected suites/,
    ],
    [
      'SASL',
      { ...complete, 'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT' },
      /no login is configured for controllers; set sasl.mechanism.controller.protocol/,
    ],
  ])('is refused with %s', (_what, settings, expected) => {
    const messages = messagesOf(settings)
    expect(messages).toHaveLength(1)
    expect(messages[0]).toMatch(expected)
    expect(messages[0]).not.toContain('secret')
  })

  test('requires client certificates in place of SASL, and says so', () => {
    const { controllerTls, warnings } = parse({
      ...complete,
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL',
    })
    expect(controllerTls?.clientAuth).toBe('required')
    expect(warnings).toEqual([expect.stringContaining('require client certificates instead')])
  })

  test.each([
    ['PLAINTEXT', 'required', true],
    ['SSL', 'requested', true],
    ['SSL', 'required', false],
  ])(
    'as %s with certificates %s is refused beside clients with certificates: %s',
    (protocol, clientAuth, isRefused) => {
      const parsing = expect(() =>
        parse({
          ...complete,
          'listener.security.protocol.map': `PLAINTEXT:SSL,CONTROLLER:${protocol}`,
          'listener.name.plaintext.ssl.client.auth': 'required',
          'ssl.client.auth': clientAuth,
        }),
      )
      if (isRefused) parsing.toThrow('CONTROLLER is open')
      else parsing.not.toThrow()
    },
  )
})

describe('TLS of client listeners', () => {
  const secured = { listeners: 'SSL://:9093,PLAINTEXT://:9092', ...keyStore, ...trustStore }
  const configOf = (settings: Settings) => parse({ ...secured, ...settings }).listenerTls.get('SSL')?.config

  test('translates cipher suites, and switches off versions that have none', () => {
    const suites = [
      'TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384',
      'TLS_ECDHE_RSA_WITH_CHACHA20_POLY1305_SHA256',
      'TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256',
      'TLS_RSA_WITH_AES_256_CBC_SHA',
    ]
    const config = configOf({ 'ssl.cipher.suites': `${suites},SSL_RSA_WITH_RC4_128_MD5` })
    expect(config?.versions).toEqual(['TLSv1.2'])
    expect(config?.ciphers?.map((name) => getCiphers().includes(name.toLowerCase()))).toEqual(suites.map(() => true))
    expect(configOf({ 'ssl.cipher.suites': 'TLS_AES_256_GCM_SHA384' })?.versions).toEqual(['TLSv1.3'])
  })

  test("accepts the list of versions from Kafka's manual", () => {
    expect(configOf({ 'ssl.enabled.protocols': 'TLSv1.2,TLSv1.1,TLSv1' })?.versions).toEqual(['TLSv1.2'])
  })

  test("with SASL obeys only the listener's own ssl.client.auth, and takes no user from a certificate", () => {
    const sasl = { ...secured, listeners: 'SASL_SSL://:9093', 'sasl.enabled.mechanisms': 'SCRAM-SHA-256' }
    const plain = parse({ ...sasl, 'ssl.client.auth': 'required' })
    expect(plain.listenerTls.get('SASL_SSL')?.config.clientAuth).toBe('none')
    expect(plain.warnings.join()).toContain('listener.name.sasl_ssl.ssl.client.auth does')
    const { listenerTls } = parse({ ...sasl, 'listener.name.sasl_ssl.ssl.client.auth': 'required' })
    expect(listenerTls.get('SASL_SSL')).toMatchObject({ config: { clientAuth: 'required' }, principalRules: undefined })
  })

  test('security.inter.broker.protocol picks the listener, and may not contradict the named one', () => {
    const ssl = { ...secured, 'security.inter.broker.protocol': 'SSL' }
    expect(parse(secured).interBrokerListenerName).toBe('PLAINTEXT')
    expect(parse(ssl).interBrokerListenerName).toBe('SSL')
    expect(messagesOf({ ...ssl, 'inter.broker.listener.name': 'PLAINTEXT' })).toEqual([
      expect.stringContaining('set only one of the two'),
    ])
  })

  test("takes stores and passwords from the variables of Kafka's images", () => {
    const env = {
      KAFKA_LISTENERS: 'SSL://:9093',
      KAFKA_SSL_KEYSTORE_FILENAME: 'kafka.jks',
      KAFKA_SSL_KEYSTORE_CREDENTIALS: 'creds',
    }
    const readFile = (path: string) => {
      if (path !== '/etc/kafka/secrets/creds') throw new Error(`Cannot read ${path}`)
      return 'changeit\n'
    }
    expect(parseConfig({ env, readFile }).listenerTls.get('SSL')?.config.keyStore).toMatchObject({
      location: { text: '/etc/kafka/secrets/kafka.jks' },
      password: { text: 'changeit' },
    })
    const mistaken = { ...env, KAFKA_SSL_KEY_CREDENTIALS: 'changeit' }
    expect(() => parseConfig({ env: mistaken, readFile })).toThrow(
      /^KAFKA_SSL_KEY_CREDENTIALS: .*Cannot read the file$/,
    )
    expect(parseConfig({ env: { ...mistaken, KAFKA_LISTENERS: 'PLAINTEXT://:9092' }, readFile }).listenerTls.size).toBe(
      0,
    )
  })
})
