/** A consumer that never leaves its group. It prints each record's value. Arguments: servers, client and topic. */
import { Kafka, logLevel } from 'kafkajs'
import { connectOn } from '../../../../src/client/api/client.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { work } from '../../../../src/queue.ts'

const [bootstrapServers = '', client, topic = ''] = process.argv.slice(2)
const group = topic
const report = ({ value }: { readonly value: Uint8Array | null }) => void process.stdout.write(`${value}\n`)

process.stdout.write('started\n')
if (client === 'kafkajs') {
  const consumer = new Kafka({ brokers: [bootstrapServers], logLevel: logLevel.NOTHING }).consumer({ groupId: group })
  await consumer.subscribe({ topics: [topic], fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => report(message) })
} else if (client === 'share') {
  await work({ bootstrapServers, topic, group, from: 'earliest' }, report)
} else {
  const kafka = await connectOn(createRealPlatform(), { bootstrapServers }, { isClassic: client === 'classic' })
  await kafka.consume({ group, topics: topic, from: 'earliest' }, report)
}
