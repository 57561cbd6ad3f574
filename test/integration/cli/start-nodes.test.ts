import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest'
import { planCluster } from '../../../src/cli/start/local-cluster/layout.ts'
import { parseConfig } from '../../../src/foundation/config/index.ts'
import { callConsole } from '../../support/http/console.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { readmeExample } from '../../support/manual/readme.ts'
import { freePorts } from '../../support/processes/free-ports.ts'
import { type RunningProgram, rookeryMain, startProgram } from '../../support/processes/programs.ts'
import { rookery } from '../../support/processes/rookery-process.ts'
import { avroRecord, RegistryClient } from '../../support/schemas/registry.ts'
import { plainModule, scramModule } from '../../support/security/logins.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

let directory: Awaited<ReturnType<typeof temporaryFolder>>
const supervisors: RunningProgram[] = []

beforeEach(async () => {
  directory = await temporaryFolder()
})
afterEach(async () => {
  for (const supervisor of supervisors.splice(0)) {
    supervisor.kill('SIGTERM')
    await supervisor.ended()
  }
  await directory[Symbol.asyncDispose]()
})

/** Runs `rookery start` on free ports. Its nodes share its output, so `ended` resolves only when they have ended too. */
function start(line: string, ...args: string[]): RunningProgram {
  const ports = ['--port', '0', '--http-port', '0']
  const command = [rookeryMain, 'start', ...ports, ...line.split(' '), ...args]
  const supervisor = startProgram(process.execPath, command, { cwd: directory.path })
  supervisors.push(supervisor)
  return supervisor
}

interface Serving {
  readonly bootstrapServers: string
  readonly http: string
  readonly schemaRegistry: string
  readonly nodes: readonly { readonly id: number; readonly pid: number }[]
}

async function untilServing(supervisor: RunningProgram): Promise<Serving> {
  const find = () => supervisor.lines().find((line) => line.includes('"msg":"serving"'))
  await supervisor.until(() => find() !== undefined, 'the cluster serves')
  return JSON.parse(find()!) as Serving
}

async function run({ bootstrapServers }: Pick<Serving, 'bootstrapServers'>, line: string, input = ''): Promise<string> {
  const { code, stdout, stderr } = await rookery([...line.split(' '), '-b', bootstrapServers], { input })
  expect(code, stderr).toBe(0)
  return stdout
}

test("the manual's local cluster survives a killed node, stops at Ctrl-C, and keeps its data", async () => {
  const line = /^rookery start (.*)$/m.exec(readmeExample('nodes', ''))![1]!
  const first = start(line, '--log-format', 'human')
  await first.until(({ stdout }) => stdout.includes('Ctrl-C'), 'the banner')
  const bootstrapServers = /serves Kafka clients on (\S+)/.exec(first.stdout)![1]!
  const consoleUrl = /Console +(\S+)/.exec(first.stdout)![1]!
  const pids = [...first.stdout.matchAll(/pid (\d+)/g)].map(([, pid]) => Number(pid))
  expect([bootstrapServers.split(',').length, new Set(pids).size]).toEqual([3, 3])
  expect(first.stdout).not.toContain('node started')
  const cluster = { bootstrapServers }
  const [orders] = [JSON.parse(await run(cluster, 'topics describe orders --json'))].flat()
  expect(orders.partitions.map(({ replicas }: { replicas: number[] }) => replicas.length)).toEqual([3, 3, 3])

  process.kill(pids[0]!, 'SIGKILL')
  await first.until(({ stderr }) => stderr.includes('Node 1 was killed by SIGKILL. Running: 2 of 3'), 'the notice')
  await run(cluster, 'produce orders', 'latte\n')
  expect(JSON.stringify(await callConsole(consoleUrl, 'topics'))).toContain('"orders"')
  first.kill('SIGUSR2')
  await first.until(({ stderr }) => stderr.includes('Node 1 serves again'), 'the restart')

  // The proxy has stayed with node 2 since the kill, and this client has an open connection to it.
  const { nodeId } = await callConsole(consoleUrl, 'status')
  expect(nodeId).toBe(2)
  process.kill(pids[1]!, 'SIGSTOP')
  await expect.poll(async () => (await callConsole(consoleUrl, 'status')).nodeId, { timeout: 60_000 }).not.toBe(nodeId)
  first.kill('SIGINT')
  const { exitCode, stdout, output } = await first.ended()
  expect(exitCode, output).toBe(0)
  expect(stdout.match(/serves Kafka clients/g)).toHaveLength(1)
  const entries = readdirSync(join(directory.path, 'data-cluster'))
  expect(entries).toEqual(['local-cluster.properties', 'node-1', 'node-2', 'node-3'])

  const resized = await start('--nodes 5').ended()
  expect(resized).toMatchObject({ exitCode: 2, stderr: expect.stringContaining('cluster of 3 nodes: use --nodes 3') })
  expect(readdirSync(join(directory.path, 'data-cluster'))).toEqual(entries)

  const second = start(line)
  expect(await run(await untilServing(second), 'consume orders --from beginning --max 1')).toBe('latte\n')
}, 300_000)

