import { openQueue, work } from 'rookery/queue'

/** `sendMail` returns a receipt. If it throws, the mail is retried. */
export async function startJobs(bootstrapServers, sendMail) {
  const week = { for: '7d' }
  // Urgent mails have a queue of their own, so they never wait behind a backlog of others.
  const targets = ['mails.urgent', 'mails'].map((topic) => ({ bootstrapServers, topic }))
  const queues = await Promise.all(targets.map((target) => openQueue({ ...target, track: week })))
  const [urgent, bulk] = queues
  const options = { concurrency: 2, backoff: { initialMs: 10_000 } }
  const workers = await Promise.all(
    targets.map((target) => work({ ...target, ...options }, (job) => sendMail(job.json(), job.signal))),
  )
  return {
    addBulk: (mails) => bulk.addMany(mails.map(({ id, ...value }) => ({ value, id, unique: week }))),
    // A second call with this id sends nothing, and gets the receipt of the first.
    async sendUrgent(id, mail) {
      await urgent.add(mail, { id, unique: week })
      return await urgent.wait(id, { timeoutMs: 30_000 })
    },
    status: async (id) => (await urgent.get(id)) ?? (await bulk.get(id)),
    async failed() {
      const pages = await Promise.all(queues.map((queue) => queue.list('failed')))
      return pages.flatMap(({ jobs }) => jobs).map((job) => ({ id: job.id, mail: job.json(), error: job.error }))
    },
    async retry(id) {
      for (const queue of queues) {
        const failed = (await queue.find(id)).jobs.filter(({ state, name }) => state === 'failed' && name)
        if (failed.length > 0) return await queue.retry(failed)
      }
    },
    async stop() {
      await Promise.all(workers.map((worker) => worker.stop()))
      await Promise.all(queues.map((queue) => queue.close()))
    },
  }
}
