import { describe, expect, test } from 'vitest'
import { decodeTextFile } from '../../../../../src/foundation/base/index.ts'
import {
  type ConfigInput,
  describeBrokerConfig,
  parseConfig,
  parseJaasConfig,
  validateDynamicConfig,
} from '../../../../../src/foundation/config/index.ts'
import { loginSettings, plainModule, scramModule } from '../../../../support/security/logins.ts'

const listener = { listeners: 'IN://:9092', 'listener.security.protocol.map': 'IN:SASL_PLAINTEXT' }
const plainKey = 'listener.name.in.plain.sasl.jaas.config'
const complete = loginSettings('IN', 'https://login.example/keys')
const inCluster = {
  'allow.open.controller.listener': 'true',
  'process.roles': 'broker',
  'controller.listener.names': 'CONTROLLER',
  'controller.quorum.voters': '9@controller:9093',
}

const parse = (overrides: Record<string, string>, input: ConfigInput = {}) =>
  parseConfig({ ...input, overrides: { ...listener, ...overrides } })
const plainOf = (config: ReturnType<typeof parse>) => config.saslListeners.get('IN')?.mechanisms.get('PLAIN')

describe('JAAS', () => {
  test('has quotes, escapes, bare words and comments', () => {
    const [entry] = parseJaasConfig(String.raw`a.B Required /* x */ a="x\"\\;//" b = 'y' "user_c@d"=z-1; // end`)
    expect(Object.fromEntries(entry!.options)).toEqual({ a: 'x"\\;//', b: 'y', 'user_c@d': 'z-1' })
  })

  test.each(['', 'a.B hunter2;', 'a.B required p="hunter2"', 'a.B required p="hunter2;', 'a.B required hunter2;'])(
    'refuses %j without quoting it',
    (text) => expect(() => parseJaasConfig(text)).toThrow(/^expected (?!.*hunter2)/),
  )

  const file = [
    '// Broker',
    `KafkaServer {\t${scramModule} username="scram" password="s";`,
    `  ${plainModule}`,
    `  username="admin" password="\${secret}"`,
    '  user_alice="a";',
    '};',
    'Client {};',
  ].join('\r\n')
  const fromFile = (text: string) => ({
    env: {
      KAFKA_OPTS: '-Xmx1g -Djava.security.auth.login.config=/etc/jaas.conf -Dsecret=filled',
      KAFKA_SASL_ENABLED_MECHANISMS: 'SCRAM-SHA-512,PLAIN',
      KAFKA_SASL_MECHANISM_INTER_BROKER_PROTOCOL: 'PLAIN',
    },
    readFile: (path: string) => (path === '/etc/jaas.conf' ? text : ''),
  })

  test('comes from the file in KAFKA_OPTS', () => {
    const config = parse(inCluster, fromFile(file))
    expect(plainOf(config)).toMatchObject({ passwords: new Map([['alice', 'a']]) })
    expect(config.interBrokerLogin).toEqual({ mechanism: 'PLAIN', username: 'admin', password: 'filled' })
  })

  test('may have stray bytes in the comments of its file, but not in a password', () => {
    const inLatin1 = (text: string) => ({
      ...fromFile(''),
      readFile: (_: string, comments?: RegExp) => decodeTextFile(Buffer.from(text, 'latin1'), comments),
    })
    expect(plainOf(parse(inCluster, inLatin1(`// für Köln\n/* Zugänge\nfür alle */ ${file}`)))).toBeDefined()
    const stray = `in.KafkaServer { ${plainModule} user_bob="a//ü"; };`
    expect(() => parse(inCluster, inLatin1(stray))).toThrow('line 1 is not UTF-8')
  })

  test("a listener's section wins over the general one, and the setting over both", () => {
    const input = fromFile(`${file} in.KafkaServer { ${plainModule} user_bob="b"; };`)
    expect(plainOf(parse({}, input))).toMatchObject({ passwords: new Map([['bob', 'b']]) })
    const config = parse({ [plainKey]: `${plainModule} user_eve="e";` }, input)
    expect(plainOf(config)).toMatchObject({ passwords: new Map([['eve', 'e']]) })
  })

  test('a mistake in the file is reported with its line', () => {
    expect(() => parse({}, fromFile(file.replace('"a";', '"a"')))).toThrow(
      '/etc/jaas.conf (KAFKA_OPTS): expected an option or ";" in line 6',
    )
  })

  test.each([
    `${plainModule} \\\n  user_app="a" \\\r\n  user_ops="b";\n`,
    `${plainModule} \\ user_app="a" \\ user_ops="b";`,
    `${plainModule}\n user_app=\\"a\\"\n user_ops=\\"b\\";`,
  ])("a variable of Kafka's images has the escapes of a properties file: %j", (text) => {
    const env = { KAFKA_SASL_ENABLED_MECHANISMS: 'PLAIN', KAFKA_LISTENER_NAME_IN_PLAIN_SASL_JAAS_CONFIG: text }
    expect(plainOf(parse({}, { env }))).toMatchObject({ passwords: new Map(Object.entries({ app: 'a', ops: 'b' })) })
  })

  test('config providers fill in passwords', () => {
    const settings = {
      ...complete,
      'config.providers': 'env',
      'config.providers.env.class': 'org.apache.kafka.common.config.provider.EnvVarConfigProvider',
      [plainKey]: `${plainModule} user_app="\${env:SECRET}";`,
    }
    const config = parse(settings, { env: { SECRET: 'filled' } })
    expect(plainOf(config)).toMatchObject({ passwords: new Map([['app', 'filled']]) })
    expect(config.unused).toEqual([])
  })
})

