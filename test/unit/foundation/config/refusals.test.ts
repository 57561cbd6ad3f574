/** Settings that are valid one by one, but would lose records or leak them. */
import { describe, expect, test } from 'vitest'
import { parseConfig } from '../../../../src/foundation/config/index.ts'

const parse = (lines: readonly string[], env = {}) => parseConfig({ file: lines.join('\n'), env })
const acls = 'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer'
const logins = ['sasl.enabled.mechanisms=SCRAM-SHA-512', 'listeners=SASL_PLAINTEXT://localhost:9092']

describe('zookeeper.connect on a lone node', () => {
  const zookeeper = 'zookeeper.connect=zookeeper:2181'

  test.each(['broker.id=2', 'broker.id=999', 'offsets.topic.replication.factor=3', 'default.replication.factor=2'])(
    'is refused beside %s',
    (line) => expect(() => parse([zookeeper, line])).toThrow(/other brokers.*controller.quorum.voters, or remove/),
  )

  test.each(['', 'broker.id=0', 'broker.id=1', 'broker.id=1001', 'offsets.topic.replication.factor=1'])(
    'is ignored beside %j',
    (line) => expect(parse([zookeeper, line]).warnings).toEqual([expect.stringContaining('is ignored')]),
  )
})

describe('in the image, a file', () => {
  const env = { ROOKERY_IMAGE_LOG_DIRS: '/var/lib/rookery/data' }

  test.each(['log.dirs=/data', 'log.dir=/data', 'log.dirs=/tmp/kafka-logs,/data'])('with %s is refused', (line) => {
    expect(() => parse([line], env)).toThrow('would be in /var/lib/rookery/data')
    expect(parse([line], { ...env, ROOKERY_LOG_DIRS: '/data' }).logDirs).toEqual(['/data'])
  })

  test('or a variable with log.dir is refused', () => {
    expect(() => parse([], { ...env, ROOKERY_LOG_DIR: '/data' })).toThrow('would be ignored')
  })

  test.each(['/tmp/kafka-logs', '/tmp/kraft-combined-logs', '/var/lib/rookery/data/'])('may name %s', (path) => {
    expect(parse([`log.dirs=${path}`], env).logDirs).toEqual(['/var/lib/rookery/data'])
  })
})

describe('a PLAINTEXT controller listener', () => {
  const node = (host: string, roles: string, ...more: string[]) => [
    'node.id=1',
    `process.roles=${roles}`,
    `listeners=${roles.replace('broker', `SASL_PLAINTEXT://${host}:9092`).replace('controller', `CONTROLLER://${host}:9093`)}`,
    ...(more.some((line) => line.startsWith('controller.quorum.voters='))
      ? []
      : [`controller.quorum.voters=${roles === 'broker' ? 2 : 1}@${host}:9093`]),
    'controller.listener.names=CONTROLLER',
    'sasl.enabled.mechanisms=PLAIN',
    'sasl.mechanism.inter.broker.protocol=PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b" user_a="b";',
    ...more,
  ]

  test.each([
    ['localhost', 'broker', acls],
    ['kafka', 'broker,controller', 'controller.quorum.voters=1@kafka:9093,2@other:9093'],
    ['kafka', 'broker', ''],
    ['kafka', 'controller', acls],
  ])('on %s is refused for the roles %s with %j, unless the operator accepts it', (host, roles, line) => {
    expect(() => parse(node(host, roles, line))).toThrow('set allow.open.controller.listener=true')
    expect(parse(node(host, roles, line, 'allow.open.controller.listener=true')).warnings).toEqual([])
  })

  test.each([
    ['localhost', [acls]],
    ['kafka', []],
    ['kafka', ['controller.quorum.voters=', 'controller.quorum.bootstrap.servers=kafka:9093']],
  ])('stays closed on a node on %s that names no other controller, with %j', (host, lines) => {
    const warnings = [expect.stringContaining('CONTROLLER stays closed')]
    expect(parse(node(host, 'broker,controller', ...lines))).toMatchObject({
      isAlone: true,
      controllerListeners: [],
      warnings,
    })
  })

  test('on loopback may serve a node with logins and no ACLs', () => {
    expect(parse(node('localhost', 'broker,controller')).warnings).toEqual([])
  })
})

test.each([
  'extern.ssl.client.auth=required',
  'ssl.ssl.client.auth=REQUIRED',
  'my.ext.ssl.client.auth=required',
  'sasl_plaintext.ssl.client.auth=required',
  'extern.ssl.truststore.location=ca.pem',
  'extern.sasl.enabled.mechanisms=SCRAM-SHA-512',
  'extern.max.connections=10',
])('listener.name.%s is refused where it would restrict nobody', (line) => {
  expect(() => parse([...logins, `listener.name.${line}`])).toThrow('protects nothing')
})

test.each([
  [[], false],
  [logins, true],
  [[acls], true],
  [[...logins, 'http.metrics.password=secret'], false],
  [[...logins, 'http.password=secret'], false],
  [[...logins, 'http.hide.names=false'], false],
])('with %j, the metrics hide names: %s', (lines, hides) => {
  const { values, entries } = parse(lines)
  expect([values.httpHideNames, entries.get('http.hide.names')!.text]).toEqual([hides, `${hides}`])
})

test.each(['"/data"', '/data # volume', '/data# volume', '~/data', '$DATA/kafka'])(
  'the data directory %s is refused in a file and in a variable, but an override may name it',
  (path) => {
    expect(() => parse([`log.dirs=${path}`])).toThrow('is read as')
    expect(() => parse([], { KAFKA_LOG_DIRS: path })).toThrow('is read as')
    expect(parseConfig({ overrides: { 'log.dirs': path } }).logDirs).toEqual([path])
  },
)

test.each(['log.retention.days=365', 'authorizer.class=x', 'listeners.name.external.ssl.client.auth=required'])(
  "%s is refused, and not taken for a plug-in's setting",
  (line) => expect(() => parse(['num.partitions=2', line])).toThrow(line.split('=')[0]),
)
