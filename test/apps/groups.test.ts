/**
 * Real clients in one consumer group of the new protocol (`readers`) and one share group (`workers`), on three nodes.
 *
 * Each client is one process with a member in both groups. It prints `EVENT PARTITION OFFSET` for each record:
 * - `consumed` in the consumer group
 * - `released` in the share group, for every tenth record at its first delivery, and `handled` for the others
 * - `accepted` once the broker has confirmed the acknowledgement. `rookery/queue` does not report confirmations.
 */

import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { fetchCommitted } from '../../src/client/engine/admin/groups.ts'
import { expectNoError, latest, listOffsets, TopicWriter } from '../../src/client/engine/index.ts'
import { partitionName } from '../../src/foundation/base/index.ts'
import { apis } from '../../src/foundation/protocol/index.ts'
import { until } from '../support/condition.ts'
import { QueueAdmin } from '../support/groups/queues.ts'
import { ClusterProcesses } from '../support/processes/cluster-processes.ts'
import { builtApps, describeWithPeer } from '../support/processes/peers.ts'
import { type RunningProgram, startProgram } from '../support/processes/programs.ts'
import { scaled } from '../support/scale.ts'
import { appTimeoutMs, kill, startJava } from './programs.ts'

/** A round kills every client once, and the coordinators of both groups. */
const roundCount = scaled(1, 'ROOKERY_GROUPS_ROUNDS')
const partitions = Array.from({ length: 8 }, (_, partition) => partition)

const starters: Record<string, (servers: string, folder: string) => RunningProgram> = {
  java: (servers, folder) => startJava('java-groups', folder, ['Member', servers]),
  librdkafka: (servers) => startProgram('python3', [join(builtApps, 'confluent-kafka/main.py'), servers]),
  'franz-go': (servers) => startProgram(join(builtApps, 'franz-go-groups/main'), [servers]),
  node: (servers) =>
    startProgram(process.execPath, [join(import.meta.dirname, '../support/groups/node-member/main.ts'), servers]),
}
const names = Object.keys(starters)

const config = {
  'min.insync.replicas': 2,
  'default.replication.factor': 3,
  'offsets.topic.num.partitions': 3,
  'share.coordinator.state.topic.num.partitions': 3,
  // A killed consumer keeps its partitions for this long.
  'group.consumer.session.timeout.ms': 10_000,
  'group.consumer.min.session.timeout.ms': 10_000,
  'group.consumer.heartbeat.interval.ms': 1000,
  'group.consumer.min.heartbeat.interval.ms': 1000,
  'group.share.session.timeout.ms': 10_000,
  'group.share.min.session.timeout.ms': 10_000,
  'group.share.heartbeat.interval.ms': 1000,
  'group.share.min.heartbeat.interval.ms': 1000,
}

describeWithPeer('apps', 'Java, librdkafka, franz-go and Node clients in new groups on three nodes', () => {
  const timeout = 3 * appTimeoutMs * roundCount

  test('lose no record and accept none twice while members and brokers are killed', { timeout }, async () => {
    const cluster = await ClusterProcesses.start({ config })
    // Unlike `using`, this also runs when the test times out.
    onTestFinished(() => cluster[Symbol.asyncDispose]())
    await using admin = await QueueAdmin.connect(cluster.bootstrapServers)
    await admin.createTopic('events', partitions.length)
    await admin.configureGroup('workers', {
      'share.auto.offset.reset': 'earliest',
      'share.delivery.count.limit': 10,
      // An acknowledgement after an expiry may succeed for a record that another member has accepted.
      'share.record.lock.duration.ms': 60_000,
    })
    const clients = new Clients(cluster)
    onTestFinished(() => clients.killAll())
    await using load = await startLoad(admin)

    for (const name of names) clients.start(name)
    await clients.untilEachWorks(await endOffsets(admin), names)
    for (let step = 0; step < 2 * roundCount; step++) {
      const brokerId = await coordinatorId(admin, step % 2 === 0 ? 'readers' : 'workers')
      const victims = names.filter((_, index) => index % 2 === step % 2)
      await Promise.all([cluster.node(brokerId).kill(), ...victims.map((name) => clients.restart(name))])
      const offsets = await endOffsets(admin)
      await clients.untilEachWorks(
        offsets,
        names.filter((name) => !victims.includes(name)),
      )
      await Promise.all([cluster.launch(brokerId).whenServing(), clients.untilEachWorks(offsets, victims)])
      await cluster.untilInSync(['events', '__consumer_offsets', '__share_group_state'])
    }
    await load[Symbol.asyncDispose]()

    const ends = await endOffsets(admin)
    const all = ends.flatMap((end, partition) => Array.from({ length: end }, (_, offset) => `${partition} ${offset}`))
    await clients.until(() => clients.missing('consumed', all).length + clients.missing('handled', all).length === 0)
    await admin.untilWorkedOff('workers', appTimeoutMs)
    const accepted = clients.records('accepted')
    expect(accepted.sort().filter((record, index) => record === accepted[index - 1])).toEqual([])
    expect(accepted.length).toBeGreaterThan(0)

    const poll = { timeout: appTimeoutMs, interval: 200 }
    await expect.poll(() => committedOffsets(admin), poll).toEqual(ends)
    await expect.poll(() => owners(admin), poll).toEqual({ state: 'Stable', clientIds: names.toSorted(), partitions })
    await expect.poll(() => admin.memberCount('workers'), poll).toBe(names.length)
  })
})

