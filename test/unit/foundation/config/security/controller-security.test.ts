import { describe, expect, test } from 'vitest'
import { parseConfig } from '../../../../../src/foundation/config/index.ts'
import { standardAuthorizer } from '../../../../support/security/acls.ts'
import { plainModule } from '../../../../support/security/logins.ts'

const parse = (protocols: string, settings: Record<string, string>, input = {}) =>
  parseConfig({
    ...input,
    overrides: {
      listeners: 'IN://:9092,CONTROLLER://:9093',
      'controller.listener.names': 'CONTROLLER',
      'listener.security.protocol.map': protocols,
      ...settings,
    },
  })

describe('SASL_PLAINTEXT on the controller listener, without JAAS credentials,', () => {
  const protocols = 'IN:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT'

  test.each([
    {},
    { 'controller.quorum.voters': '1@kafka:9093' },
    { 'controller.quorum.bootstrap.servers': 'localhost:9093' },
  ])('keeps the listener of a single node closed: %j', (quorum) => {
    const warnings = [expect.stringContaining('CONTROLLER stays closed')]
    expect(parse(protocols, quorum)).toMatchObject({ isAlone: true, controllerListeners: [], warnings })
  })

  test.each([
    { 'controller.quorum.voters': '1@a:9093,2@b:9093' },
    { 'controller.quorum.bootstrap.servers': 'other:9093' },
    { 'controller.quorum.voters': '2@b:9093', 'process.roles': 'broker', listeners: 'IN://:9092' },
    { 'controller.quorum.voters': '1@a:9093', 'process.roles': 'controller', listeners: 'CONTROLLER://:9093' },
  ])('is refused in a cluster: %j', (quorum) => {
    expect(() => parse(protocols, quorum)).toThrow('listener.name.controller.plain.sasl.jaas.config')
  })
})

describe('with ACLs, and one CA for clients and nodes,', () => {
  const shared = {
    ...standardAuthorizer,
    'controller.quorum.voters': '1@a:9093,2@b:9093',
    'ssl.keystore.location': 'node.pem',
    'ssl.truststore.location': 'ca.pem',
    'ssl.client.auth': 'required',
    'super.users': 'User:CN=node',
  }

  test.each(['required', 'requested'])('controllers admit only super users if certificates are %s', (clientAuth) => {
    expect(parse('IN:SSL,CONTROLLER:SSL', { ...shared, 'ssl.client.auth': clientAuth })).toMatchObject({
      controllerPeers: { superUsers: ['User:CN=node'] },
      warnings: [],
    })
  })

  test('SASL_SSL without JAAS credentials admits only super users, despite allow.everyone.if.no.acl.found', () => {
    expect(parse('IN:SSL,CONTROLLER:SASL_SSL', { ...shared, 'allow.everyone.if.no.acl.found': 'true' })).toMatchObject({
      controllerPeers: { superUsers: ['User:CN=node'] },
      warnings: [expect.stringContaining('require client certificates instead')],
    })
  })

  test('SSL with allow.everyone.if.no.acl.found admits every trusted certificate, so it needs a CA of its own', () => {
    const parseWith = (settings = {}) =>
      parse('IN:SSL,CONTROLLER:SSL', { ...shared, ...settings, 'allow.everyone.if.no.acl.found': 'true' })
    expect(() => parseWith()).toThrow('share a trust store')
    expect(
      parseWith({ 'listener.name.controller.ssl.truststore.location': 'nodes.pem' }).controllerPeers,
    ).toBeUndefined()
    expect(parseWith({ 'allow.open.controller.listener': 'true' }).controllerPeers).toBeUndefined()
  })
})

