// Usage: main.cjs produce|consume BOOTSTRAP [GROUP]. Writes each line of the input to topic "orders", or prints that topic's
// values. A failed record ends the program.
const { createInterface } = require('node:readline')
const { Kafka, logLevel } = require('@confluentinc/kafka-javascript').KafkaJS

const [mode, servers, groupId] = process.argv.slice(2)
const kafka = new Kafka({ kafkaJS: { brokers: servers.split(','), logLevel: logLevel.NOTHING } })

async function produce() {
  const producer = kafka.producer({ 'enable.idempotence': true })
  await producer.connect()
  const sends = []
  for await (const value of createInterface({ input: process.stdin })) {
    sends.push(producer.send({ topic: 'orders', messages: [{ value }] }))
  }
  await Promise.all(sends)
  await producer.disconnect()
}

async function consume() {
  // Without commits, a needless rejoin shows as records that are read twice.
  const consumer = kafka.consumer({ kafkaJS: { groupId, fromBeginning: true, autoCommit: false } })
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({ eachMessage: async ({ message }) => void process.stdout.write(`${message.value}\n`) })
}

void { produce, consume }[mode]()
