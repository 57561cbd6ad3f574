/** Backups, dead letters, schedules and an unfinished move that release 0.9 has made. */
import { cp, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { connect } from '../../../src/client.ts'
import { metadataLogDirectory } from '../../../src/foundation/config/index.ts'
import { openQueue, work } from '../../../src/queue.ts'
import { until } from '../../support/condition.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { BrokerProcess } from '../../support/processes/broker-process.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'
import { startProgram } from '../../support/processes/programs.ts'
import { releasedCheckout } from '../../support/processes/released.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

test('a queue of 0.9 goes on after its unfinished move, a move back, and a restore', {
  timeout: 400_000,
}, async () => {
  const checkout = await releasedCheckout('0.9')
  await using folder = await temporaryFolder()
  await using source = await ClusterProcesses.start({ checkout, nodeCount: 1 })
  await using target = await ClusterProcesses.start({ checkout, nodeCount: 1 })
  await using restored = await ClusterProcesses.start({ nodeCount: 1 })
  type Site = typeof source
  const argumentsOf = (site: Site, line: string) => [...line.split(' '), '-b', site.bootstrapServers]
  const released = (site: Site, line: string) => {
    const program = startProgram(process.execPath, [join(checkout, 'src/cli/main.js'), ...argumentsOf(site, line)])
    onTestFinished(() => program.kill('SIGKILL'))
    return program
  }
  const current = async (site: Site, line: string) => {
    const { code, stdout, stderr } = await rookeryInProcess(...argumentsOf(site, line))
    expect(code, stdout + stderr).toBe(0)
    return stdout
  }
  const names = (json: string) => JSON.parse(json).map(({ name }: { name: string }) => name)
  /** Fails the jobs `bad…`, and stops when `wanted` have run. */
  const run = async ({ bootstrapServers }: Site, wanted: string[], start: typeof work = work) => {
    const ran: string[] = []
    const options = { bootstrapServers, topic: 'jobs', group: 'workers', from: 'earliest', deadLetters: true } as const
    const worker = await start(options, (job) => {
      if (job.json().startsWith('bad')) job.reject('No')
      ran.push(job.json())
    })
    await until(() => wanted.every((value) => ran.includes(value)), `${wanted} have run`, 60_000)
    await worker.stop()
    expect(ran.sort()).toEqual(wanted)
  }

  const old: { openQueue: typeof openQueue; work: typeof work } = await import(join(checkout, 'src/queue.js'))
  const queue = await old.openQueue({ bootstrapServers: source.bootstrapServers, topic: 'jobs' })
  await queue.addMany([{ value: 'bad1' }, { value: 'bad2' }, { value: 'cron', id: 'cron', repeat: '0 0 1 1 *' }])
  await run(source, ['bad1', 'bad2'], old.work)
  await released(source, 'queues discard workers jobs-0@1 --execute').ended()
  await queue.add('open')
  await released(source, `backup --to ${folder.path}`).ended()
  await queue.close()
  const mirror = released(target, `mirror run --from ${source.bootstrapServers}`)
  await mirror.until(({ stderr }) => stderr.includes('Following'), 'the mirror runs')
  mirror.kill('SIGKILL')
  await Promise.all([source.upgrade(1), target.upgrade(1)])
  await current(target, `mirror promote --from ${source.bootstrapServers}`)
  await current(restored, `restore --from ${folder.path}`)

  for (const site of [target, restored]) {
    expect(names(await current(site, 'queues failed workers --json'))).toEqual(['jobs-0@0'])
    await current(site, 'queues retry workers jobs-0@0 --execute')
    await run(site, ['bad1', 'open'])
    await using again = await openQueue({ bootstrapServers: site.bootstrapServers, topic: 'jobs' })
    expect(await again.counts('workers')).toMatchObject({ waiting: 0, scheduled: 1, failed: 1 })
  }
  await current(target, `mirror back --to ${source.bootstrapServers}`)
  expect(names(await current(source, 'queues failed workers --json'))).toEqual(['jobs-0@3'])
  await using last = await openQueue({ bootstrapServers: source.bootstrapServers, topic: 'jobs' })
  await last.add('last')
  await run(source, ['last'])
  expect(await last.counts('workers')).toMatchObject({ scheduled: 1 })
})

test('a single node of 0.9 loses no record if this release is the first to start on its older metadata', {
  timeout: 200_000,
}, async () => {
  const released = await releasedCheckout('0.9')
  await using folder = await temporaryFolder()
  await using copy = await temporaryFolder()
  const metadata = join(folder.path, metadataLogDirectory)
  const send = async (value: string, checkout?: string) => {
    await using node = await BrokerProcess.start({ folder: folder.path, checkout })
    const client = await connect({ bootstrapServers: node.bootstrapServers })
    await client.send('orders', { value })
    const values: unknown[] = []
    for await (const record of client.read('orders', { until: 'end' })) values.push(record.json())
    await client.close()
    await node.stop()
    return values
  }
  await send('a', released)
  await cp(metadata, copy.path, { recursive: true })
  await send('b', released)
  await rm(metadata, { recursive: true })
  await cp(copy.path, metadata, { recursive: true })
  expect(await send('c')).toEqual(['a', 'b', 'c'])
})
