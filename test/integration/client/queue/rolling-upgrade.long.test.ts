/** Applications and workers of 0.15 run from that release's own `rookery/queue`, and are never restarted. */
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { LeaderChanges } from '../../../../src/client/jobs/leader-changes.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { type AddOptions, type Job, openQueue, type TrackedQueue, work } from '../../../../src/queue.ts'
import { until } from '../../../support/condition.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { releasedCheckout } from '../../../support/processes/released.ts'

const checkout = await releasedCheckout('0.15')
const old: typeof import('../../../../src/queue.ts') = await import(join(checkout, 'src/queue.js'))
const { ask } = LeaderChanges.prototype
const group = 'workers'
const inTime = { timeoutMs: 120_000 }
const unique = { for: '1h' }

/** Each job has its id as its value and its result. The id begins with its kind. */
const kinds = {
  plain: {},
  tracked: { delay: 0 },
  unique: { unique },
  exclusive: { unique: { ...unique, until: 'finished' } },
  delayed: { delay: 700 },
  flaky: { delay: 0, backoff: { initialMs: 100 } },
  broken: { unique },
} satisfies Record<string, AddOptions>

/** What the applications and the handlers have seen. */
class Ledger {
  readonly ids: string[] = []
  readonly runs: { readonly id: string; readonly release: string }[] = []
  /** The job `broken` succeeds from now on. */
  isMended = false
  #round = 0

  handlerOf(release: string) {
    return (job: Job<string>) => {
      const id = job.json()
      this.runs.push({ id, release })
      if (id.startsWith('broken') && !this.isMended) job.reject(`Broken ${id}`)
      if (id.startsWith('flaky') && job.attempt === 1) throw new Error('Not yet')
      return id
    }
  }

  /** Adds a job of each kind, and a duplicate that must be dropped. It resolves when all have ended as they should. */
  async runRound(plain: Pick<TrackedQueue, 'add'>, tracked: TrackedQueue): Promise<void> {
    const round = this.#round++
    const ids = Object.keys(kinds).map((kind) => `${kind}-${round}`)
    for (const [index, options] of Object.values<AddOptions>(kinds).entries())
      await (index === 0 ? plain : tracked).add(ids[index], { id: ids[index]!, ...options })
    this.ids.push(...ids)
    await until(() => this.countOf(ids[0]!) > 0, `${ids[0]} has run`, inTime.timeoutMs)
    for (const id of ids.slice(1)) await this.expectEnd(tracked, id)
    await tracked.add('duplicate', { id: `unique-${round}`, unique })
  }

  async expectEnd(queue: TrackedQueue, id: string): Promise<void> {
    const failure = { code: 'JOB_FAILED', message: expect.stringContaining(`Broken ${id}`) }
    if (id.startsWith('broken') && !this.isMended) await expect(queue.wait(id, inTime)).rejects.toMatchObject(failure)
    else expect(await queue.wait(id, inTime)).toBe(id)
  }

  countOf(id: string): number {
    return this.runs.filter((run) => run.id === id).length
  }
}