test('`start --nodes` passes on settings and users, and its nodes stop cleanly when it is killed', {
  tags: 'long',
}, async () => {
  const settings = [
    'log.dirs=own',
    'security.inter.broker.protocol=SASL_PLAINTEXT',
    'sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-512',
    'sasl.mechanism.inter.broker.protocol=PLAIN',
    `listener.name.sasl_plaintext.plain.sasl.jaas.config=${plainModule} username="b" password="p" user_b="p";`,
    'listener.security.protocol.map=SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  ]
  writeFileSync(join(directory.path, 'server.properties'), settings.join('\n'))
  const login = join(directory.path, 'app.properties')
  const jaas = `${scramModule} username="app" password="secret";`
  writeFileSync(login, `security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=${jaas}\n`)
  const supervisor = start('--nodes 2 --config server.properties --user app=secret --topic orders --schema-registry 0')
  const serving = await untilServing(supervisor)
  expect(await run(serving, `topics list --command-config ${login}`)).toContain('orders')
  const registries = serving.schemaRegistry.split(',').map((url) => new RegistryClient(url, { auth: 'app:secret' }))
  expect(await Promise.all(registries.map((registry) => registry.register('s', avroRecord('a'))))).toEqual([1, 1])
  expect(readdirSync(join(directory.path, 'own'))).toContain('node-2')

  supervisor.kill('SIGKILL')
  const { stdout } = await supervisor.ended()
  expect(stdout.match(/"node":\d[^\n]*"node stopped"/g)).toHaveLength(2)
})

test('a node that cannot start stops the others, and its error is printed once', async () => {
  mkdirSync(join(directory.path, 'data-cluster'))
  writeFileSync(join(directory.path, 'data-cluster/node-2'), 'a file')
  const { exitCode, stderr } = await start('--nodes 2').ended()
  expect(stderr).toMatch(/^rookery: Node 2 failed: [^\n]*node-2[^\n]*\n$/)
  expect(exitCode).toBe(1)
})

test('a port in use fails the start before any data is written', async () => {
  const [port] = await freePorts(1)
  const server = createServer().listen(port!, '127.0.0.1')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  expect(await start(`--nodes 3 --port ${port}`).ended()).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining(`Node 1 cannot listen on port ${port} (in use by another program)`),
  })
  expect(await start(`--nodes 3 --http-port ${port}`).ended()).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining(`Cannot listen for HTTP on localhost:${port} (in use by another program)`),
  })
  expect(await start(`--nodes 3 --schema-registry ${port}`).ended()).toMatchObject({
    exitCode: 1,
    stderr: expect.stringContaining('the schema registry needs 3 ports in a row'),
  })
  expect(existsSync(join(directory.path, 'data-cluster'))).toBe(false)
})

test('`start --nodes` rejects the data directory of a single node', async () => {
  writeFileSync(join(directory.path, 'meta.properties'), '')
  const { exitCode, stderr } = await start('--nodes 3 -o log.dirs=.').ended()
  expect(stderr).toContain('holds the data of a single node')
  expect([exitCode, readdirSync(directory.path)]).toEqual([2, ['meta.properties']])
})

test.each([
  ['--nodes 0', 'must be between 1 and 9'],
  ['--nodes three', 'must be between 1 and 9'],
  ['--nodes 3 -o node.id=7', 'node.id (--override) cannot be used with --nodes'],
  ['--nodes 3 -o listeners=PLAINTEXT://:1', 'listeners (--override) cannot be used with --nodes'],
  ['--nodes 3 -o coordination=zookeeper', 'coordination=zookeeper (--override) cannot be used with --nodes'],
  ['--nodes 3 -o num.partitions=many', 'num.partitions'],
  ['--nodes 3 --port 65533', '--port must be at most 65530'],
  ['--nodes 3 --topics-file missing.json', 'missing.json'],
])('`start %s` is a usage error', async (line, message) => {
  const { code, stderr } = await rookeryInProcess('start', ...line.split(' '))
  expect([code, stderr]).toEqual([2, expect.stringContaining(message)])
})

test('three nodes use ports 9092, 9094 and 9096 and ./data-cluster by default', async () => {
  const { nodes } = await planCluster({ overrides: [] }, 3)
  const configs = nodes.map(({ input }) => parseConfig(input))
  expect(configs.map(({ listeners, logDirs }) => `${listeners[0]?.port} ${logDirs}`)).toEqual([
    '9092 data-cluster/node-1',
    '9094 data-cluster/node-2',
    '9096 data-cluster/node-3',
  ])
  expect([configs[0]?.values.defaultReplicationFactor, configs[0]?.topicDefaults.minInSyncReplicas]).toEqual([3, 2])
})

test('a local cluster that has lost two nodes is rescued with its local-cluster.properties', {
  tags: 'long',
}, async () => {
  const first = start('--nodes 3 --topic orders')
  await run(await untilServing(first), 'produce orders', 'latte\n')
  first.kill('SIGINT')
  await first.ended()
  const folder = join(directory.path, 'data-cluster')
  const rescue = (...args: string[]) =>
    rookery(['quorum', 'rescue', '-c', join(folder, 'local-cluster.properties'), ...args])
  expect((await rescue()).stderr).toContain('the nodes 1, 2, 3: choose a node with --override node.id=ID')
  expect(await rescue('-o', 'node.id=3')).toMatchObject({
    stderr: '',
    stdout: expect.stringContaining('counted as lost: 1, 2'),
  })
  for (const name of ['node-1', 'node-3']) rmSync(join(folder, name), { recursive: true })
  expect(await rescue('--execute')).toMatchObject({
    stderr: '',
    stdout: expect.stringContaining('Node 2 is the only voter now'),
  })
  expect(await run(await untilServing(start('--nodes 3')), 'consume orders --from beginning --max 1')).toBe('latte\n')
})
