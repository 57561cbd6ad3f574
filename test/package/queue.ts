import { writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest'
import { type FetchedRecord, Fetcher } from '../../src/client/engine/index.ts'
import { startBroker } from '../../src/index.ts'
import { until } from '../support/condition.ts'
import { queueScenarios } from '../support/groups/queue-scenarios.ts'
import { jobValues, QueueAdmin, queueBrokerConfig } from '../support/groups/queues.ts'
import { readmeExample } from '../support/manual/readme.ts'
import { startKafkaBroker } from '../support/processes/kafka-broker.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runProgram, startProgram } from '../support/processes/programs.ts'

type StartedBroker = AsyncDisposable & { readonly bootstrapServers: string }

/** `rookery/queue` from the packed package, on both brokers. `project` returns undefined if it could not be installed. */
export function describeInstalledQueue(project: () => string | undefined): void {
  describe('the installed rookery/queue on Rookery', () => {
    workerProcesses(
      project,
      useBroker(project, () => startBroker({ config: queueBrokerConfig, storage: 'temporary' })),
    )

    test("runs tomorrow's job when the manual clock has moved, without polling through the day", async () => {
      const path = join(project()!, 'tomorrow.mjs')
      await writeFile(path, tomorrow)
      const { exitCode, stdout, output } = await runProgram(process.execPath, [path])
      expect(exitCode, output).toBe(0)
      const { early, value, cpuMs } = JSON.parse(stdout)
      expect({ early, value }).toEqual({ early: 0, value: { to: 'anna' } })
      // It needs 0.6 s. A jump that stops for each poll of the worker needs 40 s.
      expect(cpuMs).toBeLessThan(10_000)
    })
  })

  describeWithPeer(
    'kafka',
    'the installed rookery/queue on Kafka',
    (kafka) => {
      const servers = useBroker(project, () => startKafkaBroker(kafka, { config: queueBrokerConfig }))
      workerProcesses(project, servers)
      const installed = () => createRequire(join(project()!, 'package.json'))('rookery/queue')
      queueScenarios(() => ({ bootstrapServers: servers(), ...installed() }))

      test('delayed, unique and tracked jobs and limits are refused, and leave no topic behind', async () => {
        await using admin = await QueueAdmin.connect(servers())
        await admin.createTopic('plain', 1)
        await using queue = await installed().openQueue({ bootstrapServers: servers(), topic: 'plain' })
        await expect(queue.add(1, { delay: 1000 })).rejects.toThrow('This cluster has no schedule topics')
        const calls = [
          () => queue.add(1, { id: 'a', unique: { for: '1h' } }),
          () => queue.pause('plain'),
          () => queue.setLimits('plain', { rate: 1 }),
          () =>
            installed().openQueue({ bootstrapServers: servers(), topic: 'plain', track: { group: 'a', for: '1h' } }),
        ]
        for (const call of calls)
          await expect(call()).rejects.toThrow('need schedule.version 2. This cluster has no such feature')
        expect((await admin.cluster.allTopics()).map(({ name }) => name)).not.toContain('plain.scheduled')
      })
    },
    { tags: 'long' },
  )
}

/** Starts a broker for the enclosing suite. Returns a function that gives its address. */
function useBroker(project: () => string | undefined, start: () => Promise<StartedBroker>): () => string {
  let broker: StartedBroker | undefined
  beforeAll(async () => {
    if (project() !== undefined) broker = await start()
  })
  beforeEach(({ skip }) => skip(project() === undefined, 'npm cannot reach its registry'))
  afterAll(() => broker?.[Symbol.asyncDispose]())
  return () => broker!.bootstrapServers
}

function workerProcesses(project: () => string | undefined, servers: () => string): void {
  async function run(name: string, code: string, nodeOptions: string[] = [], args: string[] = []) {
    const path = join(project()!, name)
    await writeFile(path, code)
    const program = startProgram(process.execPath, [...nodeOptions, path, ...args])
    onTestFinished(() => program.kill('SIGKILL'))
    return program
  }

  test('a second worker takes the jobs of a killed one, and bad jobs become dead letters', async () => {
    await using admin = await QueueAdmin.connect(servers())
    await admin.createTopic('jobs', 1)
    await admin.createTopic('dlq.jobs', 1, { 'errors.deadletterqueue.group.enable': 'true' })
    await admin.configureGroup('workers', {
      'errors.deadletterqueue.topic.name': 'dlq.jobs',
      'errors.deadletterqueue.copy.record.enable': true,
      'share.delivery.count.limit': 3,
    })
    await admin.produce('jobs', [...jobValues(40), 'rejected', 'failing'])

    const victim = await run('victim.mjs', `import { work } from 'rookery/queue'\n${worker}`, [], [servers(), 'hang'])
    await victim.until(() => victim.lines().length >= 4, 'it holds four jobs')
    victim.kill('SIGKILL')
    await victim.ended()
    expect(victim.lines()).toEqual(jobValues(4).map((value) => `${value} 1`))

    // The flag makes Node load the CommonJS build.
    const code = `const { work } = require('rookery/queue')\n${worker}`
    const survivor = await run('survivor.cjs', code, ['--no-experimental-require-module'], [servers()])
    await survivor.until(() => survivor.lines().length >= 44, 'it has run all jobs')
    await admin.untilWorkedOff('workers')
    survivor.kill('SIGTERM')
    const { exitCode, output } = await survivor.ended()
    expect(exitCode, output).toBe(0)
    const first = [...jobValues(4).map((value) => `${value} 2`), ...jobValues(36, 4).map((value) => `${value} 1`)]
    expect(survivor.lines().sort()).toEqual([...first, 'rejected 1', 'failing 1', 'failing 2', 'failing 3'].sort())

    const letters = (await readRecords(admin, 'dlq.jobs', 2)).map(({ value, headers }) => {
      const header = (name: string) => [...headers].find(({ key }) => key === `__dlq.errors.${name}`)?.value
      return `${value} ${header('topic')}@${header('offset')} ${header('group')} ${header('delivery.count')}`
    })
    expect(letters.sort()).toEqual(['failing jobs@41 workers 3', 'rejected jobs@40 workers 1'])
  })

  test("the manual's worker runs a job", async () => {
    await using admin = await QueueAdmin.connect(servers())
    await admin.createTopic('emails', 1)
    const program = await run('worker.mjs', readmeExample('file=worker.mjs', servers()))
    await program.until(({ stdout }) => stdout.includes('anna'), 'it has run the job')
  })
}

async function readRecords(admin: QueueAdmin, topic: string, count: number): Promise<FetchedRecord[]> {
  const all: FetchedRecord[] = []
  const onRecords = async (records: readonly FetchedRecord[]) => {
    all.push(...records)
    return records.length
  }
  const starts = [{ topic, partition: 0, nextOffset: 0, endOffset: count }]
  const reading = new Fetcher(admin.cluster, starts, { onRecords, onOutOfRange: () => undefined }).run()
  await Promise.all([reading, until(() => all.length === count, `${topic} has ${count} records`)])
  return all
}

/** The time on the wall is only printed: it depends on the load of the machine. */
const tomorrow = `import { startBroker } from 'rookery'
import { openQueue, work } from 'rookery/queue'
const groups = { mailers: { 'share.isolation.level': 'read_committed' } }
const broker = await startBroker({ topics: ['emails'], groups, clock: 'manual' })
const [startMs, cpu] = [performance.now(), process.cpuUsage()]
const target = { bootstrapServers: broker.brokers, topic: 'emails' }
const queue = await openQueue(target)
const { promise, resolve } = Promise.withResolvers()
const worker = await work({ ...target, group: 'mailers' }, (job) => resolve(job.json()))
await queue.add({ to: 'anna' }, { delay: '1d' })
await broker.clock.advance(24 * 3600 * 1000 - 1)
const early = (await broker.records('emails')).length
await broker.clock.advance(1)
const value = await promise
const { user, system } = process.cpuUsage(cpu)
console.log(JSON.stringify({ early, value, cpuMs: (user + system) / 1000, wallMs: performance.now() - startMs }))
await Promise.all([worker.stop(), queue.close()])
await broker.stop()
`

/** Prints each delivery, and ends by itself after SIGTERM. */
const worker = `const [bootstrapServers, mode] = process.argv.slice(2)
work({ bootstrapServers, topic: 'jobs', group: 'workers', concurrency: 4, from: 'earliest' }, async (job) => {
  console.log(job.valueText, String(job.deliveryCount))
  if (mode === 'hang') await new Promise(() => {})
  if (job.valueText === 'rejected') job.reject()
  if (job.valueText === 'failing') throw new Error('failing')
}).then((worker) => process.once('SIGTERM', () => worker.stop()))
`
