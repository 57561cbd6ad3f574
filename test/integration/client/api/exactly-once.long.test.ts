/** The guide's exactly-once program on three instances and three nodes, all of which are killed and paused at random. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { connectCluster, describeGroup } from '../../../../src/client/engine/index.ts'
import { connect } from '../../../../src/client.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { Prng } from '../../../simulation/simulator/platform/prng.ts'
import { until } from '../../../support/condition.ts'
import { makeExampleProject } from '../../../support/manual/example-project.ts'
import { readmeExample } from '../../../support/manual/readme.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { type RunningProgram, startProgram } from '../../../support/processes/programs.ts'
import { scaled } from '../../../support/scale.ts'
import { firstSeed } from '../../../support/seeds.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const inputCount = scaled(100_000, 'ROOKERY_EXACTLY_ONCE_INPUTS')
const inputsAtOnce = 50
/** Four rounds have each pair of a kill and a pause. */
const roundCount = Math.max(4, Math.round(inputCount / 5000))
const keyCount = 200
const sessionTimeoutMs = 4000
const config = {
  'default.replication.factor': 3,
  'min.insync.replicas': 2,
  'offsets.topic.num.partitions': 3,
  'transaction.state.log.num.partitions': 3,
  'group.consumer.min.session.timeout.ms': sessionTimeoutMs,
  'group.consumer.min.heartbeat.interval.ms': 500,
  'group.consumer.session.timeout.ms': sessionTimeoutMs,
  'group.consumer.heartbeat.interval.ms': 500,
}

/** Handlers that take different times finish out of order. */
function withConcurrency(code: string): string {
  const changed = code
    .replace('exactlyOnce: true', 'exactlyOnce: true, concurrency: 50')
    .replace(/\/\/ A crash here.*/, 'await new Promise((resolve) => setTimeout(resolve, Math.random() * 10))')
  expect(changed).toMatch(/concurrency: 50[\s\S]*setTimeout/)
  return changed
}

test.for([
  ['as the guide has it', (code: string) => code],
  ['with concurrency', withConcurrency],
] as const)(
  "%s, each input has one output, in its key's order",
  { timeout: 1_800_000 },
  async ([title, edit], { annotate }) => {
    const random = new Prng(firstSeed, title)
    await using folder = await temporaryFolder()
    await using cluster = await ClusterProcesses.start({ config })
    const { bootstrapServers } = cluster
    await using kafka = await connect({ bootstrapServers, timeoutMs: 120_000 })
    for (const topic of ['orders', 'invoices']) await kafka.createTopic(topic, { partitions: 6 })
    await makeExampleProject(folder.path)
    await writeFile(join(folder.path, 'setup.mjs'), readmeExample('file=setup.mjs', bootstrapServers))
    await writeFile(join(folder.path, 'main.mjs'), edit(readmeExample('file=transaction.mjs', '')))

    const launch = () => startProgram(process.execPath, ['main.mjs'], { cwd: folder.path })
    const instances = [launch(), launch(), launch()]
    const kill = async (instance: RunningProgram) => {
      instance.kill('SIGKILL')
      const { exitCode, output } = await instance.ended()
      expect(exitCode, `An instance has ended by itself: ${output}`).toBeNull()
    }
    await using stack = new AsyncDisposableStack()
    stack.defer(async () => void (await Promise.all(instances.map(kill))))
    const admin = await connectCluster(createRealPlatform(), { bootstrapServers }, 'admin')
    stack.defer(() => admin.close())
    await until(
      async () => (await describeGroup(admin, 'billing')).members.length === 3,
      'all instances have joined',
      120_000,
    )

    let sentCount = 0
    const writeUpTo = async (endCount: number) => {
      while (sentCount < endCount) {
        const items = Array.from({ length: Math.min(inputsAtOnce, endCount - sentCount) }, () => sentCount++)
        await Promise.all(items.map((item) => kafka.send('orders', { key: `key${item % keyCount}`, value: { item } })))
      }
    }
    /** Some pauses outlast a session. */
    const pause = async (program: RunningProgram) => {
      program.kill('SIGSTOP')
      await sleep(random.between(500, 2 * sessionTimeoutMs))
      program.kill('SIGCONT')
    }
    const restartInstance = async (index: number) => {
      await kill(instances[index]!)
      instances[index] = launch()
    }
    const restartNode = async (index: number) => {
      await cluster.node(index + 1).kill()
      await cluster.launch(index + 1).whenServing()
      await cluster.untilInSync(['orders', 'invoices', '__consumer_offsets'])
    }
    const instanceFaults = [restartInstance, (index: number) => pause(instances[index]!)]
    const nodeFaults = [restartNode, (index: number) => pause(cluster.node(index + 1).program)]
    // Each round writes its share of the input. An instance and a node are each hit at a random record of that share.
    for (let round = 0; round < roundCount; round++) {
      const endCount = Math.round(((round + 1) * inputCount) / roundCount)
      const faults = [instanceFaults[round % 2]!, nodeFaults[(round >> 1) % 2]!].map(async (fault) => {
        const [dueCount, index] = [random.between(sentCount, endCount), random.between(0, 2)]
        await until(() => sentCount >= dueCount, 'the input goes on', 180_000, 5)
        await fault(index)
      })
      await Promise.all([writeUpTo(endCount), ...faults])
    }

    const isCaughtUp = async () => {
      const { offsets } = await describeGroup(admin, 'billing')
      return offsets.reduce((sum, { committedOffset }) => sum + (committedOffset ?? 0), 0) === inputCount
    }
    await until(isCaughtUp, 'the group has committed every input', 300_000)
    // Open transactions of killed instances may still hide outputs. A last record in each partition comes after them all.
    await Promise.all([0, 1, 2, 3, 4, 5].map((partition) => kafka.send('invoices', { partition, value: null })))
    const items: number[] = []
    let endCount = 0
    for await (const record of kafka.read('invoices')) {
      if (record.value !== null) items.push(record.json().item)
      else if (++endCount === 6) break
    }
    await annotate(`${items.length} outputs after ${roundCount} faults of instances, and as many of nodes`)
    const wrong = [...Map.groupBy(items, (item) => item % keyCount)].flatMap(([key, own]) =>
      own.filter((item, index) => item !== key + index * keyCount),
    )
    expect({ count: items.length, wrong: wrong.slice(0, 10) }).toEqual({ count: inputCount, wrong: [] })
  },
)
