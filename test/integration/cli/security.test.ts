import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, describe, expect, test, vi } from 'vitest'
import { withCluster } from '../../../src/cli/connection/connect.ts'
import type { DoctorFinding } from '../../../src/cli/doctor/finding.ts'
import { createAcls } from '../../../src/client/engine/admin/acls/index.ts'
import { startBroker } from '../../../src/index.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { withTerminal } from '../../support/in-process/terminal.ts'
import { describeWithPeer } from '../../support/processes/peers.ts'
import { rookery } from '../../support/processes/rookery-process.ts'
import { createAuthority } from '../../support/security/certificates.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const folder = await temporaryFolder()
const users = { app: 'app-secret', ops: { password: 'ops-secret', superUser: true } }
const broker = await startBroker({ topics: ['orders'], security: { tls: 'self-signed', users, allow: [] } })
const open = await startBroker()
afterEach(async () => {
  vi.unstubAllEnvs()
  await broker.reset()
})
afterAll(async () => {
  await Promise.all([broker.stop(), open.stop()])
  await folder[Symbol.asyncDispose]()
})

let fileCount = 0
function fileOf(...lines: string[]): string {
  const path = join(folder.path, `file-${fileCount++}`)
  writeFileSync(path, `\ufeff${lines.join('\r\n')}`)
  return path
}

const ca = fileOf(broker.certificateAuthority!)
const lines = fileOf('latte')
const jaas = (user: string, password = `${user}-secret`) =>
  `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${password}";`

/** Later lines override earlier ones. */
function settingsOf(user: string, ...changes: string[]): string {
  return fileOf(
    `bootstrap.servers=${broker.bootstrapServers}`,
    'security.protocol=SASL_SSL ',
    `ssl.truststore.location=${ca}`,
    'sasl.mechanism=SCRAM-SHA-512',
    `sasl.jaas.config=${jaas(user)}`,
    ...changes,
  )
}

const [ops, app] = [settingsOf('ops'), settingsOf('app')]
const run = (file: string, line: string) => rookeryInProcess(...line.split(' '), '--command-config', file)

async function outputOf(file: string, line: string): Promise<string> {
  const { code, stdout, stderr } = await run(file, line)
  expect(code, stderr).toBe(0)
  return stdout.replace(/ +/g, ' ')
}

async function failedChecks(file: string, flags = ''): Promise<string[]> {
  const findings = JSON.parse((await run(file, `doctor --json ${flags}`.trim())).stdout) as DoctorFinding[]
  return findings.filter(({ status }) => status === 'fail').map(({ check }) => check)
}

/** With this timeout, a command that retried would outlast the test. */
async function expectRefusal(file: string, step: string, sentence: string): Promise<void> {
  const { code, stderr } = await run(file, 'offsets orders --timeout 3600')
  expect({ code, stderr }).toEqual({ code: 1, stderr: expect.stringContaining(sentence) })
  expect(stderr).not.toMatch(/secret|\n./)
  expect(await failedChecks(file, '--topic orders')).toEqual([step])
}

test('a user is added, gets a new password and is deleted', async () => {
  const added = await rookery(['users', 'add', 'eve'], {
    input: 'eve-secret\r\n',
    env: { ROOKERY_COMMAND_CONFIG: ops },
  })
  expect(added).toMatchObject({ code: 0, stdout: 'User eve added\n' })
  expect(await outputOf(ops, 'users list')).toContain('eve SCRAM-SHA-256, SCRAM-SHA-512')
  await outputOf(settingsOf('eve'), 'topics list')
  expect(await run(ops, 'users add eve --password new --mechanism SCRAM-SHA-512')).toMatchObject({
    stdout: 'Password of eve changed\n',
    stderr: expect.stringContaining('still works with SCRAM-SHA-256'),
  })
  expect((await run(settingsOf('eve'), 'topics list')).code).toBe(1)
  expect(await run(ops, 'users delete eve nobody')).toMatchObject({ code: 1, stdout: 'User eve deleted\n' })
  expect(await outputOf(ops, 'users list')).not.toContain('eve')
})