/** The client processes, and the output of all that ever ran. */
class Clients {
  readonly #cluster: ClusterProcesses
  readonly #running = new Map<string, RunningProgram>()
  readonly #all: RunningProgram[] = []
  #crash: Error | undefined

  constructor(cluster: ClusterProcesses) {
    this.#cluster = cluster
  }

  start(name: string): void {
    const program = starters[name]!(this.#cluster.bootstrapServers, this.#cluster.folder)
    this.#running.set(name, program)
    this.#all.push(program)
    void program.ended(2 ** 30).then(({ exitCode, stderr }) => {
      if (this.#running.get(name) === program) this.#crash ??= new Error(`${name} ended with ${exitCode}: ${stderr}`)
    })
  }

  async restart(name: string): Promise<void> {
    const program = this.#running.get(name)!
    this.#running.delete(name)
    await kill(program)
    this.start(name)
  }

  async killAll(): Promise<void> {
    this.#running.clear()
    await Promise.all(this.#all.map(kill))
  }

  /** `PARTITION OFFSET` of each such event. */
  records(event: string, programs = this.#all): string[] {
    const lines = programs.flatMap((program) => program.lines())
    return lines.filter((line) => line.startsWith(`${event} `)).map((line) => line.slice(event.length + 1))
  }

  missing(event: string, records: readonly string[]): string[] {
    const seen = new Set(this.records(event))
    return records.filter((record) => !seen.has(record))
  }

  /** Waits until each of these clients has had a record from `offsets` on, in both groups. */
  async untilEachWorks(offsets: readonly number[], which: readonly string[]): Promise<void> {
    const isNew = (record: string) => {
      const [partition, offset] = record.split(' ').map(Number)
      return offset! >= offsets[partition!]!
    }
    for (const name of which) {
      const program = this.#running.get(name)!
      for (const event of ['consumed', name === 'node' ? 'handled' : 'accepted']) {
        await this.until(() => this.records(event, [program]).some(isNew), `${name} has ${event} a new record`)
      }
    }
  }

  async until(isTrue: () => boolean, what = 'both groups have had every record'): Promise<void> {
    await until(() => this.#crash !== undefined || isTrue(), what, appTimeoutMs, 250).catch((error: Error) => {
      const logs = [...this.#running].map(([name, { stderr }]) => `${name}: ${stderr.slice(-3000)}`)
      throw new Error([error.message, ...logs].join('\n'))
    })
    if (this.#crash !== undefined) throw this.#crash
  }
}

/** Writes to every partition, about 300 records a second in all. */
async function startLoad({ cluster }: QueueAdmin): Promise<AsyncDisposable> {
  const producer = await TopicWriter.open(cluster, { topic: 'events' })
  let isStopped = false
  const writing = (async () => {
    while (!isStopped) {
      for (let index = 0; index < 4 * partitions.length; index++) {
        producer.add({ timestamp: Date.now(), key: null, value: Buffer.from('event') }, index % partitions.length)
      }
      await Promise.all([producer.flush(), delay(100)])
    }
  })()
  writing.catch(() => undefined) // thrown at the end
  return {
    [Symbol.asyncDispose]: () => {
      isStopped = true
      return writing
    },
  }
}

async function endOffsets({ cluster }: QueueAdmin): Promise<number[]> {
  const topicPartitions = partitions.map((partition) => ({ topic: 'events', partition }))
  const offsets = await listOffsets(cluster, topicPartitions, latest)
  return topicPartitions.map((topicPartition) => offsets.get(partitionName(topicPartition))!)
}

async function committedOffsets({ cluster }: QueueAdmin): Promise<(number | undefined)[]> {
  const committed = await fetchCommitted(cluster, 'readers')
  return partitions.map((partition) => committed.find((each) => each.partition === partition)?.committedOffset)
}

async function coordinatorId({ cluster }: QueueAdmin, key: string): Promise<number> {
  return await cluster.retrying(async () => {
    const { errorCode, nodeId } = await (await cluster.any()).call(apis.FindCoordinator, { key, keyType: 0 })
    expectNoError(`Coordinator of ${key}`, errorCode)
    return nodeId
  })
}

/** The members of the consumer group, and all their partitions. */
async function owners({ cluster }: QueueAdmin) {
  const coordinator = await cluster.coordinatorOf('readers')
  const { groups } = await coordinator.call(apis.ConsumerGroupDescribe, {
    groupIds: ['readers'],
    includeAuthorizedOperations: false,
  })
  const { groupState, members } = groups[0]!
  const owned = members.flatMap(({ assignment }) => assignment.topicPartitions.flatMap((topic) => topic.partitions))
  return { state: groupState, clientIds: members.map(({ clientId }) => clientId).sort(), partitions: owned.sort() }
}
