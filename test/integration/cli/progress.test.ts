import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, expect, test, vi } from 'vitest'
import type { HealthReport } from '../../../src/broker/node/index.ts'
import { showRecovery } from '../../../src/cli/start/recovery-progress.ts'
import { startBroker, startCluster } from '../../../src/index.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

const erase = '\r\u001b[K'
const { isTTY } = process.stderr
afterEach(() => {
  process.stderr.isTTY = isTTY
  vi.useRealTimers()
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
})

function useTerminal(): void {
  process.stderr.isTTY = true
  vi.stubEnv('TERM', 'xterm')
}

test('produce --file and log verify show progress on a terminal, and nowhere else', async () => {
  await using folder = await temporaryFolder()
  const [file, storage] = [join(folder.path, 'lines'), join(folder.path, 'data')]
  await writeFile(file, 'a\nb\n')
  await using broker = await startBroker({ topics: ['orders'], storage })
  const produce = () =>
    rookeryInProcess('produce', 'orders', '--file', file, '--rate', '2', '-b', broker.bootstrapServers)
  expect((await produce()).stderr).toBe('2 records written to orders\n')
  useTerminal()
  const { stdout, stderr } = await produce()
  expect(stdout).toBe('')
  expect(stderr).toMatch(/\r\[#{10}[#-]{10}\] +(50% 1 record|100% 2 records) sent/)
  expect(stderr.split(erase).at(-1)).toBe('2 records written to orders\n')
  await broker.stop()

  let nowMs = 0
  vi.spyOn(performance, 'now').mockImplementation(() => (nowMs += 1000))
  expect((await rookeryInProcess('log', 'verify', storage)).stderr).toMatch(/100% (\d+) B of \1 B, 0 faults/)
})

test('reassign --wait shows the copied bytes', async () => {
  await using folder = await temporaryFolder()
  await using cluster = await startCluster({ topics: [{ name: 'orders', replicationFactor: 1 }] })
  const server = ['-b', cluster.bootstrapServers]
  const [file, plan] = [join(folder.path, 'lines'), join(folder.path, 'plan.json')]
  await writeFile(file, 'latte\n')
  await rookeryInProcess('produce', 'orders', '--file', file, ...server)
  // One of the two new replicas is down, so the move stays half done.
  const { id: leader } = await cluster.waitForLeader('orders', 0)
  const others = [1, 2, 3].filter((id) => id !== leader)
  const stopped = cluster.node(others.find((id) => id !== cluster.controllerId)!)
  await stopped.stop()
  await writeFile(
    plan,
    JSON.stringify({ partitions: [{ topic: 'orders', partition: 0, replicas: [leader, ...others] }] }),
  )
  useTerminal()
  const waiting = rookeryInProcess('reassign', 'start', plan, '--wait', ...server)
  const shown = () => vi.mocked(process.stderr.write).mock.calls.join('')
  await expect.poll(shown, { timeout: 30_000 }).toMatch(/ 50% 0 of 1 partition, \d+ B copied/)
  await stopped.start()
  expect((await waiting).stderr.split(erase).at(-1)).toBe('1 partition reassigned\n')
})

test('recovery shows what is left and how long it will take', async () => {
  useTerminal()
  vi.useFakeTimers()
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  let partitionsLeft = 100
  const health = async () => ({ recovery: { partitionsLeft: partitionsLeft--, segmentsLeft: 0 } }) as HealthReport
  const stop = showRecovery({ health })
  await vi.advanceTimersByTimeAsync(5000)
  expect(write.mock.lastCall?.[0]).toContain('49% Recovering logs: 51 partitions to go, 5.1 s left')
  stop()
  expect(write.mock.lastCall?.[0]).toBe(erase)
  expect(vi.getTimerCount()).toBe(0)
})
