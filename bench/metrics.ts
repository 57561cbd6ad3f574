import { get } from 'node:http'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { BrokerProcess } from '../test/support/broker-process.ts'
import { freePorts } from '../test/support/free-ports.ts'
import { cpuSeconds } from '../test/support/programs.ts'
import { createGroups, createPartitions, reporter, slowestProbe, timed } from './console.ts'
import { loadText } from './machine.ts'
import type { Results } from './results.ts'

/**
 * metrics: how long does /metrics take on a large node, and how long does it hold up others?
 *
 * Workload: `rookery start` leads 10,000 partitions in 100 topics. Then it also gets 10,000 groups with three offsets each. Needs Linux.
 *
 * Numbers: milliseconds to the last byte of a scrape, after three to warm up; the node's processor time for one; the slowest /livez
 * during one, which includes the longest turn of the node's event loop.
 *
 * To compare: with the row of the same run that has no scrape.
 */
interface MetricsOptions {
  readonly directory: string
  readonly runs: number
  readonly results: Results
}

/** The kernel counts processor time in ticks of 10 ms. */
const scrapesPerCpuRun = 5

export async function metrics({ directory, runs, results }: MetricsOptions): Promise<void> {
  const [port] = await freePorts(1)
  const url = `http://localhost:${port}/`
  await using broker = await BrokerProcess.start({ folder: join(directory, 'data'), config: { 'http.port': port! } })
  await createPartitions(url)
  const report = reporter(runs, results)
  const measure = async (row: string) => {
    for (let run = 0; run < 3; run++) await scrape(url)
    await report(`${row}: size`, 'MB', async () => (await scrape(url)) / 1e6)
    await report(`${row}: scrape`, 'ms', () => timed(() => scrape(url)))
    await report(`${row}: processor`, 'ms', async () => {
      const before = await cpuSeconds(broker.program.pid)
      for (let run = 0; run < scrapesPerCpuRun; run++) await scrape(url)
      return (((await cpuSeconds(broker.program.pid)) - before) * 1000) / scrapesPerCpuRun
    })
    await report(`${row}: slowest /livez`, 'ms', () => slowestProbe(url, scrape(url)))
  }
  await report('no scrape: slowest /livez', 'ms', () => slowestProbe(url, sleep(100)))
  await measure('10,000 partitions')
  await createGroups(broker)
  await measure('and 10,000 groups')
  console.log(`\n${loadText()}`)
}

/** Returns the size in bytes. The text is dropped, so that the client costs little. */
function scrape(url: string): Promise<number> {
  return new Promise((resolve, reject) => {
    get(`${url}metrics`, (response) => {
      if (response.statusCode !== 200) reject(new Error(`/metrics answered ${response.statusCode}`))
      let bytes = 0
      response.on('data', (chunk: Buffer) => {
        bytes += chunk.length
      })
      response.on('end', () => resolve(bytes)).on('error', reject)
    }).on('error', reject)
  })
}
