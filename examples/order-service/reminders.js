import { openQueue, work } from 'rookery/queue'

/** Sends a reminder for each invoice that is still unpaid after a day. `sendMail` may throw: the job is then retried. */
export async function startReminders(brokers, sendMail) {
  const target = { bootstrapServers: brokers, topic: 'reminders' }
  const queue = await openQueue(target)
  const onError = (error) => console.warn(`Reminders: ${error.message}`)
  const worker = await work({ ...target, onError }, (job) => sendMail(job.json()))
  return {
    // With the invoice's id, an order that is processed twice replaces its reminder.
    schedule: (id, invoice) => queue.add(invoice, { id, delay: '1d' }),
    cancel: (id) => queue.cancel(id),
    async stop() {
      await worker.stop()
      await queue.close()
    },
  }
}
