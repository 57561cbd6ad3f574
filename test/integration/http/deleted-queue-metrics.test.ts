import { expect, test } from 'vitest'
import { startBroker } from '../../../src/index.ts'
import { work } from '../../../src/queue.ts'
import { until } from '../../support/condition.ts'
import { succeeds } from '../../support/in-process/rookery-in-process.ts'

test.each(['groups delete workers', 'topics delete jobs'])("a queue's series end with %s", async (line) => {
  await using broker = await startBroker({ topics: ['jobs'] })
  const metrics = async () => await (await fetch(new URL('/metrics', await broker.console()))).text()
  await broker.produce('jobs', { value: 'tea' })
  const worker = await work({ bootstrapServers: broker.brokers, topic: 'jobs', group: 'workers' }, () => {})
  await broker.waitForQueue('workers', 'jobs')
  await worker.stop()
  expect(await metrics()).toContain('rookery_sharegroup_jobs_done_total{sharegroup="workers",topic="jobs"} 1')
  await succeeds(...line.split(' '), '--yes', '-b', broker.bootstrapServers)
  await until(async () => !(await metrics()).includes('sharegroup="workers",topic="jobs"'), 'the series are gone')
})
