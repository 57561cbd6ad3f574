import { existsSync, readFileSync } from 'node:fs'
import { cp, mkdir, symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../support/condition.ts'
import { callConsole } from '../support/http/console.ts'
import { manualPages, readmeExample, root } from '../support/manual/readme.ts'
import { portsOfNodes } from '../support/processes/cluster-processes.ts'
import { type Outcome, type RunningProgram, runProgram, startProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { describeInstalledBackup } from './backup.ts'
import { describeInstalledBench } from './bench.ts'
import { describeInstallMatrix } from './matrix.ts'
import { describeInstalledQueue } from './queue.ts'

// The package as a user gets it: packed, installed in an empty project, run as compiled JavaScript.

interface PackedFile {
  readonly path: string
  readonly size: number
}
interface Packed {
  readonly filename: string
  readonly size: number
  readonly files: readonly PackedFile[]
}

let folder: Awaited<ReturnType<typeof temporaryFolder>>
let project: string
let packed: Packed
/** Why the package could not be installed here; undefined when it was. */
let missing: string | undefined

beforeAll(async () => {
  folder = await temporaryFolder()
  project = join(folder.path, 'project')
  await mkdir(project)
  packed = await pack(folder.path)
  missing = await install(join(folder.path, packed.filename))
  if (missing === undefined) return
  if (process.env.ROOKERY_REQUIRE_PEERS === '1') throw new Error(missing)
  process.stderr.write(`SKIPPED: the installed package: ${missing}\n`)
}, 180_000)
afterAll(() => folder[Symbol.asyncDispose]())

async function pack(destination: string): Promise<Packed> {
  const { exitCode, stdout, output } = await npm(root, 'pack', '--json', '--pack-destination', destination)
  expect(exitCode, output).toBe(0)
  // npm 11 gives a list, npm 12 an object by name; what scripts print may come before either.
  const json = JSON.parse(stdout.slice(stdout.search(/^[[{]$/m))) as Packed[] | Record<string, Packed>
  return Object.values(json)[0]!
}

/** From npm's cache where it has everything, from the registry otherwise. */
async function install(tarball: string): Promise<string | undefined> {
  await writeFile(join(project, 'package.json'), JSON.stringify({ name: 'project', private: true, type: 'module' }))
  const { exitCode, output } = await npm(
    project,
    'install',
    '--prefer-offline',
    tarball,
    'kafkajs@2',
    '@platformatic/kafka@2',
    '@types/debug@4', // the declarations of @platformatic/kafka need it
    '@kafkajs/confluent-schema-registry@4',
  )
  if (exitCode === 0) return undefined
  if (/\b(ENOTCACHED|ENOTFOUND|EAI_AGAIN|ECONNREFUSED|ECONNRESET|ETIMEDOUT|ERR_SOCKET_TIMEOUT)\b/.test(output)) {
    return 'npm cannot reach its registry, and its cache lacks something'
  }
  throw new Error(output)
}

function npm(cwd: string, ...args: string[]): Promise<Outcome> {
  const quiet = ['--loglevel=error', '--no-audit', '--no-fund', '--no-progress']
  return runProgram('npm', ['--prefix', cwd, ...args, ...quiet], { timeoutMs: 120_000 })
}

/** Runs in the project. In the checkout, `npx rookery` would build and run the checkout instead of the installed package. */
function node(...args: string[]): Promise<Outcome> {
  return runProgram(process.execPath, args, { cwd: project })
}

function vitest(...args: string[]): Promise<Outcome> {
  // Of its own it has 5 s for a test, which is enough for these where little else runs.
  const patient = ['--test-timeout=60000', '--hook-timeout=60000']
  return node(join(root, 'node_modules/vitest/vitest.mjs'), 'run', ...patient, ...args)
}

async function linkTestTools(): Promise<void> {
  await mkdir(installed('@types'), { recursive: true })
  for (const name of ['vitest', '@types/node']) {
    if (!existsSync(installed(name))) await symlink(join(root, 'node_modules', name), installed(name))
  }
}

const installed = (path: string) => join(project, 'node_modules', path)

test('the tarball has the compiled sources, the documents, the proto and Prometheus files, and nothing else', () => {
  const others = packed.files.map(({ path }) => path).filter((path) => !/^(dist|docs\/images)\//.test(path))
  const documents = [
    ...manualPages().map(({ name }) => name),
    'CHANGELOG.md',
    'LICENSE',
    'THIRD-PARTY-NOTICES.md',
    'package.json',
  ]
  const rules = ['alerts', 'confluent', 'jvm', 'strimzi-jmx'].map((name) => `rules/${name}.yml`)
  const prometheus = ['prometheus.yml', 'kubernetes.yml', 'pod-monitor.yaml', 'failover-dashboard.json', ...rules].map(
    (name) => `docker/prometheus/${name}`,
  )
  expect(others.sort()).toEqual([...documents, ...prometheus, 'proto/node.proto'].sort())
  const compiled = packed.files.map(({ path }) => path).filter((path) => path.startsWith('dist/'))
  const withoutSource = compiled.filter((path) => {
    const source = path.replace(/^dist\/(types\/)?/, 'src/').replace(/(\.d\.c?ts|\.c?js|\.js\.map)$/, '.ts')
    return !/^dist\/(chunks|client-chunks|console)\//.test(path) && !existsSync(join(root, source))
  })
  expect(withoutSource).toEqual(['dist/types/package.json'])
  const entries = compiled.filter((path) => path.endsWith('.js') && !path.includes('chunks/'))
  expect(entries.sort()).toEqual([
    'dist/cli/main.js',
    'dist/client.js',
    'dist/console/main.js',
    'dist/index.js',
    'dist/queue.js',
    'dist/vitest.js',
  ])
  expect(compiled).toContain('dist/index.d.ts')
  expect(compiled.filter((path) => path.includes('simulated'))).toEqual([])
  expect(packed.size).toBeLessThan(6_000_000)
})

// npm makes the program executable only when it first links it, as `npm link` or `npx rookery` in a checkout does.
test('the built program is executable, so a link to the checkout works after another build', async () => {
  const { exitCode, stdout, output } = await runProgram(join(root, 'dist/cli/main.js'), ['--help'])
  expect(exitCode, output).toBe(0)
  expect(stdout).toContain('Usage: rookery')
})

test('the small package installs alone, is small, and sends and reads with every codec', async () => {
  const { exitCode, output } = await npm(root, 'run', 'check:client-package')
  expect(exitCode, output).toBe(0)
})

describe('the installed package', () => {
  test("the client's errors are instances of the broker's RookeryError", async ({ skip }) => {
    skip(missing !== undefined, missing)
    const code = `import { RookeryError } from 'rookery'; import { QueueError } from 'rookery/queue'
      console.log(new QueueError('A', 'a') instanceof RookeryError, new Error() instanceof RookeryError)`
    const { stdout, output } = await runProgram(process.execPath, ['--input-type=module', '--eval', code], {
      cwd: project,
    })
    expect(stdout.trim(), output).toBe('true false')
  })

  test("runs README's program with all options, and ends by itself", async ({ skip }) => {
    skip(missing !== undefined, missing)
    const path = join(project, 'options.ts')
    await writeFile(path, readmeExample('file=options.ts', ''))
    const { exitCode, output } = await node(path)
    expect(exitCode, output).toBe(0)
    expect(output).toMatch(/localhost:\d+ [\w-]{22} \/.*rookery-/)
  })

  test("runs README's tests", async ({ skip }) => {
    skip(missing !== undefined, missing)
    await linkTestTools()
    const names = ['first.test.ts', 'orders.test.ts', 'extras.test.ts']
    for (const name of names) {
      await writeFile(join(project, name), readmeExample(`file=${name}`, ''))
    }
    const { exitCode, output } = await vitest('--root', project, '--dir', project, ...names)
    expect(exitCode, output).toBe(0)
    expect(output).toContain('6 passed')
  })

  test("runs the manual's test with Avro and the schema registry", async ({ skip }) => {
    skip(missing !== undefined, missing)
    await linkTestTools()
    await writeFile(join(project, 'avro.test.ts'), readmeExample('file=avro.test.ts', ''))
    const { exitCode, output } = await vitest('--root', project, '--dir', project, 'avro.test.ts')
    expect(exitCode, output).toBe(0)
    expect(output).toContain('1 passed')
  })

  test.for([
    ['order-service', 6],
    ['mail-service', 5],
  ] as const)('runs the tests of the example %s', { tags: 'long' }, async ([name, count], { skip }) => {
    skip(missing !== undefined, missing)
    await linkTestTools()
    const example = join(project, name)
    const filter = (path: string) => !path.endsWith('node_modules') // a local install would hide the packed package
    await cp(join(root, 'examples', name), example, { recursive: true, filter })
    const { exitCode, output } = await vitest('--root', example)
    expect(exitCode, output).toBe(0)
    expect(output).toContain(`${count} passed`)
  })

  test("runs README's test with the broker of a whole run", async ({ skip }) => {
    skip(missing !== undefined, missing)
    await linkTestTools()
    await mkdir(join(project, 'shared'), { recursive: true })
    for (const name of ['shared/vitest.config.ts', 'shared/payments.test.ts', 'shared/seeding.test.ts']) {
      await writeFile(join(project, name), readmeExample(`file=${name}`, ''))
    }
    await writeFile(join(project, 'shared/setup.ts'), ownSetup)
    await writeFile(join(project, 'shared/own.config.ts'), ownConfig)
    await writeFile(join(project, 'shared/own.check.ts'), ownCheck)
    const shared = await vitest('--root', join(project, 'shared'))
    expect(shared.exitCode, shared.output).toBe(0)
    expect(shared.output).toContain('2 passed')
    const own = await vitest('--root', join(project, 'shared'), '--config', 'own.config.ts')
    expect(own.exitCode, own.output).toBe(0)
    expect(own.output).toContain('2 passed')
  })

  test('has types that strict TypeScript accepts, with those of its own declarations', async ({ skip }) => {
    skip(missing !== undefined, missing)
    await writeFile(join(project, 'wrong.ts'), misuse)
    await writeFile(join(project, 'cluster.test.ts'), readmeExample('file=cluster.test.ts', ''))
    const compilerOptions = { strict: true, noEmit: true, skipLibCheck: false, ...targetOptions }
    await writeFile(
      join(project, 'tsconfig.json'),
      JSON.stringify({ compilerOptions, include: ['*.ts', 'shared/*.test.ts', 'shared/setup.ts'] }),
    )
    const { stdout, stderr } = await node(join(root, 'node_modules/typescript/bin/tsc'), '-p', project)
    // These clients' own declarations don't pass without skipLibCheck.
    expect(`${stdout}${stderr}`.replace(/^\S*node_modules\/(@platformatic\/kafka|mappersmith)\/.*\n/gm, '')).toBe('')
  })

  test('unpacks batches in a worker thread, and loads what it loads late', async ({ skip }) => {
    skip(missing !== undefined, missing)
    const path = join(project, 'packed.mjs')
    await writeFile(path, packedRecords)
    const { exitCode, stdout, output } = await node(path)
    expect(exitCode, output).toBe(0)
    expect(stdout).toContain('a record without a key is refused')
  })

  test('loads a broker from few files', async ({ skip }) => {
    skip(missing !== undefined, missing)
    const hook = join(project, 'few-files.mjs')
    await writeFile(hook, loadedUrls)
    const args = ['--import', hook, '--input-type=module', '--eval', "import 'rookery'"]
    const { exitCode, stdout, output } = await runProgram(process.execPath, args, { cwd: project })
    expect(exitCode, output).toBe(0)
    const own = stdout.split('\n').filter((url) => url.includes('/rookery/dist/'))
    expect(own.length).toBeGreaterThan(0)
    // Without the layers of rolldown.config.ts there are over 60.
    expect(own.length).toBeLessThan(35)
  })

  test.for([
    ['import', ['--input-type=module', '--eval', "import 'rookery/queue'"]],
    ['require', ['--no-experimental-require-module', '--eval', "require('rookery/queue')"]],
  ] as const)('loads no broker and no dependency for an %s of rookery/queue', async ([, args], { skip }) => {
    skip(missing !== undefined, missing)
    const hook = join(project, 'all-loaded.mjs')
    await writeFile(hook, loadedUrls)
    const { exitCode, stdout, output } = await runProgram(process.execPath, ['--import', hook, ...args], {
      cwd: project,
    })
    expect(exitCode, output).toBe(0)
    const urls = stdout.split('\n').filter((url) => url.startsWith('file:'))
    expect(urls.filter((url) => !url.includes('/rookery/dist/'))).toEqual([])
    // The bundler marks the code of each source file.
    const code = urls.map((url) => readFileSync(new URL(url), 'utf8')).join('')
    const folders = new Set([...code.matchAll(/^\/\/(?:#region)? src\/([\w-]+\/[\w-]+)\//gm)].map(([, name]) => name))
    expect([...folders].sort()).toEqual([
      'client/engine',
      'client/jobs',
      'client/queue',
      ...['base', 'jobs', 'network', 'platform', 'protocol'].map((name) => `foundation/${name}`),
    ])
  })

  test('starts a node among others, with its control plane in a thread', async ({ skip }) => {
    skip(missing !== undefined, missing)
    const [ports] = await portsOfNodes(1)
    const overrides = [
      `log.dirs=${join(folder.path, 'quorum')}`,
      `listeners=PLAINTEXT://127.0.0.1:${ports!.client},CONTROLLER://127.0.0.1:${ports!.controller}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.bootstrap.servers=127.0.0.1:${ports!.controller}`,
    ]
    const args = ['start', '--log-format', 'json', ...overrides.flatMap((each) => ['--override', each])]
    const voter = startProgram(installed('.bin/rookery'), args)
    await voter.until(({ stdout }) => stdout.includes('node started'), 'it serves')
    await voter.until(({ stdout }) => stdout.includes('became the controller'), 'its thread tells that it leads')
    voter.kill('SIGTERM')
    const { exitCode, output } = await voter.ended()
    expect(exitCode, output).toBe(0)
  })

  test('starts a local cluster of processes', { tags: 'long' }, async ({ skip }) => {
    skip(missing !== undefined, missing)
    const args = ['start', '--nodes', '2', '--port', '0', '--http-port', '0', '--topic', 'orders']
    const cluster = startProgram(installed('.bin/rookery'), args, { cwd: folder.path })
    await cluster.until(({ stdout }) => stdout.includes('"serving"'), 'it serves').finally(() => cluster.kill('SIGINT'))
    const { exitCode, output } = await cluster.ended()
    expect(exitCode, output).toBe(0)
    expect(existsSync(join(folder.path, 'data-cluster/node-2/meta.properties'))).toBe(true)
  })

  describe('as a program', () => {
    let broker: RunningProgram
    let bootstrapServers = ''
    beforeAll(async () => {
      if (missing !== undefined) return
      const overrides = [`log.dirs=${join(folder.path, 'data')}`, 'listeners=PLAINTEXT://localhost:0']
      const args = ['start', '--log-format', 'json', ...overrides.flatMap((each) => ['--override', each])]
      broker = startProgram(installed('.bin/rookery'), args)
      await broker.until(({ stdout }) => stdout.includes('node started'), 'it serves')
      bootstrapServers = `localhost:${/"port":(\d+)/.exec(broker.stdout)?.[1]}`
    })
    afterAll(async () => {
      broker?.kill('SIGTERM')
      await broker?.ended()
    })

    test('says where it serves and where its data is', async ({ skip }) => {
      skip(missing !== undefined, missing)
      await until(() => broker.stdout.includes(join(folder.path, 'data')), 'it names its directory')
      expect(broker.stdout).toContain(bootstrapServers)
    })

    test('serves the console', async ({ skip }) => {
      skip(missing !== undefined, missing)
      await broker.until(({ stdout }) => stdout.includes('"http":'), 'it names its console')
      const url = /"http":"([^"]+)"/.exec(broker.stdout)![1]!
      for (const path of ['', 'assets/main.js', 'assets/style.css']) expect((await fetch(url + path)).status).toBe(200)
      expect((await callConsole(url, 'cluster')).nodes).toHaveLength(1)
    })

    test("takes README's commands", async ({ skip }) => {
      skip(missing !== undefined, missing)
      const commands = readmeExample('rookery', bootstrapServers)
        .split('\n')
        .map((line) => line.replace(/(npx rookery .*)/, `$1 --bootstrap-server ${bootstrapServers}`))
      const { exitCode, stdout, output } = await runProgram('sh', ['-ec', `cd ${project}\n${commands.join('\n')}`])
      expect(exitCode, output).toBe(0)
      expect(stdout).toContain('Topic payments created with 3 partitions')
      expect(stdout).toMatch(/^anna:10$/m)
      expect(stdout).toMatch(/^payments +\d +\d+ +\d+ +0 /m)
    })

    test('loads little for a short command', async ({ skip }) => {
      skip(missing !== undefined, missing)
      const hook = join(project, 'hook.mjs')
      await writeFile(hook, loadedFiles)
      const args = [installed('rookery/dist/cli/main.js'), 'topics', 'list', '-b', bootstrapServers]
      const { exitCode, stderr, output } = await node('--import', pathToFileURL(hook).href, ...args)
      expect(exitCode, output).toBe(0)
      const loaded = JSON.parse(/^LOADED (.*)$/m.exec(stderr)?.[1] ?? '[]') as { name: string; bytes: number }[]
      expect(loaded.map(({ name }) => name)).toContain('dist/cli/main.js')
      // The whole package is several times as large, and hundreds of files before bundling.
      expect(loaded.reduce((sum, { bytes }) => sum + bytes, 0)).toBeLessThan(750_000)
      expect(loaded.length).toBeLessThan(45)
    })

    test("stores the record that the manual's first example program produces", async ({ skip }) => {
      skip(missing !== undefined, missing)
      const path = join(project, 'hello.mjs')
      await writeFile(path, readmeExample('file=hello.mjs', bootstrapServers))
      const { exitCode, output } = await node(path)
      expect(exitCode, output).toBe(0)
      const args = ['consume', 'greetings', '--from', 'beginning', '--exit', '--bootstrap-server', bootstrapServers]
      expect((await runProgram(installed('.bin/rookery'), args)).stdout).toBe('{"text":"hallo"}\n')
    })

    test('ends cleanly when it is told to', async ({ skip }) => {
      skip(missing !== undefined, missing)
      broker.kill('SIGTERM')
      expect((await broker.ended()).exitCode).toBe(0)
      expect(broker.stdout).toContain('node stopped')
    })
  })
})

describeInstalledQueue(() => (missing === undefined ? project : undefined))
describeInstalledBench(() => (missing === undefined ? project : undefined))
describeInstalledBackup(() => (missing === undefined ? project : undefined))

describeInstallMatrix(() =>
  missing === undefined ? { folder: folder.path, tarball: join(folder.path, packed.filename) } : undefined,
)

/** Tells which files of the package were loaded. */
const loadedFiles = `import { registerHooks } from 'node:module'
const loaded = []
registerHooks({ load(url, context, next) {
  const result = next(url, context)
  const name = /\\/rookery\\/(dist\\/.*)/.exec(url)?.[1]
  if (name !== undefined) loaded.push({ name, bytes: result.source.length })
  return result
} })
process.on('exit', () => console.error('LOADED ' + JSON.stringify(loaded)))
`

const loadedUrls = `import { registerHooks } from 'node:module'
registerHooks({ load(url, context, next) {
  console.log(url)
  return next(url, context)
} })
`

const targetOptions = { module: 'nodenext', target: 'es2024', lib: ['es2024', 'esnext.disposable'], types: ['node'] }

/** Types that let everything pass would accept this. */
const misuse = `import { type Broker, type BrokerOptions, ConfigError, startBroker } from 'rookery'
const options: BrokerOptions = { topics: ['orders'], config: { 'num.partitions': 2 } }
const broker: Broker = await startBroker(options)
const port: number = broker.port
const directory: string | undefined = broker.dataDirectory
// @ts-expect-error: there is no such option
await startBroker({ topic: ['orders'] })
// @ts-expect-error: it is read only
broker.port = port
// @ts-expect-error: there is no such error
broker.faults.failNext({ api: 'Produce', error: 'NOT_LEADER' })
// @ts-expect-error: there is no such API
broker.faults.delay({ api: 'Produces' }, 10)
// @ts-expect-error: its clock goes by itself
broker.clock
// @ts-expect-error: there is no such state
await broker.waitForGroup('g', 'Steady')
const { clock } = await startBroker({ clock: 'manual' })
await clock.advance(10)
const [record] = await broker.records('orders')
const text: string | null | undefined = record?.valueText
const [order] = await broker.waitForRecords<{ id: number }>('orders', ({ valueJson }) => valueJson.id > 0)
// @ts-expect-error: an order has no such field
order?.valueJson.name
// @ts-expect-error: the option is timeoutMs
await broker.waitForRecords('orders', 1, { timeout: 200 })
// @ts-expect-error: a record needs a value
await broker.produce('orders', { id: 1 })
export { text }
export { ConfigError, directory }
`

/** A set-up of a project's own, and what sees that its options hold; a declared topic is there, another is not made. */
const ownSetup = `import { rookeryGlobalSetup } from 'rookery/vitest'
export default rookeryGlobalSetup({ topics: ['declared'], config: { 'auto.create.topics.enable': false } })
`
const ownConfig = `import { defineConfig } from 'vitest/config'
export default defineConfig({ test: { globalSetup: ['./setup.ts'], include: ['own.check.ts'] } })
`
const ownCheck = `import kafkajs from 'kafkajs'
import { afterAll, beforeAll, expect, inject, test } from 'vitest'
const { Kafka, logLevel } = kafkajs
const { bootstrapServers, port, clusterId } = inject('rookery')
const admin = new Kafka({ brokers: [bootstrapServers], logLevel: logLevel.NOTHING }).admin()
beforeAll(() => admin.connect())
afterAll(() => admin.disconnect())
test('the declared topic', async () => expect(await admin.listTopics()).toEqual(['declared']))
test('the cluster', async () => expect(await admin.describeCluster()).toMatchObject({ clusterId, brokers: [{ port }] }))
`

/** Records in a compacted topic are unpacked to look for their keys. */
const packedRecords = `import kafkajs from 'kafkajs'
import { startBroker } from 'rookery'
const { CompressionTypes, Kafka, logLevel } = kafkajs
const broker = await startBroker({
  storage: 'temporary',
  topics: [{ name: 'packed', configs: { 'cleanup.policy': 'compact' } }],
})
const producer = new Kafka({ brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING }).producer()
await producer.connect()
const send = (message) => producer.send({ topic: 'packed', compression: CompressionTypes.GZIP, messages: [message] })
await send({ key: 'a', value: 'x'.repeat(10_000) })
await send({ value: 'no key' }).then(
  () => console.log('a record without a key is taken'),
  () => console.log('a record without a key is refused'),
)
await producer.disconnect()
await broker.stop()
`
