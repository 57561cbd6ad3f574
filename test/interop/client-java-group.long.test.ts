import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { connectOn } from '../../src/client/api/client.ts'
import { connectCluster, describeGroup } from '../../src/client/engine/index.ts'
import { connect } from '../../src/client.ts'
import { createRealPlatform } from '../../src/foundation/platform/index.ts'
import { startBroker } from '../../src/index.ts'
import { until } from '../support/condition.ts'
import { startKafkaBroker } from '../support/processes/kafka-broker.ts'
import { describeWithPeer, type Peer } from '../support/processes/peers.ts'
import { startProgram } from '../support/processes/programs.ts'

// `rookery/client` in one group with Java's consumer.

vi.setConfig({ testTimeout: 240_000, hookTimeout: 240_000 })

type Protocol = 'consumer' | 'classic'

/** Each row has this client's best protocol, Java's protocol, and the type of their group. */
const rows: readonly (readonly [Protocol, Protocol, Protocol])[] = [
  ['consumer', 'consumer', 'consumer'],
  ['classic', 'classic', 'classic'],
  ['consumer', 'classic', 'consumer'],
  ['classic', 'consumer', 'consumer'],
]

describeWithPeer('kafka', 'on Rookery', (java) => groupCases(java, () => startBroker(), rows))

describeWithPeer('kafka', 'on Apache Kafka 4.4', (java) => {
  const config = {
    'offsets.topic.num.partitions': 1,
    'group.consumer.min.heartbeat.interval.ms': 500,
    'group.consumer.heartbeat.interval.ms': 500,
  }
  groupCases(java, () => startKafkaBroker(java, { config }), rows)
})

describeWithPeer('zookeeper', 'on Apache Kafka 3.9', (java) => {
  const config = { 'offsets.topic.num.partitions': 1 }
  groupCases(java, () => startKafkaBroker(java, { config }), [['consumer', 'classic', 'classic']])
})

function groupCases(
  java: Peer,
  start: () => Promise<AsyncDisposable & { bootstrapServers: string }>,
  cases: typeof rows,
): void {
  let broker: Awaited<ReturnType<typeof start>>
  beforeAll(async () => {
    broker = await start()
  })
  afterAll(() => broker[Symbol.asyncDispose]())

  test.each(cases)(
    "a %s member and Java's %s member share a %s group, and take over from each other",
    async (ours, theirs, type) => {
      const { bootstrapServers } = broker
      const topic = `${ours}-${theirs}`
      await using writer = await connect({ bootstrapServers })
      const cluster = await connectCluster(createRealPlatform(), { bootstrapServers }, 'admin')
      onTestFinished(() => cluster.close())
      await writer.createTopic(topic, { partitions: 4 })
      const seen: number[] = []
      const join = async () => {
        const kafka = await connectOn(createRealPlatform(), { bootstrapServers }, { isClassic: ours === 'classic' })
        onTestFinished(() => kafka.close())
        await kafka.consume({ group: topic, topics: topic, from: 'earliest' }, (record) => seen.push(record.json()))
        return kafka
      }
      const first = await join()
      const args = [
        '--bootstrap-server',
        bootstrapServers,
        '--topic',
        topic,
        '--group-id',
        topic,
        '--group-protocol',
        theirs,
      ]
      const member = startProgram(java.command, [
        ...java.args,
        'org.apache.kafka.tools.VerifiableConsumer',
        ...args,
        '--verbose',
      ])
      onTestFinished(async () => {
        member.kill('SIGKILL')
        await member.ended()
      })
      const seenByJava = () =>
        [...member.stdout.matchAll(/"record_data".*"value":"(\d+)"/g)].map(([, value]) => Number(value))

      let sentCount = 0
      /** Waits until the members have these numbers of partitions, and has each partition read and committed. */
      const expectShares = async (...counts: number[]) => {
        const describe = () => describeGroup(cluster, topic)
        const isShared = async () => {
          const { state, members } = await describe()
          return state === 'Stable' && `${members.map(({ partitions }) => partitions.length)}` === `${counts}`
        }
        await until(isShared, `the members have ${counts} partitions`, 120_000)
        await Promise.all([0, 1, 2, 3].map((partition) => writer.send(topic, { partition, value: sentCount++ })))
        const isRead = async () => (await describe()).offsets.filter(({ lag }) => lag === 0).length === 4
        await until(
          async () => seen.length + seenByJava().length >= sentCount && (await isRead()),
          'the group has no lag',
        )
        return (await describe()).type
      }
      expect(await expectShares(2, 2)).toBe(type)
      await first.close()
      await expectShares(4)
      await join()
      await expectShares(2, 2)
      member.kill('SIGTERM')
      await expectShares(4)
      expect([...seen, ...seenByJava()].toSorted((left, right) => left - right)).toEqual([...Array(sentCount).keys()])
      expect(seen).toHaveLength(8)
    },
  )
}