test('a deleted user also loses a password that the listing did not have yet', async () => {
  await outputOf(ops, 'users add eve --password old --mechanism SCRAM-SHA-256')
  const answer = async () => {
    const added = await rookery(['users', 'add', 'eve', '--password', 'eve-secret', '--command-config', ops])
    return added.code === 0 ? 'y' : 'n'
  }
  const deletion = await withTerminal(answer, () => run(ops, 'users delete eve'))
  expect(deletion).toMatchObject({ code: 0, stdout: 'User eve deleted\n' })
  expect((await run(settingsOf('eve'), 'topics list')).code).toBe(1)
})

test('ACLs let a user write and read until they are deleted', async () => {
  await outputOf(ops, 'acls add --user app --topic orders --allow write')
  await outputOf(app, `produce orders --file ${lines}`)
  expect((await run(app, 'consume orders --exit')).stderr).toContain('lacks a permission')
  await outputOf(ops, 'acls add --user * --topic ord* --group billing --allow Read,DESCRIBE_CONFIGS')
  expect(await outputOf(app, 'consume orders --exit --group billing')).toBe('latte\n')
  expect(await outputOf(app, 'groups describe billing')).toContain('orders')
  expect(await failedChecks(app, '--topic orders --group billing')).toEqual([])
  expect(await failedChecks(app, '--group other')).toEqual(['permission'])
  expect((await outputOf(ops, 'acls list --topic orders --user app')).split('\n')).toEqual([
    'USER PERMISSION OPERATION RESOURCE HOST',
    '* allow describe-configs topic ord* *',
    '* allow read topic ord* *',
    'app allow write topic orders *',
    '',
  ])
  expect(await outputOf(ops, 'acls delete --topic orders')).toContain('1 ACL deleted')
  expect((await run(ops, 'acls delete --topic orders')).code).toBe(1)
  expect((await run(app, `produce orders --file ${lines}`)).stderr).toContain('lacks a permission')
})

test('quotas are set, listed and deleted', async () => {
  await outputOf(ops, 'quotas set --user app --produce 10MiB --fetch 512k')
  await outputOf(ops, 'quotas set --default-user --client-id batch --fetch 1m')
  await outputOf(ops, 'quotas delete --user app --fetch')
  expect(await outputOf(ops, 'quotas list')).toBe(
    'FOR PRODUCE FETCH\nuser app 10.0 MiB/s -\ndefault user, client-id batch - 1.0 MiB/s\n',
  )
})

test('a reset restores users, ACLs and quotas', async () => {
  const allow = [{ user: 'app', topic: 'orders', operations: ['read'] }] as const
  await using own = await startBroker({ security: { tls: 'self-signed', users, allow } })
  const as = (user: string) => settingsOf(user, `bootstrap.servers=${own.bootstrapServers}`)
  const state = async () => [
    await outputOf(as('ops'), 'users'),
    await outputOf(as('ops'), 'acls'),
    await outputOf(as('ops'), 'quotas'),
  ]
  const atStart = await state()
  const changes = [
    'users add app --password x',
    'users add eve --password x',
    'acls delete -u app',
    'acls add -u eve --cluster --deny all',
    'quotas set -u app --fetch 1k',
  ]
  for (let round = 0; round < 2; round++) {
    for (const line of changes) await outputOf(as('ops'), line)
    await own.reset()
    expect(await state()).toEqual(atStart)
    await outputOf(as('app'), 'topics list')
  }
})

test('acls add removes pasted blanks, and list and delete find an ACL that was stored with them', async () => {
  const acls = async (...args: string[]) => (await rookeryInProcess('acls', ...args, '--command-config', ops)).stdout
  expect(await acls('add', '-u', 'user:anna ', '-g', ' bill* ', '--deny', 'read')).toMatch(
    /^anna +deny +read +group bill\* /m,
  )
  expect(await acls('delete', '-u', 'anna', '-g', 'bill*', '--yes')).toContain('1 ACL deleted')
  const stray = {
    principal: 'User:anna ',
    resourceType: 'group',
    resourceName: 'billing ',
    patternType: 'literal',
    permission: 'deny',
    operation: 'read',
    host: '*',
  } as const
  await withCluster({ commandConfig: ops, timeout: 30 }, (cluster) => createAcls(cluster, [stray]))
  expect(await acls('list', '-u', 'anna ')).toMatch(/^"anna " +deny +read +group "billing " /m)
  expect(await acls('delete', '-u', 'anna ', '--yes')).toContain('1 ACL deleted')
})

