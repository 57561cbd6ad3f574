import { readdir, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import type { KafkaClient } from '../../../src/foundation/network/index.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { type BrokerLogger, startBroker } from '../../../src/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import * as make from '../../support/clients/state-makers.ts'
import { until } from '../../support/condition.ts'
import { RegistryClient } from '../../support/schemas/registry.ts'
import { everyAcl, standardAuthorizer } from '../../support/security/acls.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const { randomName, range, stateTopic, surely } = make
const dayMs = 86_400_000
/** Whole weeks, so that both ends are in the same phase of retention and rolls. */
const monthDays = 35
const endDays = 7 * Number(process.env.ROOKERY_AGING_WEEKS ?? 105)

/** The defaults, but for the intervals of checks: each check is a stop of the manual clock. */
const config = {
  ...standardAuthorizer,
  'super.users': 'User:ANONYMOUS',
  // By default, abandoned groups gather for a year, and would hide a leak.
  'offsets.retention.minutes': 7 * 24 * 60,
  'offsets.topic.num.partitions': 2,
  'transaction.state.log.num.partitions': 2,
  'share.coordinator.state.topic.num.partitions': 2,
  'log.retention.check.interval.ms': dayMs / 2,
  'offsets.retention.check.interval.ms': dayMs / 2,
  'producer.id.expiration.check.interval.ms': dayMs / 2,
  'transaction.remove.expired.transaction.cleanup.interval.ms': dayMs / 2,
  // These go by the real clock, on which a day takes a fraction of a second.
  'log.cleaner.backoff.ms': 50,
  'log.segment.delete.delay.ms': 0,
  'metadata.log.max.snapshot.interval.ms': 1000,
}

/** A small team's day. It abandons what expires, and deletes the rest of yesterday's. */
async function liveOneDay(client: KafkaClient, registry: RegistryClient, day: number, nowMs: number): Promise<void> {
  const ids = (count: number, when = day) => range(count, 100 * when)
  const names = (count: number, when = day) => ids(count, when).map(randomName)
  const [today, yesterday] = [`day-${day}`, `day-${day - 1}`]
  await surely(() => make.createTopics(client, [today]))
  const additions = [
    ...ids(20).map((id) => () => make.produceOnce(client, id, { topic: stateTopic, partition: id % 6 }, nowMs)),
    ...names(10).map((name) => () => make.commit(client, name, 6)),
    ...names(10).map((name) => () => make.initTransactional(client, name)),
    ...range(10).map(() => () => make.commit(client, 'billing', 6)),
    () => make.produceOnce(client, 100 * day, { topic: today, partition: 0 }, nowMs),
    () => make.commit(client, 'billing', 1, '', today),
    () => make.joinClassic(client, `classic-${today}`),
    () => make.joinConsumer(client, `consumer-${today}`),
    () => make.joinShare(client, `share-${today}`),
    () => make.createAcls(client, ids(5)),
    () => make.createUsers(client, names(5)),
    () => make.setQuotas(client, names(5)),
    () => make.setGroupSettings(client, names(5)),
  ]
  await Promise.all(additions.map(surely))
  await registry.register(today, make.schemaOf(day, 1000))
  if (day === 0) return
  const old = names(5, day - 1)
  const deletions = old.map((name) => ({ name, mechanism: 1 }))
  await client.request(apis.DeleteTopics, 5, { topicNames: [yesterday], timeoutMs: 60_000 })
  await client.request(apis.DeleteAcls, 3, {
    filters: [{ ...everyAcl, principalFilter: `User:app-${20 * (day - 1)}` }],
  })
  await client.request(apis.AlterUserScramCredentials, 0, { deletions, upsertions: [] })
  await surely(() => make.setQuotas(client, old, null))
  await surely(() => make.setGroupSettings(client, old, true))
  await surely(
    async () =>
      (await client.request(apis.DeleteGroups, 2, { groupsNames: [`share-${yesterday}`] })).results[0]!.errorCode,
  )
  for (const query of ['', '?permanent=true']) await registry.call(`DELETE /subjects/${yesterday}${query}`)
}

/** The registry dates its records by the real clock, so its segments never get a week old. A week's size stands in for that. */
async function rollSchemasWeekly(client: KafkaClient): Promise<void> {
  const configs = [{ name: 'internal.segment.bytes', configOperation: 0, value: '11000' }]
  const resources = [{ resourceType: 2, resourceName: '_schemas', configs }]
  const { responses } = await client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })
  expect(responses).toMatchObject([{ errorCode: 0 }])
}

