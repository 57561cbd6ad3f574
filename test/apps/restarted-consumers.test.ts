// A consumer is killed and started again beside `rookery start`, as by `node --watch`.
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../src/client.ts'
import { BrokerProcess } from '../support/processes/broker-process.ts'
import { builtApps, describeWithPeer } from '../support/processes/peers.ts'
import { type RunningProgram, startProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { kill } from './programs.ts'

const programs = join(import.meta.dirname, '../support/groups/restarted-consumer')
const clients = [
  ['node', 'classic'],
  ['node', 'consumer'],
  ['node', 'share'],
  ['node', 'kafkajs'],
  ['librdkafka', 'classic'],
  ['librdkafka', 'consumer'],
  ['librdkafka', 'share'],
] as const
const partitions = [0, 1, 2, 3]

function startConsumer(library: string, args: readonly string[]): RunningProgram {
  const env = { PYTHONPATH: join(builtApps, 'confluent-kafka') }
  const program =
    library === 'node'
      ? startProgram(process.execPath, [join(programs, 'main.ts'), ...args])
      : startProgram('python3', [join(programs, 'main.py'), ...args], { env })
  onTestFinished(() => kill(program))
  return program
}

describeWithPeer('apps', 'a restarted consumer', () => {
  test.each([1, 3])('reads all partitions without waiting for the old session (data.threads=%i)', async (threads) => {
    await using folder = await temporaryFolder()
    const config = { 'data.threads': threads, 'group.share.auto.offset.reset': 'earliest' }
    await using broker = await BrokerProcess.start({ folder: folder.path, config })
    const { bootstrapServers } = broker
    await using kafka = await connect({ bootstrapServers })
    const topics = clients.map((client) => client.join('-'))

    await Promise.all(
      clients.map(async ([library, protocol], index) => {
        const topic = topics[index]!
        await kafka.createTopic(topic, { partitions: partitions.length })
        for (const run of ['first', 'second']) {
          const consumer = startConsumer(library, [bootstrapServers, protocol, topic])
          const values = partitions.map((partition) => `${run}.${partition}`)
          await Promise.all(values.map((value, partition) => kafka.send(topic, { value, partition })))
          await consumer.until(({ stdout }) => values.every((value) => stdout.includes(value)), `the ${run} records`)
          await kill(consumer)
        }
      }),
    )

    const dropped = broker.logLines().filter(({ msg }) => msg === 'disconnected member dropped')
    expect(dropped.map(({ groupId }) => groupId).sort()).toEqual(topics.sort())
  })
})
