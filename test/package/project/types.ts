import { ConfigError, startBroker } from 'rookery'
import { openQueue, type Worker, work } from 'rookery/queue'

export async function firstKey(): Promise<string | undefined> {
  const broker = await startBroker({ topics: ['orders'], port: process.env.PORT })
  const [record] = await broker.records('orders')
  // @ts-expect-error: a key is a Buffer. Without Node's types it would be `any`.
  record?.key?.toFixed()
  // @ts-expect-error: there is no such API
  broker.faults.delay({ api: 'Produces' }, 10)
  return record?.key?.toString('hex')
}

export async function addEmail(): Promise<string> {
  const queue = await openQueue<{ to: string }>({ bootstrapServers: 'localhost:9092', topic: 'emails' })
  // @ts-expect-error: a value has the queue's type
  await queue.add({ to: 7 })
  return (await queue.add({ to: 'anna' }, { delay: '1h' })).id
}

export const isRefusal = (error: unknown): boolean => error instanceof ConfigError && error.problems.length > 0

export function startWorker(): Promise<Worker> {
  return work<{ to: string }>({ bootstrapServers: ['localhost:9092'], topic: 'emails' }, (job) => {
    // @ts-expect-error: an email has no such field
    job.json().from
    // @ts-expect-error: a value is a Buffer
    job.value?.toFixed()
    if (job.json().to === '') job.reject()
  })
}
