import { randomUUID } from 'node:crypto'
import { startJobs } from './jobs.js'
import { startServer } from './server.js'

const jobs = await startJobs(process.env.KAFKA_BOOTSTRAP_SERVERS ?? 'localhost:9092', (mail) => {
  console.log('Sending', mail)
  return { messageId: randomUUID() }
})
const server = await startServer(jobs, Number(process.env.PORT ?? 3000))
console.log(`Listening on ${server.url}`)
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => server.stop().then(jobs.stop))
