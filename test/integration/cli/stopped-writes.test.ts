import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { ReplicaSizes } from '../../../src/client/engine/admin/replica-sizes.ts'
import { alterConfigs, alterReassignments, replicaSizes } from '../../../src/client/engine/index.ts'
import { type Cluster, startCluster } from '../../../src/index.ts'
import { callConsole, withClient } from '../../support/http/console.ts'
import { rookeryInProcess } from '../../support/in-process/rookery-in-process.ts'
import { withTerminal } from '../../support/in-process/terminal.ts'
import { temporaryFolder } from '../../support/temporary-folder.ts'

/** Broker 3 is down. Without a terminal, the commands warn and go on. */
let cluster: Cluster
const run = (line: string) => rookeryInProcess(...line.split(' '), '-b', `localhost:${cluster.node(1).port}`)
const stopping = (partitions: string) => ({
  code: 0,
  stderr: expect.stringMatching(`would stop, .*: ${partitions}\n$`),
})
const declined = (partitions: string) => ({
  stdout: '',
  stderr: expect.stringMatching(new RegExp(`${partitions}.*\\[y/N\\].*Nothing was changed\\n$`, 's')),
})
const quiet = { code: 0, stderr: '' }

async function declinePlan(partitions: readonly object[]) {
  await using folder = await temporaryFolder()
  const plan = join(folder.path, 'plan.json')
  writeFileSync(plan, JSON.stringify({ partitions }))
  return await withTerminal('', () => run(`reassign start ${plan}`))
}

beforeAll(async () => {
  const topics = ['own', 'plain', 'moved', 'offline'].map((name) => ({ name, partitions: 1, replicationFactor: 3 }))
  cluster = await startCluster({ brokers: 3, controllers: 1, topics })
  await withClient(cluster, async (client) => {
    await alterReassignments(client, [{ topic: 'moved', partition: 0, replicas: [1, 3] }])
    await alterReassignments(client, [{ topic: 'offline', partition: 0, replicas: [3] }])
    for (const name of ['own', 'moved'])
      await alterConfigs(
        client,
        { kind: 'topic', name },
        [{ operation: 'set', key: 'min.insync.replicas', value: '1' }],
        false,
      )
  })
  await cluster.node(3).stop()
  await vi.waitUntil(async () => (await run('topics describe own')).stdout.includes('under-replicated'), 60_000)
})
afterAll(() => cluster.stop())

test('the console gets the same warning', async () => {
  const url = await cluster.console()
  const preview = (value: string) =>
    callConsole(url, 'previewAlterTopic', { topic: 'own', key: 'min.insync.replicas', value })
  expect(await preview('2')).toEqual([])
  expect(await preview('3')).toEqual([expect.stringMatching(/would stop, .*: own-0$/)])
})

test('a change of min.insync.replicas names the partitions that it stops', async () => {
  expect(await run('topics alter own --config min.insync.replicas=2')).toMatchObject(quiet)
  expect(await run('configs alter topic own --set min.insync.replicas=3 --dry-run')).toMatchObject(stopping('own-0'))
  expect(await run('configs alter broker --set min.insync.replicas=3')).toMatchObject(stopping('plain-0'))
  expect(await run('topics alter own --delete-config min.insync.replicas')).toMatchObject(stopping('own-0'))
})

test('enabling unclean elections names the partitions that are offline', async () => {
  const enabling = (topic: string) =>
    run(`configs alter topic ${topic} --set unclean.leader.election.enable=true --dry-run`)
  expect(await enabling('own')).toMatchObject(quiet)
  await expect
    .poll(async () => (await enabling('offline')).stderr, { timeout: 60_000 })
    .toContain('are lost: offline-0')
})

test('a cancel names the partitions that need the added replica for their minimum', async () => {
  // The reassignment cannot complete without broker 3.
  await withClient(cluster, async (client) => {
    await alterReassignments(client, [{ topic: 'moved', partition: 0, replicas: [1, 2, 3] }])
  })
  await expect.poll(async () => (await run('topics describe moved')).stdout, { timeout: 60_000 }).toMatch(/1,2,3 +1,2 /)
  expect(await run('topics alter moved --config min.insync.replicas=2')).toMatchObject(quiet)
  expect(await withTerminal('n', () => run('reassign cancel --all'))).toMatchObject(declined('moved-0'))

  // The other partitions of a plan are moved although one of its topics is missing.
  const partitions = ['missing', 'moved'].map((topic) => ({ topic, partition: 0, replicas: [1, 3] }))
  expect(await declinePlan(partitions)).toMatchObject(declined('moved-0'))

  expect(await run('reassign cancel --all')).toMatchObject(stopping('moved-0'))
})

test('at a terminal, a setting that stops writes needs a yes', async () => {
  const setTo = (value: number, flags = '') => run(`topics alter own --config min.insync.replicas=${value}${flags}`)
  const isSet = async () => /min.insync.replicas\W+3/.test((await run('topics describe own')).stdout)
  expect(await withTerminal('n', () => setTo(1))).toMatchObject(quiet)
  expect(await withTerminal('n', () => setTo(3))).toMatchObject(declined('own-0'))
  expect(await withTerminal('n', () => run('configs alter topic own --set min.insync.replicas=3'))).toMatchObject(
    declined('own-0'),
  )
  expect(await isSet()).toBe(false)
  await withTerminal('y', () => setTo(3))
  await expect.poll(isSet).toBe(true)
  await setTo(1)
  await expect.poll(isSet).toBe(false)
  expect(await withTerminal('n', () => setTo(3, ' --yes'))).toMatchObject(stopping('own-0'))
  await expect.poll(isSet).toBe(true)
})

test('at a terminal, an unclean election names the partitions that are offline', async () => {
  expect((await run('leaders elect --unclean --dry-run')).stdout).toMatch(/offline-0 .* records on broker \d \(away\)/)
  expect(await withTerminal('n', () => run('leaders elect --unclean'))).toMatchObject(declined('offline-0'))
})

test('a plan that does not fit a broker, or one of its log directories, needs a yes', async () => {
  let path = ''
  await withClient(cluster, async (client) => {
    await client.allTopics() // learns the brokers
    path = (await replicaSizes(client, null)).logDirs.get(2)![0]!.path
  })
  const huge = vi.spyOn(ReplicaSizes.prototype, 'ofNewReplica').mockReturnValue(2 ** 60)
  onTestFinished(() => huge.mockRestore())
  const answer = await declinePlan([{ topic: 'offline', partition: 0, replicas: [2], log_dirs: [path] }])
  expect(answer).toMatchObject(declined('than is free on broker 2, for offline-0'))
  expect(answer.stderr).toContain(`than is free in ${path} of broker 2, for offline-0`)
})