/** Compiled code is left out: it grows for as long as V8 finds something to optimize. */
function liveHeapBytes(): number {
  setFlagsFromString('--expose-gc')
  for (const _ of range(3)) runInNewContext('gc')()
  const spaces = getHeapSpaceStatistics().filter(({ space_name }) => !/code|trusted/.test(space_name))
  return spaces.reduce((sum, { space_used_size }) => sum + space_used_size, 0)
}

/** The files of the partitions. The metadata store and the journal have fixed limits far above this test's traffic. */
async function partitionFiles(path: string): Promise<{ readonly count: number; readonly bytes: number }> {
  const names = (await readdir(path, { recursive: true })).filter((name) => !/^__cluster_metadata|journal/.test(name))
  const sizeOf = async (name: string) => (await stat(join(path, name)).catch(() => undefined))?.size ?? 0
  const sizes = await Promise.all(names.filter((name) => name.endsWith('.log')).map(sizeOf))
  return { count: names.length, bytes: sizes.reduce((sum, size) => sum + size, 0) }
}

test('after two years, a broker has the heap, the files and the start that it had after a month', {
  timeout: 1_800_000,
}, async ({ annotate }) => {
  await using folder = await temporaryFolder()
  let loadedRecords = 0
  const errors: string[] = []
  const logger: BrokerLogger = {
    child: () => logger,
    debug: () => undefined,
    info: ({ records }, message) => {
      if (message === 'coordinator loaded') loadedRecords += Number(records)
    },
    warn: () => undefined,
    error: (_fields, message) => void errors.push(message),
  }
  const open = async (startAt: number) => {
    loadedRecords = 0
    const usage = process.cpuUsage()
    const options = { storage: folder.path, topics: [`${stateTopic}:6`], config, logger, schemaRegistry: true }
    const broker = await startBroker({ ...options, clock: { startAt } })
    const client = await connect(broker.bootstrapServers)
    const registry = new RegistryClient(broker.schemaRegistryUrl)
    await make.findCoordinators(client)
    await surely(async () => (await client.request(apis.ListGroups, 4, { statesFilter: [] })).errorCode)
    await registry.call('GET /subjects')
    const { user, system } = process.cpuUsage(usage)
    return { broker, client, registry, start: { cpuMs: (user + system) / 1000, loadedRecords } }
  }
  let node = await open(Date.now())
  let day = 0
  const liveUntil = async (endDay: number) => {
    for (; day < endDay; day++) {
      await liveOneDay(node.client, node.registry, day, node.broker.clock.now())
      await node.broker.clock.advance(dayMs)
    }
  }
  const restart = async () => {
    node.client.close()
    await node.broker.stop()
    node = await open(node.broker.clock.now())
    return node.start
  }
  try {
    await rollSchemasWeekly(node.client)
    await liveUntil(monthDays)
    const youngStart = await restart()
    // The heap is compared within one run, since a restart would hide a leak.
    await liveUntil(monthDays + 7)
    const young = { heapBytes: liveHeapBytes(), files: await partitionFiles(folder.path), start: youngStart }
    await liveUntil(endDays)
    let files = young.files
    const isCleaned = async () => {
      files = await partitionFiles(folder.path)
      return files.count <= 1.2 * young.files.count && files.bytes <= 2 * young.files.bytes
    }
    await until(isCleaned, 'compaction has caught up', 20_000).catch(() => undefined)
    const old = { heapBytes: liveHeapBytes(), files, start: await restart() }
    await annotate(JSON.stringify({ young, old }))
    expect(errors).toEqual([])
    expect.soft(old.heapBytes - young.heapBytes, 'heap').toBeLessThan(2 * 2 ** 20)
    expect.soft(old.files.count, 'files').toBeLessThanOrEqual(1.2 * young.files.count)
    // Compaction waits until half of a log is dirty.
    expect.soft(old.files.bytes, 'bytes in segments').toBeLessThanOrEqual(2 * young.files.bytes)
    expect.soft(old.start.loadedRecords, 'records of a start').toBeLessThanOrEqual(2 * young.start.loadedRecords)
    expect.soft(old.start.cpuMs, 'processor time of a start').toBeLessThan(3 * young.start.cpuMs)
  } finally {
    node.client.close()
    await node.broker.stop()
  }
})
