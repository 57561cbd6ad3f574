import { describe, expect, test } from 'vitest'
import { ChangeRequests } from '../../../../src/broker/schedule/change-requests.ts'
import { alterConfigs, Transactor } from '../../../../src/client/engine/index.ts'
import { askLeaders, changeJob, StateRecords, stateRecord } from '../../../../src/client/jobs/index.ts'
import { type JobChange, LeaderChanges } from '../../../../src/client/jobs/leader-changes.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { stateKey } from '../../../../src/foundation/jobs/index.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { sleep } from '../../simulator/node/world.ts'
import { hang, reject, setUpTracked, untilFinished } from './tracked-stage.ts'

// The changes that the leader of a schedule topic decides, in virtual time.

const forAnHour = { id: 'sync', unique: { for: '1h' } } as const

/** The leader carries out the next request, and its answer is lost. */
function losingAnswer(meanwhile: () => Promise<unknown> = async () => undefined) {
  let isFirst = true
  return replacing(ChangeRequests, 'ask', async (ask, input) => {
    const answer = await ask(...input)
    if (!isFirst) return answer
    isFirst = false
    await meanwhile()
    return { ...answer, refusal: { reason: 'not-leader-or-follower' as const } }
  })
}

describe('a cancellation by position', () => {
  test("rejects the wait for a delayed job, which does not get the earlier job's result", async () => {
    const { run, simulation, cluster, tracked, workOff } = await setUpTracked()
    await run(tracked.add(1, forAnHour))
    await workOff(() => 'first')
    await run(tracked.add(2, { ...forAnHour, delay: '2h' }))
    const waiting = tracked.wait('sync').catch(({ code }) => code)
    await simulation.runFor(1000)
    const [job] = (await run(tracked.list('scheduled'))).jobs
    await run(changeJob(cluster, 'workers', job!.name, 'cancel'))
    expect(await run(waiting)).toBe('JOB_CANCELLED')
    await expect(run(changeJob(cluster, 'workers', job!.name, 'cancel'))).rejects.toThrow('meanwhile')
  })

  test('of a job that has ended leaves its hold and its result', async () => {
    const { run, cluster, tracked, workOff } = await setUpTracked()
    await run(tracked.add(1, forAnHour))
    await workOff(() => 'first')
    await expect(run(changeJob(cluster, 'workers', 'jobs-0@0', 'cancel'))).rejects.toThrow('meanwhile')
    expect(await run(tracked.find('sync'))).toMatchObject({ jobs: [{ state: 'done' }], heldUntil: expect.any(Date) })
  })
})

describe('a request that arrives again', () => {
  test.each(['cancel', 'forget', 'runNow'] as const)('from %s leaves a later job with the id alone', async (call) => {
    const { run, simulation, cluster, tracked } = await setUpTracked()
    await run(tracked.add(1, { ...forAnHour, delay: call === 'runNow' ? '1d' : 0 }))
    await simulation.runFor(500)
    const sent: JobChange[] = []
    const restore = replacing(LeaderChanges, 'ask', (ask, [change]) => {
      sent.push(change)
      return ask(change)
    })
    await run<unknown>(tracked[call]('sync')).finally(restore)
    await run(tracked.forget('sync'))
    await run(tracked.add(2, forAnHour))
    await simulation.runFor(500)
    await run(tracked.add(3, { ...forAnHour, delay: '1d' }))
    const before = await run(tracked.find('sync'))
    expect([sent.length, before.heldUntil]).toEqual([1, expect.any(Date)])
    await run(new StateRecords(cluster, 'jobs', { creates: false }).changes.ask(sent[0]!))
    await simulation.runFor(500)
    expect(await run(tracked.find('sync'))).toEqual(before)
  })

  test('tells that a tracked job is cancelled', async () => {
    const { run, tracked } = await setUpTracked()
    await run(tracked.add(1, { id: 'later', delay: '1d' }))
    using _ = losingAnswer()
    expect(await run(tracked.cancel('later'))).toBe('cancelled')
  })

  test.each(['cancel', 'runNow'] as const)('says that the outcome of %s is unknown', async (call) => {
    const { run, platform, target, queue } = await setUpTracked()
    const other = await run(openQueueOn(platform, target))
    await run(queue.add(1, { id: 'later', delay: '1d' }))
    using _ = losingAnswer(() => other.add(2, { id: 'later', delay: '1d' }))
    await expect(run<unknown>(queue[call]('later'))).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' })
    expect((await run(queue.list('scheduled'))).jobs.map((job) => job.json())).toEqual([2])
  })
})

test('a change waits for a transaction on its id, while the changes of other ids go on', async () => {
  const { run, simulation, platform, cluster, tracked } = await setUpTracked()
  await run(tracked.addMany(['a', 'b'].map((id) => ({ id, value: id, delay: '1d' }))))
  const [a, b] = (await run(tracked.list('scheduled'))).jobs
  const transaction = new Transactor(cluster, {}).run(10_000, async (open) => {
    await open.send('jobs.scheduled', { key: stateKey('hold:a'), value: null })
    await sleep(platform.timers, 3000)
  })
  await simulation.runFor(1000)
  const startMs = simulation.nowMs
  const timed = (name: string) => changeJob(cluster, null, name, 'cancel').then(() => simulation.nowMs - startMs)
  const [ofA, ofB] = await run(Promise.all([timed(a!.name), timed(b!.name), transaction]))
  expect([ofA > 1500, ofB < 1000]).toEqual([true, true])
})

