/** The console and the commands do not pass off what they cannot know as a figure. */
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { startCluster } from '../../../../src/index.ts'
import { callConsole, write } from '../../../support/http/console.ts'
import { rookeryInProcess, succeeds } from '../../../support/in-process/rookery-in-process.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const longWait = { timeout: 60_000 }

test('a move whose only full copy is down has no size and no progress, and no count outlasts the controller', async () => {
  await using cluster = await startCluster({ topics: [{ name: 'orders', replicationFactor: 1 }, 'copied'] })
  await using directory = await temporaryFolder()
  const url = await cluster.console()
  const { nodeId } = await callConsole(url, 'status')
  const [source, third] = [1, 2, 3].filter((id) => id !== nodeId) as [number, number]
  const server = ['-b', `localhost:${cluster.node(nodeId).port}`]
  const move = async (replicas: number[], ...options: string[]) => {
    const plan = join(directory.path, 'plan.json')
    await writeFile(plan, JSON.stringify({ partitions: [{ topic: 'orders', partition: 0, replicas }] }))
    await succeeds('reassign', 'start', plan, '--yes', ...options, ...server)
  }
  await move([source], '--wait')
  for (let count = 0; count < 8; count++) await write(cluster, 'orders', [{ value: 'x'.repeat(900_000) }])
  await succeeds('configs', 'alter', 'broker', '--set', 'follower.replication.throttled.rate=1000', ...server)
  await succeeds('topics', 'alter', 'orders', '--config', 'follower.replication.throttled.replicas=*', ...server)
  await move([nodeId])
  const moves = async () => (await callConsole(url, 'reassignments')).moves
  await expect.poll(async () => (await moves())[0]?.totalBytes, longWait).toBeGreaterThan(7_000_000)

  await cluster.node(source).kill()
  await expect.poll(moves, longWait).toMatchObject([{ bytes: null, totalBytes: null, blockedBy: [source] }])
  expect((await callConsole(url, 'topic', { topic: 'orders' })).partitions[0]!.bytes).toBeNull()
  const listed = await rookeryInProcess('reassign', 'list', ...server)
  expect(listed.stderr).toBe(`rookery: Node ${source} is down, so orders-0 cannot finish moving\n`)
  expect(JSON.parse(await succeeds('topics', 'list', 'orders', '--json', ...server))).toMatchObject([
    { sizeBytes: null },
  ])
  const summary = async () => (await callConsole(url, 'trouble'))[0]?.summary
  expect(await summary()).toContain('2 of 3 replicas')

  await cluster.node(third).kill()
  await expect.poll(summary, longWait).toMatch(/ down: without a controller, it is not known how many replicas/)
}, 120_000)