test.each([
  ['acls add --topic orders --allow read', 'use --user'],
  ['acls add --user app --topic orders', 'use --allow or --deny'],
  ['acls add --user app --topic a;b --allow read', 'expected one name'],
  ['acls add --user app --topic orders --allow wirte', "Unknown operation 'wirte'"],
  ['acls add --user anna* --topic orders --deny read', '--user anna*: expected a whole name'],
  ['acls add --user anna,shop --topic orders --deny read', 'A list would apply to none'],
  ['acls add --user CN=anna;User:CN=shop --topic orders --deny read', 'A list would apply to none'],
  ['acls add --user Group:ops --topic orders --deny read', 'Brokers know no groups of users'],
  ['acls add --user app --group billing,audit --deny read', '--group billing,audit: expected one name'],
  ['acls add --user ops --topic orders --deny read', 'No ACL applies to a super user'],
  ['acls add --user app --group *-prod --deny read', 'a star only at the end'],
  ['acls add --user app --group g --allow write', '--group has no operation write'],
  ['acls add --user app --cluster --deny all --host localhost', 'expected an IP address'],
  ['acls delete', 'No filter given'],
  ['quotas set --produce 1m', 'No user or client id given'],
  ['quotas set --user * --produce 1m', '--default-user'],
  ['quotas set --user app --request-percentage 0', 'Expected a percentage above 0'],
  ['users add eve=secret', 'Expected only a user name'],
])('%s is a usage error', async (line, sentence) => {
  expect(await run(ops, line)).toMatchObject({ code: 2, stderr: expect.stringContaining(sentence) })
})

test.each([
  'topics create other',
  'topics describe orders',
  'topics delete orders',
  `produce orders --file ${lines}`,
  'consume orders',
  'groups describe billing',
  'transactions describe one',
  'configs describe broker 1',
  'reassign list',
  'leaders elect',
  'leaders demote 1',
  'clients',
  'quorum status',
  'users list',
  'users add eve --password x',
  'acls list',
  'acls add --user app --cluster --allow all',
  'quotas set --user app --fetch 1m',
])('%s fails at once without a permission', async (line) => {
  expect(await run(app, `${line} --timeout 3600`)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('lacks a permission'),
  })
})

describe('commands and the doctor name the failed step', () => {
  const toOpen = `bootstrap.servers=${open.bootstrapServers}`
  test.each([
    ['tls', 'speaks TLS. Set security.protocol=SSL', ['security.protocol=PLAINTEXT']],
    ['tls', 'speaks TLS. Set security.protocol=SASL_SSL', ['security.protocol=SASL_PLAINTEXT']],
    ['tls', 'speaks plain text', [toOpen]],
    ['certificate', 'is not trusted', ['ssl.truststore.location=']],
    ['login', 'requires a login with PLAIN or SCRAM', ['security.protocol=SSL']],
    ['login', 'login of user app failed', [`sasl.jaas.config=${jaas('app', 'wrong-secret')}`]],
    ['login', 'has no SASL', [toOpen, 'security.protocol=SASL_PLAINTEXT']],
    [
      'login',
      'offers only',
      ['sasl.mechanism=OAUTHBEARER', 'sasl.jaas.config=', `sasl.oauthbearer.token.endpoint.url=file:${lines}`],
    ],
    ['permission', 'lacks a permission', []],
  ])('%s: %s', (step, sentence, changes) => expectRefusal(settingsOf('app', ...changes), step, sentence))

  test('no step fails for a super user', async () => {
    expect(await outputOf(ops, 'doctor --write')).toMatch(
      /^OK bootstrap .*\nOK certificate .*\nOK login .*\n.*\nOK permission /,
    )
  })
})

