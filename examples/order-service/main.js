import { startOrderService } from './order-service.js'
import { startReminders } from './reminders.js'

const brokers = (process.env.KAFKA_BOOTSTRAP_SERVERS ?? 'localhost:9092').split(',')
const reminders = await startReminders(brokers, (invoice) => console.log('Reminder:', invoice))
const service = await startOrderService(brokers, reminders)
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => service.stop().then(reminders.stop))
