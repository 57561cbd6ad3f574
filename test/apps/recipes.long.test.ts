/** The recipes of docs/services.md and docs/reference/job-recipes.md, with the real OpenTelemetry SDK, prom-client and NestJS. */
import { symlink, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Broker, startBroker } from '../../src/index.ts'
import { openQueue } from '../../src/queue.ts'
import { makeExampleProject } from '../support/manual/example-project.ts'
import { readmeExample, root } from '../support/manual/readme.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import { builtApps, describeWithPeer } from '../support/processes/peers.ts'
import { runProgram, startProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { appTimeoutMs, kill } from './programs.ts'

const slow = { timeout: appTimeoutMs }
const polling = { timeout: appTimeoutMs / 2, interval: 100 }
const traceId = '0af7651916cd43dd8448eb211c80319c'

/** Prints each span as a line. */
const sdk = `import { NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node'
const print = (span) => console.log(JSON.stringify({ name: span.name, ...span.spanContext(), parent: span.parentSpanContext?.spanId, status: span.status.code, ...span.attributes }))
const exporter = { export: (spans, done) => done({ code: spans.forEach(print) ?? 0 }), shutdown: async () => {} }
new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register()
`

async function project() {
  const stack = new AsyncDisposableStack()
  const { path: cwd } = stack.use(await temporaryFolder())
  const broker = stack.use(await startBroker({ topics: ['orders', 'invoices'] }))
  const [port] = await freePorts(1)
  await makeExampleProject(cwd)
  for (const name of ['@nestjs', '@opentelemetry', 'prom-client', 'rxjs'])
    await symlink(join(builtApps, 'recipes/node_modules', name), join(cwd, 'node_modules', name))
  await writeFile(join(cwd, 'sdk.mjs'), sdk)
  for (const name of ['health.mjs', 'tracing.mjs', 'service.mjs'])
    await writeFile(join(cwd, name), readmeExample(`file=${name}`, broker.bootstrapServers))
  const start = (...args: string[]) => {
    const program = startProgram(process.execPath, args, { cwd, env: { PORT: `${port}` } })
    stack.defer(() => kill(program))
    return program
  }
  const get = (path: string) =>
    fetch(`http://127.0.0.1:${port}${path}`).then(
      async (response) => `${response.status} ${await response.text()}`,
      String,
    )
  return Object.assign(stack, { cwd, broker, start, get })
}

async function headersOfInvoice(broker: Broker): Promise<string> {
  const [invoice] = await broker.records('invoices')
  return invoice!.headers.map(({ key, value }) => `${key}=${value}`).join()
}

/** Writes `main.js`. */
async function compileNest(cwd: string, source: string): Promise<void> {
  await writeFile(join(cwd, 'main.ts'), source)
  const flags = ['--noCheck', '--experimentalDecorators', '--target', 'es2023', '--module', 'nodenext']
  const tsc = join(root, 'node_modules/typescript/bin/tsc')
  const built = await runProgram(process.execPath, [tsc, ...flags, 'main.ts'], { cwd })
  expect(built.exitCode, built.output).toBe(0)
}

describeWithPeer('all-apps', 'the recipes for a service', () => {
  test('the service continues a trace, tells its readiness and lag, and ends at SIGTERM', slow, async () => {
    await using stage = await project()
    const { broker, start, get } = stage
    const headers = { traceparent: `00-${traceId}-b7ad6b7169203331-01` }
    await broker.produce('orders', [{ value: { item: 'tea' }, headers }])
    const service = start('--import', './sdk.mjs', 'service.mjs')
    await broker.waitForRecords('invoices', 1, { timeoutMs: polling.timeout })
    await expect.poll(() => service.lines().length, polling).toBe(2)
    const spans = service.lines().map((line) => JSON.parse(line))
    const [processing, sending] = ['process orders', 'send invoices'].map((name) =>
      spans.find((span) => span.name === name),
    )
    expect(processing).toMatchObject({ traceId, parent: 'b7ad6b7169203331' })
    expect(sending).toMatchObject({ traceId, parent: processing.spanId, 'messaging.kafka.offset': 0 })
    expect(await headersOfInvoice(broker)).toContain(`00-${traceId}-${sending.spanId}-01`)

    await expect.poll(() => get('/metrics'), polling).toContain('consumer_lag{topic="orders",partition="0"} 0')
    expect(await get('/ready')).toBe('200 running')
    broker.faults.disconnect({ api: 'Fetch' })
    await expect.poll(() => get('/ready'), polling).toBe('503 disconnected')
    broker.faults.clear()
    await expect.poll(() => get('/ready'), polling).toBe('200 running')
    service.kill('SIGTERM')
    expect(await service.ended()).toMatchObject({ exitCode: 0 })
  })

  test('a trace passes through a job and a list of headers, and marks a failed send', slow, async () => {
    await using stage = await project()
    const program = `import { connect } from 'rookery-client'
      import { openQueue, work } from 'rookery-client/queue'
      import { traced } from './tracing.mjs'
      const bootstrapServers = '${stage.broker.bootstrapServers}'
      const [kafka, queue] = [await connect({ bootstrapServers }), await openQueue({ bootstrapServers, topic: 'orders' })]
      await queue.add('tea')
      await work({ bootstrapServers, topic: 'orders', group: 'g', from: 'earliest' }, traced(async ({ headers }) => {
        await kafka.send('invoices', { value: 1, headers })
        await kafka.send('invoices', { value: 1, partition: 7 }).catch(() => {})
      }))`
    await writeFile(join(stage.cwd, 'jobs.mjs'), program)
    const service = stage.start('--import', './sdk.mjs', 'jobs.mjs')
    await service.until(() => service.lines().length === 4, 'four spans have ended', polling.timeout)
    const [added, sent, failed, processed] = service.lines().map((line) => JSON.parse(line))
    expect(processed).toMatchObject({ name: 'process orders', traceId: added.traceId, parent: added.spanId })
    expect([sent, failed]).toMatchObject([0, 2].map((status) => ({ parent: processed.spanId, status })))
    expect(failed['error.type']).toBe('UNKNOWN_TOPIC_OR_PARTITION')
    expect(await headersOfInvoice(stage.broker)).toContain(sent.spanId)
  })

  test('the NestJS application consumes, tells its readiness, and commits and leaves at SIGTERM', slow, async () => {
    await using stage = await project()
    const { cwd, broker, start, get } = stage
    await compileNest(cwd, readmeExample('nest', broker.bootstrapServers))
    await broker.produce('orders', [{ value: { item: 'tea' } }])
    const service = start('main.js')
    await expect.poll(() => get('/ready'), polling).toBe('200 running')
    expect(await broker.waitForRecords('invoices', 1, { timeoutMs: polling.timeout })).toMatchObject([
      { valueJson: { item: 'tea' } },
    ])
    service.kill('SIGTERM')
    await service.ended()
    await broker.waitForGroup('billing', 'Empty')
    await broker.waitForCatchUp('billing')
  })

  test.for([false, true])(
    'the NestJS transport stores results and errors (with an interceptor: %s)',
    slow,
    async (intercepts) => {
      await using stage = await project()
      const { bootstrapServers } = stage.broker
      const source = readmeExample('nest-jobs', bootstrapServers)
      const intercepted = source.replace(
        'app.use',
        'app.useGlobalInterceptors({ intercept: (_, next) => next.handle() }).use',
      )
      expect(intercepted).not.toBe(source)
      await compileNest(stage.cwd, intercepts ? intercepted : source)
      const service = stage.start('main.js')
      await using queue = await openQueue({ bootstrapServers, topic: 'emails', track: { group: 'mailers', for: '1h' } })
      const [sent, failed] = await queue.addMany([{ value: { to: 'anna' } }, { value: {}, attempts: 2 }])
      expect(await queue.wait(sent!.id, { timeoutMs: polling.timeout })).toEqual({ sentTo: 'anna' })
      await expect(queue.wait(failed!.id, { timeoutMs: polling.timeout })).rejects.toThrow('The mail has no recipient')
      service.kill('SIGTERM')
      await service.ended()
      await stage.broker.waitForGroup('mailers', 'Empty')
    },
  )
})