describeWithPeer('openssl', 'client certificates', () => {
  test('name the user, and are explained when they or the host name do not fit', async () => {
    const authority = createAuthority(folder.path, 'ours')
    const { keyFile: key, certificateFile: certificate } = authority.issue('broker', { names: 'DNS:localhost' })
    await using mutual = await startBroker({
      topics: ['orders'],
      security: {
        tls: { key, certificate, certificateAuthority: authority.file, clientCertificates: 'required' },
        allow: [{ user: 'CN=app', topic: '*', operations: ['describe'] }],
      },
    })
    const common = [
      `bootstrap.servers=${mutual.bootstrapServers}`,
      'security.protocol=ssl',
      `ssl.ca.location=${authority.file}`,
    ]
    const { keyFile, certificateFile } = authority.issue('app')
    const own = [`ssl.key.location=${keyFile}`, `ssl.certificate.location=${certificateFile}`]
    await outputOf(fileOf(...common, ...own), 'offsets orders')
    await expectRefusal(fileOf(...common), 'certificate', 'requires a client certificate')
    const foreign = `ssl.keystore.location=${createAuthority(folder.path, 'theirs').issue('guest').keyStoreFile}`
    await expectRefusal(fileOf(...common, foreign), 'certificate', "does not accept this client's certificate")
    const byAddress = fileOf(...common, ...own, `bootstrap.servers=127.0.0.1:${mutual.port}`)
    await expectRefusal(byAddress, 'certificate', 'does not name 127.0.0.1')
  })
})

describe('client settings', () => {
  test('take the password from keys of librdkafka, a config provider or a JAAS file', async () => {
    vi.stubEnv('OPS_PASSWORD', 'ops-secret')
    vi.stubEnv('KAFKA_OPTS', `-Djava.security.auth.login.config=${fileOf(`KafkaClient { ${jaas('ops')} };`)}`)
    const provider = [
      'config.providers=env',
      'config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    ]
    for (const changes of [
      ['sasl.mechanism=PLAIN', 'sasl.username=ops', 'sasl.password=ops-secret'],
      [...provider, `sasl.jaas.config=${jaas('ops', `\${env:OPS_PASSWORD}`)}`],
      ['sasl.jaas.config='],
    ]) {
      expect(await outputOf(settingsOf('nobody', ...changes), 'topics list')).toContain('orders')
    }
  })

  test.each([
    ['security.protocol=TLS', 'expected PLAINTEXT, SSL'],
    ['sasl.mechanism=GSSAPI', 'expected PLAIN, SCRAM'],
    ['sasl.jaas.config=', 'username="NAME"'],
    ['sasl.jaas.config=ScramLoginModule required password="secret', 'expected a value'],
    ['ssl.truststore.location=/nowhere/ca.pem', 'no such file'],
    ['ssl.key.password=secret\\user', 'write a backslash'],
  ])('%s is refused without showing a secret', async (change, sentence) => {
    const { code, stderr } = await run(settingsOf('app', change), 'topics list')
    expect({ code, stderr }).toEqual({ code: 2, stderr: expect.stringContaining(sentence) })
    expect(stderr).not.toContain('secret')
  })

  test("work in Kafka's tools, which do not wait after a refused login", async () => {
    const server = ['--bootstrap-server', broker.bootstrapServers, '--topic', 'orders']
    await rookery(['kafka-console-producer', ...server, '--producer.config', ops], { input: 'tea\n' })
    const consume = [
      'kafka-console-consumer',
      ...server,
      '--from-beginning',
      '--max-messages',
      '1',
      '--consumer.config',
    ]
    expect(await rookeryInProcess(...consume, ops)).toMatchObject({ code: 0, stdout: 'tea\n' })
    expect((await rookeryInProcess(...consume, settingsOf('nobody'))).stderr).toMatch(
      /^Error: .*login of user nobody failed/,
    )
  })
})
