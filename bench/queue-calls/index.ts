import { join } from 'node:path'
import { type AddOptions, openQueue, type Queue, work } from '../../src/queue.ts'
import { until } from '../../test/support/condition.ts'
import { freePorts } from '../../test/support/processes/free-ports.ts'
import { rookeryMain, runProgram } from '../../test/support/processes/programs.ts'
import type { Context } from '../benchmark.ts'
import type { Figures } from '../report/rows.ts'
import { megabyte } from '../rig/machine.ts'
import { MeteredCluster } from '../rig/metered-cluster.ts'
import { calls, commands, group, routesOf, topic, track, value } from './calls.ts'
import { type ClearedQueue, cleanInBullmq, clearedQueues, fillToClear } from './clearing.ts'

const jobCounts = [1_000_000, 100_000, 1000]
/** A larger column has only the rows `clear`, and runs only if `--columns` names it. */
const maxUsualCount = 100_000
/** A partition locks only a few thousand jobs at a time, so this state does not grow. */
const runningCount = 500
const timeoutMs = 900_000

/**
 * queue-calls: what each call of `rookery/queue`, each `queues` command and each queue route of the console costs, on one node.
 *
 * The queue has 1,000 or 100,000 jobs of 1 kB in each of the states done, failed, waiting and scheduled. A figure that grows with
 * them shows a call that reads or keeps jobs which it does not return.
 *
 * The rows `clear` have a queue of their own for each state, with as many tracked, unique jobs, and one of plain jobs that wait. BullMQ's `clean` runs beside them
 * if `scripts/install-rivals.sh` has installed it.
 *
 * Each other call runs twice in a new process, and "kB held" is what that still has afterwards, with the last result. The figures of a
 * command include its start, from the sources. The console runs in the node, so only the node's figures tell of it.
 */
export async function run({ rows = '', columns = '', results }: Context): Promise<void> {
  const isChosen = (name: string, choice: string) => choice.split('|').some((text) => name.includes(text))
  for (const jobCount of jobCounts) {
    const column = `${jobCount.toLocaleString('en')} jobs`
    if (!isChosen(column, columns) || (jobCount > maxUsualCount && !columns.includes('1,000,000'))) continue
    const [httpPort] = await freePorts(1)
    await using node = await MeteredCluster.rookery({ args: ['--http-port', `${httpPort}`] })
    const address = `127.0.0.1:${node.port}`
    const measure = async (name: string, action: () => Promise<Figures>) => {
      if (!isChosen(name, rows)) return
      await node.begin()
      const figures = await action()
      const { cpuSeconds, rssBytes } = await node.end()
      results.add(name, column, { ...figures, 'ms node': 1000 * cpuSeconds, 'MB node': rssBytes / megabyte })
    }
    for (const [name, state] of Object.entries(clearedQueues).filter(([each]) => isChosen(`clear ${each}`, rows))) {
      await fillToClear(address, name as ClearedQueue, jobCount)
      const args = [address, name, state, `${jobCount}`]
      await measure(`clear ${name}`, () => runMetered(join(import.meta.dirname, 'clearer.ts'), args))
      const rival = await cleanInBullmq(state, jobCount)
      if (rival !== undefined) results.add(`clear ${name}, BullMQ`, column, rival)
    }
    if (jobCount > maxUsualCount || rows.split('|').every((text) => text.startsWith('clear'))) continue
    await using filled = await fillQueue(address, jobCount)
    const measureCommand = (line: string) =>
      measure(`queues ${line}`, () => runMetered(rookeryMain, ['queues', ...line.split(' '), '-b', address]))
    for (const [route, input] of Object.entries(routesOf(filled.waitingName))) {
      await measure(`console ${route}`, () => post(`http://127.0.0.1:${httpPort}/api/${route.split(',')[0]}`, input))
    }
    for (const name of Object.keys(calls)) {
      await measure(name, () => runMetered(join(import.meta.dirname, 'caller.ts'), [address, name]))
    }
    for (const line of commands) await measureCommand(line)
  }
}

/** Its worker holds the running jobs until the result is disposed of. */
async function fillQueue(bootstrapServers: string, jobCount: number) {
  const target = { bootstrapServers, topic, timeoutMs }
  await using plain = await openQueue(target)
  await using tracked = await openQueue({ ...target, track })
  const add = async (queue: Queue, state: string, optionsOf: (index: number) => AddOptions = () => ({})) => {
    for (let count = 0; count < jobCount;) {
      const jobs = Array.from({ length: 500 }, () => ({ value, ...optionsOf(count), id: `${state}-${count++}` }))
      await queue.addMany(jobs)
    }
  }
  let begunCount = 0
  const untilBegun = (count: number) => until(() => begunCount >= count, `${count} jobs have begun`, timeoutMs)
  const options = { ...target, group, concurrency: runningCount, attempts: 1, onError: () => undefined }
  const worker = await work(options, (job) => {
    begunCount++
    if (job.id!.startsWith('failed')) throw new Error('Connection refused')
    return job.id!.startsWith('done') ? 'sent' : new Promise(() => undefined)
  })
  await add(plain, 'failed')
  await add(tracked, 'done', () => ({ delay: 0 }))
  await untilBegun(2 * jobCount)
  await add(plain, 'waiting')
  // The jobs that are due first lie all over the log, as real ones do.
  await add(plain, 'scheduled', (index) => ({ delay: 86_400_000 + ((index * 7919) % jobCount) * 60_000 }))
  await untilBegun(2 * jobCount + runningCount)
  const { jobs } = await plain.list('waiting', { limit: 1 })
  return { waitingName: jobs[0]!.name, [Symbol.asyncDispose]: () => worker.stop({ timeoutMs: 0 }) }
}

async function runMetered(main: string, args: readonly string[]): Promise<Figures> {
  const options = ['--expose-gc', '--import', join(import.meta.dirname, 'usage.ts')]
  const { exitCode, stderr, output } = await runProgram(process.execPath, [...options, main, ...args], { timeoutMs })
  if (exitCode !== 0) throw new Error(output.slice(-2000))
  return JSON.parse(stderr.slice(stderr.lastIndexOf('\n'))) as Figures
}

async function post(url: string, input: object): Promise<Figures> {
  const headers = { 'content-type': 'application/json' }
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(input) })
  const text = await response.text()
  if (!response.ok) throw new Error(`${url}: ${text}`)
  return { 'kB read': text.length / 1000 }
}