test('workers of 0.15 go on through a rolling upgrade and a step back, beside a new one', {
  timeout: 600_000,
}, async () => {
  await using cluster = await ClusterProcesses.start({
    checkout,
    startTimeoutMs: 180_000,
    config: { 'default.replication.factor': 3 },
  })
  const target = { bootstrapServers: cluster.bootstrapServers, topic: 'jobs' }
  const track = { group, for: '1h' }
  const ledger = new Ledger()
  await using oldPlain = await old.openQueue(target)
  await using oldQueue = await old.openQueue({ ...target, track })
  const options = { ...target, group, concurrency: 2, onError: () => undefined }
  await using _first = await old.work(options, ledger.handlerOf('0.15'))
  await using _second = await old.work(options, ledger.handlerOf('0.15'))
  const topics = ['jobs', 'jobs.scheduled', `dlq.${group}`, '__share_group_state', '__consumer_offsets']

  /** Jobs flow during the change, and afterwards until a worker of each release has run one. */
  const keepBusy = async (change: () => Promise<unknown>, releases = ['0.15', 'new']) => {
    let isOver = false
    const changeAndRest = async () => {
      await change()
      await cluster.untilInSync(topics)
      const runCount = ledger.runs.length
      const hasRun = (release: string) => ledger.runs.slice(runCount).some((run) => run.release === release)
      await until(() => releases.every(hasRun), `workers of ${releases} run jobs`, inTime.timeoutMs)
    }
    const addJobs = async () => {
      do await ledger.runRound(oldPlain, oldQueue)
      while (!isOver)
    }
    await Promise.all([changeAndRest().finally(() => (isOver = true)), addJobs()])
  }

  await keepBusy(async () => undefined, ['0.15'])
  const leaderOfSchedules = async () => (await cluster.partitions(1, 'jobs.scheduled'))[0]!.leader
  const preferredId = await leaderOfSchedules()
  // These records of 0.15 must open whole: a pending job, and one that was cancelled before it reached the queue.
  await oldQueue.add('stored', { id: 'stored', delay: '1d', unique, headers: { trace: 'abc' } })
  await oldQueue.add('withdrawn', { id: 'withdrawn', delay: '1d' })
  expect(await oldQueue.cancel('withdrawn')).toBe('cancelled')

  await using _new = await work(options, ledger.handlerOf('new'))
  await keepBusy(async () => undefined)
  for (const id of cluster.ids) {
    await keepBusy(() => cluster.upgrade(id))
    // The first worker of a group needs the groups of all coordinators, whatever their release.
    await expect(work({ ...options, group: 'renamed' }, () => undefined)).rejects.toMatchObject({
      code: 'FROM_REQUIRED',
    })
  }

  await using queue = await openQueue({ ...target, track })
  await ledger.runRound(oldPlain, queue)
  expect((await queue.list('scheduled')).jobs).toMatchObject([{ id: 'stored', headers: { trace: 'abc' } }])
  expect(await queue.get('withdrawn')).toMatchObject({ state: 'cancelled' })
  expect([await queue.runNow('stored'), await oldQueue.wait('stored', inTime)]).toEqual([true, 'stored'])

  // The new calls change the jobs of an application of 0.15, which waits for them meanwhile.
  await queue.pause(group)
  const stopped = ['cancel-waiting', 'cancel-delayed', 'clear-waiting', 'clear-delayed']
  for (const id of stopped) await oldQueue.add(id, { id, unique, delay: id.endsWith('delayed') ? '1d' : 0 })
  const waits = Promise.allSettled(stopped.map((id) => oldQueue.wait(id, inTime)))
  await until(async () => (await queue.find('clear-waiting')).heldUntil !== undefined, 'the jobs are in the queue')
  expect([await queue.cancel('cancel-waiting'), await queue.cancel('cancel-delayed')]).toEqual([
    'cancelled',
    'cancelled',
  ])
  expect([await queue.clear('waiting'), await queue.clear('scheduled')]).toEqual([{ cleared: 1 }, { cleared: 1 }])
  expect(await waits).toMatchObject(stopped.map(() => ({ reason: { code: 'JOB_CANCELLED' } })))
  // This clear is interrupted once it has ended its job. No broker of 0.15 may run that job later.
  await oldQueue.add('interrupted', { id: 'interrupted', unique })
  await until(async () => (await queue.find('interrupted')).heldUntil !== undefined, 'the job is in the queue')
  const interruption = vi.spyOn(LeaderChanges.prototype, 'ask').mockImplementation(function (
    this: LeaderChanges,
    change,
  ) {
    return change.id === 'interrupted' ? Promise.reject(new Error('Interrupted')) : ask.call(this, change)
  })
  await expect(queue.clear('waiting').finally(() => interruption.mockRestore())).rejects.toThrow('Interrupted')
  // Only a worker can pass over this one.
  await oldQueue.add('passed', { id: 'passed', unique })
  await until(async () => (await queue.find('passed')).heldUntil !== undefined, 'the job is in the queue')
  expect(await queue.cancel('passed')).toBe('cancelled')
  await queue.resume(group)
  await queue.forget('unique-0')
  expect(await oldQueue.get('unique-0')).toMatchObject({ state: 'done', result: 'unique-0' })

  // The first leader of the schedule topic goes back, and leads it again. Then the others follow.
  await keepBusy(() => cluster.downgrade(preferredId))
  await keepBusy(async () => {
    const election = { electionType: 0, topicPartitions: null, timeoutMs: 30_000 }
    await cluster.with(preferredId, (client) => client.request(apis.ElectLeaders, 2, election))
    await until(async () => (await leaderOfSchedules()) === preferredId, 'the node of 0.15 leads')
  })
  for (const id of cluster.ids.filter((each) => each !== preferredId)) await keepBusy(() => cluster.downgrade(id))

  for (const id of [...stopped, 'passed', 'withdrawn'])
    expect(await oldQueue.get(id), id).toMatchObject({ state: 'cancelled' })
  for (const id of [...stopped, 'passed', 'unique-0']) {
    await oldQueue.add(`${id} again`, { id, unique })
    await until(() => ledger.countOf(`${id} again`) > 0, `the id ${id} is free`)
    expect(await oldQueue.wait(id, inTime)).toBe(`${id} again`)
  }

  const broken = ledger.ids.filter((id) => id.startsWith('broken'))
  const idle = { waiting: 0, running: 0, scheduled: 0, failed: broken.length }
  for (const each of [oldQueue, queue]) {
    await expect.poll(() => each.counts(), { timeout: 60_000 }).toMatchObject(idle)
    const { jobs } = await each.list('failed', { limit: 1000 })
    expect(jobs.map((job) => job.json()).sort()).toEqual(broken.toSorted())
    for (const id of ledger.ids) if (!/^(plain|unique-0$)/.test(id)) await ledger.expectEnd(each, id)
  }
  ledger.isMended = true
  expect((await oldQueue.retry((await oldQueue.list('failed', { limit: 1000 })).jobs)).failures).toEqual([])
  for (const id of broken) await ledger.expectEnd(queue, id)

  // No worker has died or lost a lock, so no attempt may have run twice.
  const expected = ledger.ids.flatMap((id) => (/^(flaky|broken)/.test(id) ? [id, id] : [id]))
  const others = ['stored', ...[...stopped, 'passed', 'unique-0'].map((id) => `${id} again`)]
  expect(ledger.runs.map(({ id }) => id).sort()).toEqual([...expected, ...others].sort())
})