test.each([
  [{ 'sasl.enabled.mechanisms': 'GSSAPI' }, 'Rookery has no GSSAPI'],
  [{ 'sasl.enabled.mechanisms': 'SCRAM' }, 'any of PLAIN, SCRAM-SHA-256'],
  [{ 'sasl.enabled.mechanisms': 'PLAIN', [plainKey]: `${plainModule};` }, 'PLAIN has no users'],
  [{ [plainKey]: 'com.example.Ldap required user_a="b";' }, /\(hidden\).*Kafka's PlainLoginModule/],
  [{ 'listener.name.in.plain.sasl.server.callback.handler.class': 'com.example.Ldap' }, 'cannot load Java classes'],
  [{ 'sasl.oauthbearer.jwks.endpoint.url': 'http://login.example' }, 'expected the https: or file: address'],
  [
    { 'sasl.oauthbearer.jwks.endpoint.url': '', 'sasl.enabled.mechanisms': 'OAUTHBEARER' },
    'unsigned tokens are rejected',
  ],
  [{ 'sasl.oauthbearer.expected.audience': '' }, 'allow.unverified.audience=true'],
  [{ 'sasl.oauthbearer.expected.issuer': '' }, 'allow.unverified.issuer=true'],
  [{ 'connections.max.reauth.ms': '1h' }, 'for 1h write 3600000'],
  [{ 'principal.builder.class': 'com.example.Groups' }, 'cannot load Java classes'],
  [{ 'listener.name.in.principal.builder.class': 'com.example.Groups' }, 'cannot load Java classes'],
  [inCluster, 'brokers log in to each other with PLAIN'],
  [{ ...inCluster, 'sasl.mechanism.inter.broker.protocol': 'GSSAPI' }, 'listener IN offers PLAIN'],
  [{ ...inCluster, 'sasl.mechanism.inter.broker.protocol': 'OAUTHBEARER' }, 'token.endpoint.url is not set'],
])('%j is refused', (settings, message) => {
  expect(() => parse({ ...complete, ...settings })).toThrow(message)
})

test('without a JWKS URL, a listener offers its other mechanisms but not OAUTHBEARER, and warns', () => {
  const config = parse({ ...complete, 'sasl.oauthbearer.jwks.endpoint.url': '' })
  expect([...config.saslListeners.get('IN')!.mechanisms.keys()]).toEqual(['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512'])
  expect(config.warnings).toEqual([expect.stringContaining('listener IN does not offer OAUTHBEARER')])
})

test('an http: JWKS URL is allowed only if sasl.oauthbearer.allowed.urls lists it', () => {
  const env = { KAFKA_OPTS: '-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file:/a,http://keycloak:8080/certs' }
  const withKeysAt = (url: string) => parse(loginSettings('IN', url), { env }).saslListeners.get('IN')
  expect(withKeysAt('http://keycloak:8080/certs')?.mechanisms.get('OAUTHBEARER')).toMatchObject({
    tokens: { jwksUrl: 'http://keycloak:8080/certs' },
  })
  expect(() => withKeysAt('http://keycloak:8080/other')).toThrow('allowed.urls')
})

test('the most specific prefix wins, and GSSAPI is skipped', () => {
  const config = parse({
    ...complete,
    'listener.name.in.sasl.enabled.mechanisms': 'GSSAPI, PLAIN, SCRAM-SHA-256',
    'connections.max.reauth.ms': '5',
    'listener.name.in.oauthbearer.sasl.oauthbearer.allow.unverified.issuer': 'true',
    'listener.name.in.plain.connections.max.reauth.ms': '7',
  })
  expect([...config.saslListeners.get('IN')!.mechanisms.values()].map((each) => each.maxSessionMs)).toEqual([7, 5])
  expect(config.warnings).toEqual([expect.stringContaining('GSSAPI is not offered')])
})

test('DescribeConfigs shows the settings without passwords', () => {
  const described = describeBrokerConfig(parse({ ...complete, [plainKey]: `${plainModule} user_app="hunter2";` }))
  expect(described.find(({ name }) => name === plainKey)).toMatchObject({ value: null, sensitive: true })
  expect(described.find(({ name }) => name === 'sasl.oauthbearer.expected.issuer')?.value).toBe('issuer')
  expect(JSON.stringify(described)).not.toContain('hunter2')
})

test.each([plainKey, 'sasl.oauthbearer.jwks.endpoint.url'])('AlterConfigs cannot change %s', (key) => {
  expect(validateDynamicConfig(new Map([[key, 'x']]), parse(complete))?.message).toContain('Cannot update')
})

test('without a SASL listener the keys are not read', () => {
  expect(parseConfig({ overrides: { 'sasl.enabled.mechanisms': 'x' } }).unused).toEqual(['sasl.enabled.mechanisms'])
})

test('a principal builder is ignored on a broker without security', () => {
  expect(parseConfig({ overrides: { 'principal.builder.class': 'a.B' } }).unused).toEqual(['principal.builder.class'])
})

test('the lines of a private key without backslashes are not shown as unknown keys', () => {
  const file = 'ssl.keystore.key=-----BEGIN PRIVATE KEY-----\nhunter2\n-----END PRIVATE KEY-----'
  expect(() => parseConfig({ file })).toThrow(/^(?!.*hunter2).*line 3.*backslash/s)
})

describe("Bitnami's variables", () => {
  test('name the listener SASL_SSL with one underscore', () => {
    const env = {
      KAFKA_CFG_LISTENERS: 'SASL_SSL://:9092',
      KAFKA_CFG_SSL_KEYSTORE_LOCATION: 'node.pem',
      KAFKA_CFG_SSL_TRUSTSTORE_LOCATION: 'ca.pem',
      KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH: 'required',
    }
    expect(parseConfig({ env }).listenerTls.get('SASL_SSL')?.config.clientAuth).toBe('required')
  })

  test('take passwords from files', () => {
    const env = { KAFKA_CFG_NODE_ID: '1', KAFKA_CLIENT_USERS: 'app', KAFKA_CLIENT_PASSWORDS_FILE: '/run/secrets/app' }
    expect(plainOf(parse({}, { env, readFile: () => 'a\n' }))).toMatchObject({ passwords: new Map([['app', 'a']]) })
    const readFile = () => {
      throw new Error('no such file')
    }
    expect(() => parse({}, { env, readFile })).toThrow('KAFKA_CLIENT_PASSWORDS_FILE: no such file')
  })
})
