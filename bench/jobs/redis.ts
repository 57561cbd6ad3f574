import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../../test/support/processes/free-ports.ts'
import { keptSeconds } from './cases.ts'
import { isInstalled, requireRival, rivalPath, startServer } from './rival-servers.ts'
import type { Channel, ChannelOptions, FailingOptions, FailingQueue, Message, Side, Site, System } from './system.ts'

const program = rivalPath('redis-server/bin/redis-server')
const host = '127.0.0.1'

/** Streams and BullMQ, with an append-only file. Redis confirms a write before its replicas have it, so it runs only alone. */
export const redis: System = {
  name: 'Redis',
  isInstalled: isInstalled(program, 'bullmq'),
  hasBackoff: true,
  start: async (site) => (site.nodeCount > 1 ? [] : [...(await start(site, true)), ...(await start(site, false))]),
}

/** Resolves when the server answers. */
export async function startRedis(site: Site, syncs: boolean) {
  const port = (await freePorts(1))[0]!
  const dir = mkdtempSync(join(site.directory, 'redis-'))
  const settings = { bind: host, port, dir, save: '', appendonly: 'yes', appendfsync: syncs ? 'always' : 'everysec' }
  const pid = await startServer(
    site,
    program,
    Object.entries(settings).flatMap(([key, value]) => [`--${key}`, `${value}`]),
  )
  // The client connects again until the server listens.
  const admin = connect(port).on('error', () => undefined)
  const version = /redis_version:(\S+)/.exec(await admin.info('server').finally(() => admin.disconnect()))![1]
  return { connection: { host, port }, pid, version }
}

async function start(site: Site, syncs: boolean): Promise<Side[]> {
  const { connection, pid, version } = await startRedis(site, syncs)
  const { port } = connection
  const mode = syncs ? 'syncs' : 'no sync'
  const bullmq = `BullMQ ${requireRival('./node_modules/bullmq/package.json').version} on Redis, ${mode}`
  return [
    ...[false, true].map((isQueue) => ({
      name: `Redis ${version} Streams, ${mode}`,
      isQueue,
      open: (options: ChannelOptions) => openStream(port, isQueue, options),
    })),
    {
      name: bullmq,
      isQueue: true,
      hasIds: true,
      pids: [pid],
      open: (options) => openBullmq(port, options),
      ...(syncs && { openFailing: (options: FailingOptions) => openFailing(port, options) }),
    },
  ]
}

function connect(port: number, options = {}) {
  return new (requireRival('ioredis'))({ host, port, protocol: 2, ...options })
}

/** Redis has no cumulative acknowledgement. With NOACK a group stores only its position, which comes closest. */
async function openStream(
  port: number,
  isQueue: boolean,
  { name, concurrency, handle }: ChannelOptions,
): Promise<Channel> {
  const [writer, reader] = [connect(port, { enableAutoPipelining: true }), connect(port)]
  await writer.xgroup('CREATE', name, name, '0', 'MKSTREAM')
  const limits = isQueue ? ['COUNT', concurrency] : ['COUNT', 1000, 'NOACK']
  let isOpen = true
  const read = async () => {
    for (let acknowledging: unknown; isOpen;) {
      const reading = reader.xreadgroup('GROUP', name, 'reader', 'BLOCK', 500, ...limits, 'STREAMS', name, '>')
      const [found] = await Promise.all([reading, acknowledging])
      const entries: [id: string, fields: [string, string]][] = found?.[0][1] ?? []
      for (const [, [, text]] of entries) handle(JSON.parse(text))
      if (isQueue && entries.length > 0) acknowledging = reader.xack(name, name, ...entries.map(([id]) => id))
    }
  }
  const reading = read()
  return {
    send: (message) => writer.xadd(name, 'MAXLEN', '~', 200_000, '*', 'value', JSON.stringify(message)),
    async close() {
      isOpen = false
      await reading
      await writer.del(name)
      await Promise.all([writer.quit(), reader.quit()])
    },
  }
}

/** BullMQ knows an id, and has its result, for as long as it keeps the finished job. */
async function openBullmq(port: number, { name, concurrency, ids, handle }: ChannelOptions): Promise<Channel> {
  const { Queue, Worker } = requireRival('bullmq')
  const connection = { host, port }
  const removeOnComplete = ids === undefined || { age: keptSeconds }
  const queue = new Queue(name, { connection, defaultJobOptions: { removeOnComplete } })
  const run = async ({ data }: { data: Message }) => {
    handle(data)
    return ids === 'tracked' ? { sequence: data.sequence } : undefined
  }
  const worker = new Worker(name, run, { connection, concurrency })
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()])
  return {
    send: (message) => queue.add('job', message, ids === 'unique' ? { jobId: `job-${message.sequence}` } : undefined),
    close: () => Promise.all([worker.close(), queue.close()]),
  }
}

/** BullMQ stores the stack of every failed attempt with its job, unless `stackTraceLimit` bounds them. */
async function openFailing(port: number, { name, concurrency, handle }: FailingOptions): Promise<FailingQueue> {
  const { Queue, Worker } = requireRival('bullmq')
  const connection = { host, port }
  const defaultJobOptions = { attempts: 1e6, stackTraceLimit: 1, removeOnComplete: true }
  const queue = new Queue(name, { connection, defaultJobOptions })
  const run = async ({ data }: { data: { sequence: number } }) => handle(data.sequence)
  const worker = new Worker(name, run, { connection, concurrency })
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()])
  return {
    add: (sequences, backoff) =>
      queue.addBulk(sequences.map((sequence) => ({ name: 'job', data: { sequence }, opts: { backoff } }))),
    close: () => Promise.all([worker.close(), queue.close()]),
  }
}
