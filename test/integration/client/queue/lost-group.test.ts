import { expect, test } from 'vitest'
import { startBroker } from '../../../../src/index.ts'
import { openQueue, type QueueError, work } from '../../../../src/queue.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'

/** As on a developer's machine. */
const config = { 'group.share.auto.offset.reset': 'latest' }

test('a worker sets its group up again when the broker returns without its data', async () => {
  const [port] = await freePorts(1)
  await using first = await startBroker({ config, port, topics: ['emails'] })
  const target = { bootstrapServers: first.brokers, topic: 'emails' }
  const seen: string[] = []
  const codes: string[] = []
  const options = {
    ...target,
    group: 'mailers',
    from: 'earliest',
    deadLetters: true,
    onError: () => undefined,
  } as const
  const worker = await work<string>(options, (job) => (job.json() === 'bad' ? job.reject() : seen.push(job.json())))
  const onError = (error: unknown) => codes.push((error as QueueError).code)
  const fromEnd = await work({ ...target, group: 'auditors', onError }, () => undefined)
  await first.stop()

  await using second = await startBroker({ config, port })
  await using _workers = {
    [Symbol.asyncDispose]: async () => void (await Promise.all([worker.stop(), fromEnd.stop()])),
  }
  await using queue = await openQueue<string>(target)
  await queue.addMany([{ value: 'first' }, { value: 'bad' }])
  await expect.poll(() => seen).toEqual(['first'])
  await expect.poll(() => second.records('dlq.mailers')).toMatchObject([{ valueJson: 'bad' }])
  await expect.poll(() => codes).toContain('JOBS_SKIPPED')
})
