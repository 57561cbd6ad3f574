import { describe, expect, test } from 'vitest'
import { parseConfig } from '../../../../src/foundation/config/index.ts'

const parse = (...settings: string[]) =>
  parseConfig({ hostName: 'machine', overrides: ['coordination=zookeeper', 'zookeeper.connect=zk:2181', ...settings] })

describe('coordination=zookeeper', () => {
  test("takes the settings of Kafka 3.9's sample file", () => {
    expect(parse('broker.id=0', 'listeners=PLAINTEXT://:9092', 'zookeeper.connection.timeout.ms=18000')).toMatchObject({
      nodeId: 0,
      isAlone: false,
      warnings: [],
      unused: ['zookeeper.connection.timeout.ms'],
      listeners: [{ advertisedHost: 'machine' }],
      zookeeper: { servers: [{ host: 'zk', port: 2181 }], chroot: '', sessionTimeoutMs: 6000 },
    })
  })

  test('reads blanks, default ports, IPv6 and a path', () => {
    expect(parse('zookeeper.connect=a, [::1]:7/kafka/one/').zookeeper).toMatchObject({
      servers: [
        { host: 'a', port: 2181 },
        { host: '::1', port: 7 },
      ],
      chroot: '/kafka/one',
    })
  })

  test.each(['', 'a:0', 'a:x', 'a/k,b/k', 'a//k', 'a/..', '/k'])('refuses zookeeper.connect=%s', (text) => {
    expect(() => parse(`zookeeper.connect=${text}`)).toThrow('expected host:port,host:port/path')
  })

  test.each([
    'process.roles=broker',
    'controller.quorum.voters=1@a:1',
    'authorizer.class.name=kafka.security.authorizer.AclAuthorizer',
    'listeners=SASL_PLAINTEXT://:9092',
    'zookeeper.ssl.client.enable=true',
  ])('refuses %s', (setting) => {
    expect(() => parse(setting)).toThrow('contradicts coordination=zookeeper')
  })
})

test('Raft mode ignores invalid ZooKeeper settings, with a warning', () => {
  const config = parse('coordination=raft', 'zookeeper.connect=://', 'zookeeper.session.timeout.ms=soon')
  expect(config).toMatchObject({
    zookeeper: undefined,
    warnings: [expect.stringContaining('zookeeper.connect is ignored')],
  })
})