describe('the SASL configuration of the controller listener', () => {
  const protocols = 'IN:PLAINTEXT,CONTROLLER:SASL_PLAINTEXT'
  const cluster = { 'controller.quorum.voters': '1@a:9093,2@b:9093' }
  const [mechanism, plain] = ['sasl.mechanism.controller.protocol', 'listener.name.controller.plain.sasl.jaas.config']
  const login = { [plain]: `${plainModule} username="voter" password="voter-secret" user_old="old-secret";` }
  const own = { mechanism: 'PLAIN', username: 'voter', password: 'voter-secret' }

  test('has the users of its JAAS entry, and no mechanism that is enabled only for clients', () => {
    const settings = { ...cluster, ...login, [mechanism]: 'PLAIN', 'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256' }
    const { controllerLogin, unused, warnings } = parse(protocols, settings)
    const passwords = new Map(Object.entries({ voter: 'voter-secret', old: 'old-secret' }))
    expect(controllerLogin?.own).toEqual(own)
    expect([...controllerLogin!.mechanisms]).toMatchObject([['PLAIN', { passwords }]])
    expect({ unused, warnings }).toEqual({ unused: [], warnings: [] })
  })

  test('opens the listener of a single node, so that brokers can join it', () => {
    const config = parse(protocols, { ...login, 'controller.quorum.voters': '1@a:9093' })
    expect(config).toMatchObject({ isAlone: false, controllerLogin: { own }, warnings: [] })
  })

  test.each([
    ['a JAAS file', { KAFKA_OPTS: '-Djava.security.auth.login.config=jaas.conf' }],
    [
      "Bitnami's variables",
      { KAFKA_CFG_NODE_ID: '1', KAFKA_CONTROLLER_USER: 'voter', KAFKA_CONTROLLER_PASSWORD: 'voter-secret' },
    ],
  ])('comes from %s', (_source, env) => {
    const readFile = () => `controller.KafkaServer { ${login[plain]} };`
    expect(parse(protocols, { ...cluster, [mechanism]: 'PLAIN' }, { env, readFile }).controllerLogin?.own).toEqual(own)
  })

  test.each([
    [{ [mechanism]: 'OAUTHBEARER' }, 'controllers support only PLAIN, SCRAM-SHA-256, SCRAM-SHA-512'],
    [{ [mechanism]: 'GSSAPI' }, 'controllers support only'],
    [{ [plain]: `${plainModule} user_voter="voter-secret";` }, 'add username="NAME" password="PASSWORD"'],
    [{ 'listener.name.controller.sasl.enabled.mechanisms': 'SCRAM-SHA-256' }, 'so the list must have it'],
    [{ 'listener.name.controller.plain.sasl.server.callback.handler.class': 'com.example.Ldap' }, 'cannot load Java'],
  ])(
    'is invalid with %j: a cluster node fails to start, a single node keeps the listener closed',
    (settings, message) => {
      expect(() => parse(protocols, { ...cluster, ...login, ...settings })).toThrow(message)
      const single = parse(protocols, { 'controller.quorum.voters': '1@a:9093', ...login, ...settings })
      expect(single).toMatchObject({ controllerListeners: [], controllerLogin: undefined })
      expect(single.warnings.join()).toContain(message)
    },
  )
})

describe('an unusable login on a SASL_SSL controller listener', () => {
  const protocols = 'IN:PLAINTEXT,CONTROLLER:SASL_SSL'
  const stores = { 'ssl.keystore.location': 'node.pem', 'ssl.truststore.location': 'ca.pem' }
  const single = { ...stores, 'controller.quorum.voters': '1@a:9093' }
  const cluster = { ...stores, 'controller.quorum.voters': '1@a:9093,2@b:9093' }
  const mechanism = 'sasl.mechanism.controller.protocol'
  const jaas = (name: string) => `listener.name.controller.${name}.sasl.jaas.config`
  const entry = `${plainModule} username="n" password="secret-a";`
  const mismatch = { [jaas('plain')]: `${plainModule} username="n" password="secret-a" user_n="secret-b";` }
  const fileWith = (text: string) => ({
    env: { KAFKA_OPTS: '-Djava.security.auth.login.config=jaas.conf' },
    readFile: () => text,
  })
  const [noMechanism, noPlainEntry] = [`${mechanism} is not set`, `${jaas('plain')} is not set`]

  test.each([
    ['no username', { [jaas('plain')]: `${plainModule} user_n="secret-a";` }, {}, 'add username="NAME"'],
    ['a misspelled mechanism', { [mechanism]: 'PLIAN', [jaas('plain')]: entry }, {}, `${mechanism}=PLIAN`],
    ['the mechanism GSSAPI', { [mechanism]: 'GSSAPI' }, {}, 'controllers support only'],
    ['only an OAUTHBEARER entry', { [jaas('oauthbearer')]: 'OAuthBearerLoginModule required;' }, {}, noMechanism],
    ['only a GSSAPI entry', { [jaas('gssapi')]: 'Krb5LoginModule required;' }, {}, noMechanism],
    ['a JAAS file but no mechanism', {}, fileWith(`controller.KafkaServer { ${entry} };`), noMechanism],
    ['an entry for another mechanism', { [mechanism]: 'PLAIN', [jaas('scram-sha-256')]: entry }, {}, noPlainEntry],
    [
      'a JAAS file for another mechanism',
      { [mechanism]: 'PLAIN' },
      fileWith('controller.KafkaServer { Krb5LoginModule required; };'),
      noPlainEntry,
    ],
    ['two passwords for its own user', mismatch, {}, 'password and user_n differ'],
  ])(
    'with %s stops a node of a cluster, and keeps the listener of a sole voter closed',
    (_, settings, input, message) => {
      expect(() => parse(protocols, { ...cluster, ...settings }, input)).toThrow(message)
      const config = parse(protocols, { ...single, ...settings }, input)
      expect(config).toMatchObject({ isAlone: true, controllerListeners: [], controllerTls: undefined })
      expect(config.warnings).toEqual([expect.stringContaining(message), expect.stringContaining('stays closed')])
      expect(config.warnings.join()).not.toContain('secret-')
    },
  )

  test('is not reported if the JAAS file has only the KafkaServer section: peers then show a certificate', () => {
    const config = parse(protocols, cluster, fileWith(`KafkaServer { ${entry} };`))
    expect(config).toMatchObject({ controllerLogin: undefined, controllerTls: { clientAuth: 'required' } })
  })

  test('is not assumed from user_ options on a node that is only a broker', () => {
    const broker = { 'node.id': '3', 'process.roles': 'broker', listeners: 'IN://:9092' }
    expect(parse(protocols, { ...cluster, ...broker, ...mismatch }).controllerLogin?.own.password).toBe('secret-a')
  })
})
