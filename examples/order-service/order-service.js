import { Kafka, logLevel, Partitioners } from 'kafkajs'

const pricesInCents = new Map([
  ['espresso', 250],
  ['latte', 400],
])

/**
 * Reads `orders`, and writes each one to `invoices` or to `rejected-orders`. Without `reminders`, it works with any Kafka
 * cluster.
 */
export async function startOrderService(brokers, reminders) {
  const kafka = new Kafka({ clientId: 'order-service', brokers, logLevel: logLevel.NOTHING })
  // Idempotent, so that a retry after a lost response writes no second invoice.
  const producer = kafka.producer({
    idempotent: true,
    maxInFlightRequests: 1,
    createPartitioner: Partitioners.DefaultPartitioner,
  })
  // With its default timeouts, kafkajs needs half a minute to replace a dead group coordinator.
  const consumer = kafka.consumer({
    groupId: 'order-service',
    sessionTimeout: 6000,
    heartbeatInterval: 1000,
    maxWaitTimeInMs: 100,
    retry: { maxRetryTime: 500 },
  })
  await producer.connect()
  await consumer.connect()
  await consumer.subscribe({ topic: 'orders', fromBeginning: true })
  // The offset is committed after the send, so a crash may repeat an order but never loses one.
  await consumer.run({
    async eachMessage({ partition, message }) {
      const { invoice, ...records } = resultOf(message)
      await producer.send(records)
      if (invoice === undefined) return
      await reminders?.schedule(`invoice-${partition}-${message.offset}`, {
        customer: message.key?.toString(),
        ...invoice,
      })
    },
  })
  return {
    async stop() {
      await consumer.disconnect()
      await producer.disconnect()
    },
  }
}

function resultOf({ key, value }) {
  try {
    const { item, quantity } = JSON.parse(value)
    if (!pricesInCents.has(item)) throw new Error(`Unknown item ${item}`)
    if (!Number.isInteger(quantity) || quantity < 1) throw new Error(`Invalid quantity ${quantity}`)
    const invoice = { totalCents: pricesInCents.get(item) * quantity }
    return { invoice, topic: 'invoices', messages: [{ key, value: JSON.stringify(invoice) }] }
  } catch (error) {
    return { topic: 'rejected-orders', messages: [{ key, value, headers: { reason: error.message } }] }
  }
}
