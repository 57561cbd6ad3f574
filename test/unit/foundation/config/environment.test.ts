import { describe, expect, test } from 'vitest'
import { parseConfig } from '../../../../src/foundation/config/index.ts'

type Variables = Record<string, string>
const parse = (env: Variables) => parseConfig({ env })
const clusterId = 'MkU3OEVBNTcwNTJENDM2Qk'

describe('variables', () => {
  test.each(['ROOKERY', 'ROOKERY_BOOTSTRAP', 'ROOKERY_HTTP', 'KAFKA'])(
    'of a Kubernetes Service %s are skipped',
    (name) => {
      const config = parse({
        [`${name}_SERVICE_HOST`]: '127.0.0.1',
        [`${name}_SERVICE_PORT`]: '9092',
        [`${name}_SERVICE_PORT_TCP_CLIENTS`]: '9092',
        [`${name}_PORT`]: 'tcp://127.0.0.1:9092',
        [`${name}_PORT_9092_TCP`]: 'tcp://127.0.0.1:9092',
        [`${name}_PORT_9092_TCP_PROTO`]: 'tcp',
        [`${name}_PORT_9092_TCP_PORT`]: '9092',
        [`${name}_PORT_53_UDP_ADDR`]: '127.0.0.1',
      })
      expect(config).toMatchObject({ unused: [], warnings: [], values: parse({}).values })
    },
  )

  test('rank ROOKERY_ over KAFKA_CFG_ over KAFKA_ over the file', () => {
    const partitions = (env: Variables) => parseConfig({ env, file: 'num.partitions=2' }).values.numPartitions
    expect(partitions({ KAFKA_NUM_PARTITIONS: '' })).toBe(2)
    expect(partitions({ KAFKA_NUM_PARTITIONS: '3' })).toBe(3)
    expect(partitions({ KAFKA_CFG_NUM_PARTITIONS: '4', KAFKA_NUM_PARTITIONS: '3' })).toBe(4)
    expect(partitions({ ROOKERY_NUM_PARTITIONS: '5', KAFKA_CFG_NUM_PARTITIONS: '4' })).toBe(5)
  })

  test('rank the same when they use different names of one setting', () => {
    expect(parse({ ROOKERY_NODE_ID: '2', KAFKA_BROKER_ID: '1' }).nodeId).toBe(2)
    expect(parse({ KAFKA_CFG_NODE_ID: '0', KAFKA_BROKER_ID: '1' }).nodeId).toBe(0)
    expect(parse({ ROOKERY_LOG_DIR: '/a', KAFKA_LOG_DIRS: '/b' }).logDirs).toEqual(['/a'])
    const { topicDefaults } = parse({ ROOKERY_LOG_RETENTION_HOURS: '1', KAFKA_LOG_RETENTION_MS: '5' })
    expect(topicDefaults.retentionMs).toBe(3_600_000)
  })

  test('of images and applications are skipped', () => {
    const names = ['HEAP_OPTS', 'JMX_PORT', 'LOG4J_LOGGERS', 'BROKERS', 'TOPIC', 'PORT', 'RETENTION_MS', 'CLIENT_ID']
    const env = Object.fromEntries(names.map((name) => [`KAFKA_${name}`, 'x']))
    expect(parse(env)).toMatchObject({ unused: [], warnings: [] })
  })

  test.each([
    ['KAFKA_COMPRESSION_TYPE', 'none'],
    ['KAFKA_COMPRESSION_TYPE', 'gzip'],
    ['KAFKA_REQUEST_TIMEOUT_MS', '30s'],
    ['KAFKA_CONNECTIONS_MAX_IDLE_MS', '1000'],
    ['KAFKA_FETCH_MAX_BYTES', '100'],
    ['KAFKA_MESSAGE_MAX_BYTES', '100'],
    ['KAFKA_SSL_TRUSTSTORE_LOCATION', '/app/ca.pem'],
    ['KAFKA_LOG_DIR', '/app/logs'],
    ['KAFKA_CLUSTER_ID', clusterId],
    ['KAFKA_HTTP_PORT', '8080'],
    ['KAFKA_ALLOW_OPEN_CONTROLLER_LISTENER', 'true'],
  ])("in an application's shell: %s=%s changes nothing", (name, text) => {
    const config = parse({ [name]: text, KAFKA_SASL_JAAS_CONFIG: 'x', KAFKA_SECURITY_PROTOCOL: 'SASL_SSL' })
    expect(config.values).toEqual(parse({}).values)
    expect(config.warnings).toEqual([expect.stringContaining(name)])
    expect(config.warnings[0]).not.toContain(text)
  })

  test.each<Variables>([
    { ROOKERY_IMAGE_LOG_DIRS: '/data' },
    { KAFKA_LISTENERS: 'PLAINTEXT://:1' },
    { KAFKA_NODE_ID: '1' },
  ])('that applications use too are read beside %o', (env) => {
    expect(parse({ ...env, KAFKA_COMPRESSION_TYPE: 'gzip' }).values.compressionType).toBe('gzip')
  })

  test.each(['KAFKA_', 'KAFKA_CFG_'])("with the prefix %s set Rookery's own keys too", (prefix) => {
    const config = parse({ KAFKA_NODE_ID: '1', [`${prefix}ALLOW_OPEN_CONTROLLER_LISTENER`]: 'true' })
    expect(config.values.allowOpenControllerListener).toBe(true)
  })

  test('spell _ as __ and - as ___', () => {
    expect(parse({ KAFKA_LISTENER_NAME_MY__NET_SCRAM___SHA___256_SASL_LOGIN_CLASS: 'x' }).unused).toEqual([
      'listener.name.my_net.scram-sha-256.sasl.login.class',
    ])
  })

  test('are named when their value is refused', () => {
    expect(() => parse({ KAFKA_NUM_PARTITIONS: 'x' })).toThrow('num.partitions=x (KAFKA_NUM_PARTITIONS)')
    expect(() => parse({ KAFKA_AUTHORIZER_CLASS_NAME: 'a.B' })).toThrow('KAFKA_AUTHORIZER_CLASS_NAME')
    expect(() => parse({ KAFKA_CFG_LISTENERS: 'SASL_SSL://:9092' })).toThrow('ssl.keystore.location is not set')
  })

  test('KAFKA_ZOOKEEPER_CONNECT starts a single node with one warning', () => {
    const config = parse({ KAFKA_ZOOKEEPER_CONNECT: 'zk:2181', KAFKA_ZOOKEEPER_SESSION_TIMEOUT_MS: '1' })
    expect(config).toMatchObject({ isAlone: true, unused: [], warnings: [expect.stringContaining('no ZooKeeper')] })
  })
})

