// biome-ignore-all lint/suspicious/noTemplateCurlyInString: placeholders of Kafka's config providers
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { parseConfig } from '../../../../src/foundation/config/index.ts'

const folder = join(import.meta.dirname, 'fixtures/settings')
const env = { POD_NAME: 'pod-0', ZONE: 'west', PARTS: '6' }
const files: Record<string, string> = { '/secrets/all': 'rack = north\n', '/secrets/rack': 'south\n' }

function readFile(path: string): string {
  if (files[path] === undefined) throw new Error(`There is no file ${path}`)
  return files[path]
}

const parse = (...lines: string[]) => parseConfig({ file: lines.join('\n'), env, readFile })

function sample(name: string) {
  const text = readFileSync(join(folder, `${name}.properties`), 'utf8')
  return parse(text.replaceAll('@P@', '9092').replaceAll('@C@', '9093').replaceAll('@D@', '/data'))
}

describe('a file written for Kafka', () => {
  test.each(readdirSync(folder))('%s is accepted', (name) => {
    expect(sample(name.replace('.properties', '')).listeners).toMatchObject([{ port: 9092, advertisedPort: 9092 }])
  })

  test('gets a warning that names the successor of a removed key', () => {
    const { warnings, unused } = sample('left-over-keys')
    expect(warnings).toContain('port (server.properties line 10) is ignored: Kafka replaced it with listeners')
    expect(unused).toContain('reserved.broker.max.id')
  })

  test('with ZooKeeper starts a single node with one warning', () => {
    const warnings = [expect.stringMatching(/^zookeeper.connect is ignored, since Rookery needs no ZooKeeper/)]
    expect(sample('zookeeper-quickstart')).toMatchObject({ isAlone: true, nodeId: 0, warnings })
  })

  test.each([
    'confluent.support.metrics.enable=false',
    'cruise.control.metrics.topic=x',
    'our.plugin.url=${vault:a:b}',
    'ssl.enabled.protocols=TLSv1.2,TLSv1.1,TLSv1',
    'ssl.keystore.location=${vault:a:b}',
    'owner=us',
  ])('may have %s', (line) => {
    expect(parse('node.id=1', line).unused).toEqual([line.split('=')[0]])
  })

  test.each(['cordoned.log.dirs=/data/1'])('gets a warning for %s', (line) => {
    const { warnings, unused } = parse('node.id=1', line)
    expect(warnings).toEqual([expect.stringMatching(`^${line.split('=')[0]} .* has no effect: `)])
    expect(unused).toEqual([])
  })

  test.each(['log.retention.hour', 'Log.Retention.Hours', 'log_retention_hours', 'KAFKA_LOG_RETENTION_HOURS'])(
    'may not have the near miss %s',
    (key) => {
      expect(() => parse('node.id=1', `${key}=1`)).toThrow('did you mean log.retention.hours?')
    },
  )

  test('may have 10,000 unknown keys', () => {
    const lines = Array.from({ length: 10_000 }, (_, i) => `log.plugin.setting.${i}=1`)
    expect(parse(...lines).unused).toHaveLength(10_000)
    expect(() => parseConfig({ overrides: lines })).toThrow('and 9950 more')
  })

  test.each(['log.dirs="/data"', 'log.dirs=/data # fast disk', 'log.dirs=C:\\kafka\\logs'])(
    'is refused for %s, which Java reads in an unexpected way',
    (line) => {
      expect(() => parse(line)).toThrow(/log.dirs \(server.properties line 1\) is read as .* its data is in /)
    },
  )
})

describe('bounds', () => {
  test.each(['hours', 'minutes', 'ms'])('log.retention.%s=0 is refused', (unit) => {
    expect(() => parse(`log.retention.${unit}=0`)).toThrow(
      `log.retention.${unit}=0 (server.properties line 1): expected`,
    )
  })

  test('max.connections.per.ip=0 needs an override', () => {
    expect(() => parse('max.connections.per.ip=0')).toThrow('max.connections.per.ip.overrides')
    expect(parse('max.connections.per.ip=0', 'max.connections.per.ip.overrides=::1:5').values.maxConnectionsPerIp).toBe(
      0,
    )
  })

  test('connections.max.idle.ms=-1 is no limit', () => {
    const { values, entries } = sample('idle-minus-one')
    expect(values.connectionsMaxIdleMs).toBe(Number.POSITIVE_INFINITY)
    expect(entries.get('connections.max.idle.ms')?.text).toBe('-1')
  })

  test.each(['log.retention.hours=0\nlog.retention.ms=5', 'queued.max.request.bytes=0', 'replica.selector.class='])(
    '%s is accepted, as by Kafka',
    (text) => {
      expect(parse(text).warnings).toEqual([])
    },
  )

  test.each(['replica.lag.time.max.ms=1', 'replica.socket.timeout.ms=1', 'offsets.topic.replication.factor=3'])(
    '%s gets a warning',
    (line) => {
      expect(parse(line).warnings).toEqual([expect.stringContaining(line)])
    },
  )
})

describe('config providers', () => {
  const providers = [
    'config.providers=e, f, d, vault',
    'config.providers.e.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    'config.providers.e.param.allowlist.pattern=Z.*',
    'config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider',
    'config.providers.f.param.allowed.paths=/secrets',
    'config.providers.d.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider',
    'config.providers.vault.class=com.example.Vault',
  ]
  const rack = (text: string) => parse(...providers, `broker.rack=${text}`).values.brokerRack

  test('fill in variables, keys of files and whole files', () => {
    const values = { brokerRack: 'west', numPartitions: 6 }
    expect(sample('config-providers')).toMatchObject({ logDirs: ['/data/pod-0'], values, unused: [] })
    expect(rack('${e:ZONE}-${f:/secrets/all:rack}-${d:/secrets:rack}')).toBe('west-north-south')
  })

  test.each([
    ['${e:ZIP}', 'ZIP is not set'],
    ['${e:PARTS}', 'allowlist.pattern'],
    ['${f:/secrets/all:zone}', '/secrets/all has no key zone'],
    ['${f:/secrets/../other:rack}', 'allowed.paths'],
    ['${d:/secrets:none}', 'There is no file /secrets/none'],
    ['${d:/other:../secrets/rack}', 'not a file name'],
    ['${vault:a:b}', 'com.example.Vault'],
    ['${env:ZONE}', 'config.providers does not list env'],
    ['${ZONE}', 'expected ${provider:key}'],
  ])('refuse %s by name', (text, reason) => {
    expect(() => rack(text)).toThrow(`broker.rack (server.properties line 8): cannot resolve ${text}: `)
    expect(() => rack(text)).toThrow(reason)
  })
})

test("a syntax error in a provider's file shows nothing of its secrets", () => {
  const file = [
    'config.providers=f',
    'config.providers.f.class=org.apache.kafka.common.config.provider.FileConfigProvider',
    'broker.rack=${f:/secrets:rack}',
  ].join('\n')
  const read = () => parseConfig({ file, readFile: () => 'password=a\\uQXYZ\nrack=a' })
  expect(read).not.toThrow('QXYZ')
  expect(read).toThrow('/secrets has a \\u without four hexadecimal digits')
})

test.each([
  'transaction.max.timeout.ms=-1',
  'transaction.state.log.min.isr=0',
  'transaction.state.log.replication.factor=',
])('%s is refused by name', (file) => {
  expect(() => parseConfig({ file })).toThrow(file.split('=')[0])
})