test('a change is not answered before it is replicated', async () => {
  const { run, simulation, site, cluster, tracked } = await setUpTracked({ nodes: 3 })
  await run(tracked.add(1, { id: 'later', delay: '1d' }))
  const leaderId = await run(cluster.leaderIdOf('jobs.scheduled', 0))
  const follower = site.servers[leaderId % 3]!.host
  follower.pause()
  let isAnswered = false
  const change = { kind: 'cancel', jobs: [{ offset: 0 }] } as const
  const asking = new StateRecords(cluster, 'jobs', { creates: false }).changes.ask(change).finally(() => {
    isAnswered = true
  })
  await simulation.runFor(200)
  expect(isAnswered).toBe(false)
  follower.resume()
  expect((await run(asking)).outcomes).toEqual(['cancelled'])
})

test('a change is refused as its records would be at produce, but a full topic can be cancelled in', async () => {
  const { run, cluster, tracked, workOff } = await setUpTracked()
  await run(tracked.add(1)).then(() => workOff(() => undefined))
  await run(tracked.add(2, { id: 'later', delay: '1d' }))
  const change = { operation: 'set', key: 'schedule.max.kept', value: '1' } as const
  await run(alterConfigs(cluster, { kind: 'topic', name: 'jobs.scheduled' }, [change], false))
  await expect(run(tracked.runNow('later'))).rejects.toMatchObject({ code: 'POLICY_VIOLATION' })
  expect(await run(tracked.cancel('later'))).toBe('cancelled')
})

test('the record that 0.14 has stored for a cancelled delayed job is still read', async () => {
  const { run, cluster, tracked } = await setUpTracked()
  const records = new StateRecords(cluster, 'jobs', { creates: false })
  await run(records.write([stateRecord('withdrawn:a', { after: null }, { forMs: 60_000 })]))
  expect([await run(tracked.get('a')), await run(tracked.cancel('a'))]).toEqual([
    { state: 'cancelled', attempt: 0 },
    'cancelled',
  ])
})

test('the records of a job that was cancelled while it was delayed expire with its state', async () => {
  const { run, simulation, platform, target, cluster, queue } = await setUpTracked()
  const brief = await run(openQueueOn(platform, { ...target, track: { group: 'workers', for: '5s' } }))
  await run(queue.add('older than the cancellation'))
  await run(brief.add(1, { id: 'later', delay: '1d' }).then(() => brief.cancel('later')))
  await simulation.runFor(10_000)
  const [answer] = await run(askLeaders(cluster, 'workers', [{ topic: 'jobs.scheduled', partition: 0 }], 0))
  expect(answer!.jobs).toMatchObject({ stateRecordCount: 0, lastCancelMs: -1 })
})

test('a worker that passes over a cancelled job shortens its cancellation, and uses none of the rate', async () => {
  const { run, simulation, cluster, tracked, start, values } = await setUpTracked()
  await run(tracked.setLimits('workers', { rate: 0.01 }))
  const jobs = await run(tracked.addMany([1, 2, 3].map((value) => ({ value }))))
  await simulation.runFor(500)
  await run(Promise.all(jobs.slice(0, 2).map(({ id }) => tracked.cancel(id))))
  await start(() => undefined)
  await simulation.runFor(3000)
  expect(values()).toEqual([3])
  const records = new StateRecords(cluster, 'jobs', { creates: false })
  const state = (await run(records.lookUp(null, [`job:${jobs[0]!.id}`]))).stateRecords.values().next().value!
  const { stateRecords: kept } = await run(records.lookUp(null, [`cancel:${JSON.parse(state.text).token}`]))
  expect([...kept.values()]).toMatchObject([{ untilMs: state.untilMs }])
})

describe('after a retry that has taken the id, and died', () => {
  async function interruptRetry(options: typeof untilFinished | typeof forAnHour) {
    const stage = await setUpTracked()
    const { run, simulation, target, tracked, workOff } = stage
    await run(tracked.add(1, options)).then(() => workOff(reject))
    const host = simulation.host('admin')
    const admin = await run(openQueueOn(host.platform, target))
    using _ = replacing(LeaderChanges, 'ask', async (ask, [change]) => {
      const changed = await ask(change)
      return changed.outcomes[0] === 'changed' ? (hang(undefined as never) as never) : changed
    })
    void admin.retry((await run(admin.list('failed'))).jobs)
    await simulation.runFor(1000)
    host.kill()
    await simulation.runFor(130_000)
    return { ...stage, failed: (await run(tracked.list('failed'))).jobs }
  }

  test('a second retry runs the job', async () => {
    const { run, tracked, failed, workOff } = await interruptRetry(untilFinished)
    expect((await run(tracked.retry(failed))).retried).toHaveLength(1)
    await workOff(() => 'exported')
    expect(await run(tracked.wait('sync'))).toBe('exported')
  })

  test.each([untilFinished, forAnHour])('a discard frees the id, with $unique', async (options) => {
    const { run, tracked, failed, workOff, values } = await interruptRetry(options)
    expect((await run(tracked.discard(failed))).discarded).toHaveLength(1)
    expect(await run(tracked.get('sync'))).toMatchObject({ state: 'cancelled' })
    await run(tracked.add(2, options)).then(() => workOff(() => undefined))
    expect(values()).toEqual([1, 2])
  })
})

test('a discard leaves the state of a failed job, and the hold that it has without until', async () => {
  const { run, tracked, workOff } = await setUpTracked()
  await run(tracked.add(1, forAnHour)).then(() => workOff(reject))
  await run(tracked.discard((await run(tracked.list('failed'))).jobs))
  expect(await run(tracked.find('sync'))).toMatchObject({ jobs: [{ state: 'failed' }], heldUntil: expect.any(Date) })
})