describe('the image', () => {
  const inImage = (env: Variables, file?: string) =>
    parseConfig({ env: { ROOKERY_IMAGE_LOG_DIRS: '/data', ...env }, file, hostName: 'box' })

  test.each<[Variables, string]>([
    [{}, ':::9092 as localhost:9092'],
    [{ KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:29092' }, ':::29092 as kafka:29092'],
    [
      {
        KAFKA_ADVERTISED_LISTENERS: 'A://a:1, B://[::1]:2',
        KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'A:PLAINTEXT,B:PLAINTEXT',
      },
      ':::1 as a:1, :::2 as ::1:2',
    ],
    [{ KAFKA_LISTENERS: 'PLAINTEXT://kafka:1' }, 'kafka:1 as kafka:1'],
    [{ KAFKA_LISTENERS: 'PLAINTEXT://0.0.0.0:1' }, '0.0.0.0:1 as null:1'],
    [{ KAFKA_CFG_ZOOKEEPER_CONNECT: 'zk:2181' }, ':::9092 as null:9092'],
    [{ ROOKERY_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:19092' }, ':::9092 as localhost:19092'],
    [{ ROOKERY_LISTENERS: 'PLAINTEXT://0.0.0.0:1' }, '0.0.0.0:1 as localhost:9092'],
  ])('with %o listens on %s', (env, expected) => {
    const shown = inImage(env).listeners.map(
      (it) => `${it.host}:${it.port} as ${it.advertisedHost}:${it.advertisedPort}`,
    )
    expect(shown.join(', ')).toBe(expected)
  })

  test('advertises its host name to the other nodes of a cluster', () => {
    const { listeners } = inImage({
      KAFKA_CFG_LISTENERS: 'PLAINTEXT://:9092,CONTROLLER://:9093',
      KAFKA_CFG_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
      KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: '1@a:9093,2@b:9093',
    })
    expect(listeners).toMatchObject([{ advertisedHost: 'box' }])
  })

  test('has a data folder that variables replace and a file does not', () => {
    expect(inImage({ KAFKA_LOG_DIRS: '/k' }).logDirs).toEqual(['/k'])
    expect(inImage({}, 'log.dirs=/tmp/kafka-logs')).toMatchObject({
      logDirs: ['/data'],
      warnings: [expect.stringContaining('set ROOKERY_LOG_DIRS')],
    })
  })

  test('keeps the listeners of a file that names a controller listener', () => {
    const file = 'listeners=PLAINTEXT://:1,CONTROLLER://:2\ncontroller.listener.names=CONTROLLER'
    expect(inImage({}, file)).toMatchObject({ listeners: [{ port: 1 }], controllerListeners: [{ port: 2 }] })
  })

  test.each(['CLUSTER_ID', 'KAFKA_CLUSTER_ID', 'KAFKA_KRAFT_CLUSTER_ID'])('takes the cluster id from %s', (name) => {
    expect(inImage({ [name]: clusterId }).values.clusterId).toBe(clusterId)
    expect(inImage({ [name]: 'dev' })).toMatchObject({
      values: { clusterId: null },
      warnings: [expect.stringContaining(name)],
    })
    expect(parse({ CLUSTER_ID: clusterId }).values.clusterId).toBeNull()
  })
})

describe("an unknown variable in a broker's environment", () => {
  const broker = { KAFKA_NODE_ID: '1' }

  test.each([
    'LOG_RETENTION_DAYS',
    'LOG_RETENTION',
    'LOG_RETENSION_HOURS',
    'RETENTION_MS',
    'CLEANUP_POLICY',
    'OFFSETS_RETENTION_DAYS',
    'MIN_ISR',
    'DEFAULT_REPLICATION',
    'SSL_CLIENT_AUTHENTICATION',
    'SSL_CLIENT_AUTH_REQUIRED',
    'TLS_CLIENT_AUTH',
    'LISTENER_NAME_SSL_SSL_CLIENT_AUTHENTICATION',
    'TLS_EXTERNAL_CLIENT_AUTH',
    'LOGS_RETENTION_DAYS',
    'AUTHORIZATION_CLASS_NAME',
    'AUTHORIZER_CLASS',
    'AUTHORISER_CLASS_NAME',
    'SUPERUSERS',
    'CFG_LOG_RETENTION_DAYS',
  ])('is refused if it nearly guards data or access: KAFKA_%s', (name) => {
    const start = () => parse({ ...broker, [`KAFKA_${name}`]: 'required' })
    expect(start).toThrow(`(KAFKA_${name})`)
    expect(start).not.toThrow('=required')
    expect(parse({ ...broker, [`KAFKA_${name}`]: '' }).warnings).toEqual([])
  })

  test.each([
    ['LISTENER_SECURITY_PROTOCOL', 'SASL_SSL'],
    ['LISTENER_NAME_EXTERNAL', 'SSL'],
    ['TLS_CLIENT_AUTH', 'REQUIRED'],
    ['TLS_CLIENT_AUTH', 'true'],
  ])('is refused if its value asks for protection: KAFKA_%s=%s', (name, text) => {
    expect(() => parse({ ...broker, [`KAFKA_${name}`]: text })).toThrow(`(KAFKA_${name})`)
  })

  // Public Compose files have these, and Kafka's images start with them.
  test.each([
    ['RETENTION_CHECK_INTERVAL_MS', '300000'],
    ['CFG_LOG_RETENTION_CHECK_INTERVALS_MS', '300000'],
    ['LISTENER_SECURITY_PROTOCOL', 'PLAINTEXT'],
    ['LISTENER_NAME_INTERNAL', 'INSIDE'],
    ['LISTENER_NAME_SASL_PLAINTEXT_PLAIN_SASL_JAAS_CONFIG', 'any'],
    ['LISTENER_NAME_SASL__SSL_SCRAM_SHA_512_SASL_JAAS_CONFIG', 'any'],
    ['LISTENER_NAME_EXTERNAL_CONFLUENT_METADATA_SERVER_ENABLE', 'true'],
    ['CFG_TLS_CLIENT_AUTH', 'required'],
    ['TLS_CLIENT_AUTH', 'none'],
    ['TLS_ENABLED', 'true'],
    ['SUPERUSER_PASSWORD', 'secret'],
  ])('only gets a warning if nothing is lost or opened without it: KAFKA_%s=%s', (name, text) => {
    expect(parse({ ...broker, [`KAFKA_${name}`]: text }).warnings).toEqual([
      `KAFKA_${name}: ignored, because no setting has such a name`,
    ])
  })

  test('is otherwise named in one line, without its value', () => {
    const env = { KAFKA_TOPIC: 'a', KAFKA_SASL_PASSWORD: 'secret', KAFKA_SSL: 'true', KAFKA_NUM_PARTITION: '3' }
    expect(parse({ ...broker, ...env }).warnings).toEqual([
      'KAFKA_NUM_PARTITION, KAFKA_SASL_PASSWORD, KAFKA_SSL, KAFKA_TOPIC: ignored, because no setting has such a name',
    ])
  })

  test("is skipped if it is an image's own", () => {
    const names = ['OPTS', 'HEAP_OPTS', 'JMX_PORT', 'LOG4J_LOGGERS', 'CLIENT_USERS', 'TLS_TYPE', 'TLS_CLIENT_AUTH']
    const env = Object.fromEntries([...names, 'CLIENT_LISTENER_NAME'].map((name) => [`KAFKA_${name}`, 'required']))
    expect(parse({ ...broker, KAFKA_CFG_NODE_ID: '1', ...env }).warnings).toEqual([])
  })
})

describe('a key that a file repeats', () => {
  test.each([
    ['log.retention.hours', '8760', '168'],
    ['log.cleanup.policy', 'compact', 'delete'],
    ['min.insync.replicas', '2', '1'],
    ['ssl.client.auth', 'required', 'NONE'],
    ['authorizer.class.name', 'org.apache.kafka.metadata.authorizer.StandardAuthorizer', ''],
  ])('is refused with both lines if %s gets its default back', (key, first, last) => {
    expect(() => parseConfig({ file: `${key}=${first}\nnum.partitions=1\n${key} = ${last} \n` })).toThrow(
      `${key} is set in server.properties line 1 and again in server.properties line 3, which would bring back the default`,
    )
  })

  test.each([{ overrides: ['log.retention.hours=24'] }, { env: { KAFKA_LOG_RETENTION_HOURS: '24' } }])(
    'is not reported if neither line counts: %j',
    (stronger) => {
      const { warnings } = parseConfig({ file: 'log.retention.hours=8760\nlog.retention.hours=168\n', ...stronger })
      expect(warnings).toEqual([])
    },
  )

  test("only gets a warning where a script has appended to Kafka's sample", () => {
    const sample = 'log.retention.hours=168\noffsets.topic.replication.factor=1\nnum.partitions=1\n'
    const file = `${sample}log.retention.hours=8760\noffsets.topic.replication.factor=3\nnum.partitions=1\n`
    const { warnings, topicDefaults } = parseConfig({ file })
    expect(warnings.filter((warning) => warning.endsWith('the later line counts'))).toHaveLength(2)
    expect(topicDefaults.retentionMs).toBe(8760 * 3_600_000)
  })
})

test('a file with a wrong form of ssl.client.auth is refused', () => {
  expect(() => parseConfig({ file: 'ssl.client.authentication=required' })).toThrow('is not a Kafka or Rookery setting')
})
