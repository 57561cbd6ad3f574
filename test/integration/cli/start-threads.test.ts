import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { autoThreadCount } from '../../../src/cli/start/data-threads.ts'
import { planCluster } from '../../../src/cli/start/local-cluster/layout.ts'
import { readProcessLimits } from '../../../src/cli/start/process-limits.ts'
import { parseConfig } from '../../../src/foundation/config/index.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { RookeryProcess } from '../../support/processes/rookery-process.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

let directory: Awaited<ReturnType<typeof temporaryFolder>>
const running: RookeryProcess[] = []

beforeEach(async () => {
  directory = await temporaryFolder()
})
afterEach(async () => {
  await Promise.all(running.splice(0).map((each) => each.signal('SIGKILL')))
  await directory[Symbol.asyncDispose]()
})

function start(...args: string[]): RookeryProcess {
  const broker = new RookeryProcess(['start', '--port', '0', '-o', 'http.port=-1', ...args], { cwd: directory.path })
  running.push(broker)
  return broker
}

test('records written with --threads 3 are read back, also after a restart with --threads auto', async () => {
  const lines = Array.from({ length: 60 }, (_, i) => `key-${i}:value-${i}`)
  const file = join(directory.path, 'records.txt')
  writeFileSync(file, `${lines.join('\n')}\n`)
  const run = async (address: string, ...args: string[]) => {
    const { code, stdout, stderr } = await rookeryInProcess(...args, 'orders', '--key-separator', ':', '-b', address)
    expect(code, stderr).toBe(0)
    return stdout.trim().split('\n').sort()
  }
  const readAll = (address: string) => run(address, 'consume', '--from', 'beginning', '--exit')

  // The flag wins over the setting.
  const first = start('--threads', '3', '-o', 'data.threads=2', '--topic', 'orders:6', '--log-format', 'human')
  await first.untilSays('Ctrl-C')
  expect(first.stdout).toContain('Threads  3 data threads\n')
  const address = /serves Kafka clients on (\S+)/.exec(first.stdout)![1]!
  await run(address, 'produce', '--file', file)
  expect(await readAll(address)).toEqual(lines.toSorted())
  // The pool has its size only if nothing used it before the settings were read.
  const tasks = `/proc/${first.pid}/task`
  const names = readdirSync(tasks).map((id) => readFileSync(`${tasks}/${id}/comm`, 'utf8').trim())
  expect(names.filter((name) => name === 'libuv-worker')).toHaveLength(Number(process.env.UV_THREADPOOL_SIZE ?? 24))
  expect(await first.signal('SIGTERM')).toMatchObject({ code: 0, stderr: '' })

  const second = start('--threads', 'auto')
  await second.untilSays('"msg":"serving"')
  const serving = JSON.parse(second.stdout.split('\n').find((line) => line.includes('"msg":"serving"'))!)
  expect(serving.dataThreads ?? 1).toBe(autoThreadCount(readProcessLimits()))
  expect(await readAll(serving.bootstrapServers)).toEqual(lines.toSorted())
})

test('a node warns if a preloaded module has started the thread pool', async () => {
  const agent = join(directory.path, 'agent.cjs')
  writeFileSync(agent, "delete process.env.UV_THREADPOOL_SIZE; require('node:fs').readFile(__filename, () => {})")
  const options = { cwd: directory.path, env: { NODE_OPTIONS: `--require "${agent}"` } }
  const node = new RookeryProcess(['start', '--port', '0', '-o', 'http.port=-1', '--threads', '1'], options)
  running.push(node)
  await node.untilSays('"msg":"serving"')
  expect(node.stdout).toMatch(/"poolThreads":4,.*UV_THREADPOOL_SIZE=16 /)
})

test.each(['0', '65', '2.5', 'all'])('--threads %s is refused, with the allowed values', async (value) => {
  const { code, stderr } = await rookeryInProcess('start', '--threads', value)
  expect(code).toBe(2)
  expect(stderr).toContain('Expected a whole number from 1 to 64, or auto.')
})

test('each node of --nodes gets the number of threads, and with auto its share of the machine', async () => {
  const threadsOfNodes = async (value: string) => {
    const { nodes } = await planCluster({ overrides: [`data.threads=${value}`] }, 3)
    return nodes.map(({ input }) => parseConfig(input).values.dataThreads)
  }
  expect(await threadsOfNodes('5')).toEqual([5, 5, 5])
  expect(await threadsOfNodes('auto')).toEqual(Array(3).fill(autoThreadCount(readProcessLimits(), 3)))
})
