import { expect, test } from 'vitest'
import { GroupTable } from '../../../../src/broker/coordinators/group/group-table.ts'
import { BrokerConnection } from '../../../../src/client/engine/connection.ts'
import {
  commitOffsets,
  createTopics,
  deleteGroup,
  groupsOfTopic,
  listGroups,
} from '../../../../src/client/engine/index.ts'
import { requireRenamable } from '../../../../src/client/jobs/index.ts'
import { openQueueOn } from '../../../../src/client/queue/queue.ts'
import { replacing } from '../../simulator/cluster/replacing.ts'
import { reject, setUpTracked } from './tracked-stage.ts'

const succeed = () => undefined
const unnamed = { group: undefined, from: undefined }
const otherTopic = [{ name: 'other', partitions: 1, replicationFactor: -1, configs: {} }]
const commitIn = (topic: string, offset = 0) => [{ topic, partition: 0, offset, metadata: '' }]
const invalid = (text: string) => ({ code: 'CONFIG_INVALID', message: expect.stringContaining(text) })

test("without a name, the workers, the states, the pause and the limits use the group with the topic's name", async () => {
  const { run, simulation, platform, target, cluster, start, workOff, errors } = await setUpTracked()
  const queue = await run(openQueueOn(platform, { ...target, track: { for: '1h' } }))
  await run(queue.setLimits({ running: 1 })).then(() => run(queue.pause()))
  await start(() => 'result', unnamed)
  await workOff(succeed, 'audit').then(() => errors.splice(0))
  const { id } = await run(queue.add(1))
  await simulation.runFor(2000)
  expect(await run(queue.get(id))).toMatchObject({ state: 'waiting' })
  await run(queue.resume())
  expect(await run(queue.wait(id))).toBe('result')
  await simulation.runFor(1000)
  const untracked = await run(openQueueOn(platform, target))
  expect([await run(untracked.counts()), await run(untracked.counts('audit'))]).toMatchObject([
    { waiting: 0 },
    { waiting: 1 },
  ])
  expect((await run(listGroups(cluster))).map(({ groupId }) => groupId)).toEqual(['audit', 'jobs'])
  expect(errors).toEqual([])
})

test("a worker needs a name if it has several topics, or if the topic's name is that of another group", async () => {
  const { run, simulation, cluster, queue, start } = await setUpTracked()
  await run(createTopics(cluster, otherTopic))
  await expect(start(succeed, { ...unnamed, topic: ['jobs', 'other'] })).rejects.toMatchObject(invalid('needs a group'))
  await run(commitOffsets(cluster, 'jobs', commitIn('other')))
  await expect(start(succeed, unnamed)).rejects.toMatchObject(invalid('jobs is a consumer group'))
  await run(deleteGroup(cluster, 'jobs'))
  await start(succeed, { topic: 'other', group: 'jobs' }).then(() => simulation.runFor(1000))
  await expect(start(succeed, unnamed)).rejects.toMatchObject(invalid('reads only other'))
  await expect(run(queue.pause())).rejects.toMatchObject(invalid('reads only other'))
})

test('a name that does not read the topic is refused while another group does', async () => {
  const { run, queue, workOff } = await setUpTracked()
  await run(queue.pause('early'))
  await workOff(succeed)
  const refusal = invalid('does not read jobs, whose jobs go to workers')
  for (const group of ['typo', undefined]) {
    await expect(run(queue.pause(group))).rejects.toMatchObject(refusal)
    await expect(run(queue.resume(group))).rejects.toMatchObject(refusal)
  }
  await expect(run(queue.setLimits({ running: 1 }))).rejects.toMatchObject(refusal)
  await expect(run(queue.setLimits('typo', { running: 1 }))).rejects.toMatchObject(refusal)
  await run(queue.setLimits('second', { running: 1, newGroup: true }))
  await run(queue.resume('early'))
})

test("cancel says 'unknown' once the workers turn out to have another group than track.group", async () => {
  const { run, simulation, platform, target, workOff } = await setUpTracked()
  const mistyped = await run(openQueueOn(platform, { ...target, track: { group: 'typo', for: '1h' } }))
  const addAndCancel = async () => {
    const { id } = await run(mistyped.add(1))
    await simulation.runFor(3000)
    return await run(mistyped.cancel(id))
  }
  expect(await addAndCancel()).toBe('cancelled')
  await workOff(succeed)
  expect(await addAndCancel()).toBe('unknown')
})

test('a worker without limits is told of a group that has limits and no worker', async () => {
  const { run, queue, start, workOff, errors } = await setUpTracked()
  await run(queue.setLimits('limited', { running: 1 }))
  await workOff(succeed)
  expect(errors.splice(0)).toMatchObject([{ code: 'LIMITS_UNUSED', message: expect.stringContaining('limited has') }])
  // The report's advice must work, although that group does not read the topic.
  await run(queue.setLimits('limited', { running: null }))
  await expect(run(queue.setLimits('limited', { running: null }))).rejects.toMatchObject(invalid('does not read'))
  await run(queue.setLimits('limited', { running: 1, newGroup: true }))
  await start(succeed, { group: 'limited' })
  await workOff(succeed)
  expect(errors).toEqual([])
})

test('a renamed worker is refused before and after the old group is deleted', async () => {
  const { run, cluster, queue, start, workOff } = await setUpTracked({ nodes: 3 })
  await run(queue.add('fails')).then(() => workOff(reject))
  await expect(start(succeed, unnamed)).rejects.toThrow(
    "pass group: 'workers', or stop its workers and run `rookery groups copy-offsets workers jobs --topic jobs --execute`",
  )
  await run(deleteGroup(cluster, 'workers'))
  await expect(start(succeed, unnamed)).rejects.toThrow('Group workers was deleted')
  expect(await run(queue.counts('workers'))).toMatchObject({ failed: 1 })
})

test("the failed jobs of a deleted group with the topic's name are counted and listed without a name", async () => {
  const { run, cluster, queue, workOff } = await setUpTracked()
  await run(queue.add('fails')).then(() => workOff(reject, 'jobs'))
  await run(deleteGroup(cluster, 'jobs'))
  expect([(await run(queue.counts())).failed, (await run(queue.list('failed'))).jobs.length]).toEqual([1, 1])
})

test('a group cannot be renamed while its start offsets do not tell all about its jobs', async () => {
  const { run, simulation, cluster, queue, tracked, start, workOff, retryAll } = await setUpTracked()
  const check = () => simulation.runFor(500).then(() => run(requireRenamable(cluster, 'workers', ['jobs'])))
  const worker = await start(succeed)
  await expect(check()).rejects.toThrow('it has workers')
  await run(worker.stop())
  await run(queue.addMany([{ value: 'slow', id: 'slow' }, { value: 'quick' }]))
  await workOff((job) => job.json() === 'slow' && job.retryAfter(3_600_000))
  await expect(check()).rejects.toThrow('finished jobs after its start offset')
  await run(queue.runNow('slow')).then(() => workOff(reject))
  await check()
  for (const add of [retryAll, () => run(tracked.add(1)), () => run(tracked.add(1, { delay: '2s' }))]) {
    await add()
    await expect(check()).rejects.toThrow('their headers name it')
    await workOff(succeed)
  }
  await run(queue.add('waits')).then(check)
})

test("a queue's calls walk no unrelated groups, and find the same ones if a broker ignores the filter", async () => {
  const { run, cluster, queue, start } = await setUpTracked()
  await run(createTopics(cluster, otherTopic))
  for (const [group, topic] of Object.entries({ unrelated: 'other', billing: 'jobs', gone: 'jobs' }))
    await run(commitOffsets(cluster, group, commitIn(topic)))
  await run(deleteGroup(cluster, 'gone'))
  await start(succeed, { topic: 'other', group: 'others' })
  await run(queue.add(1))
  const readers = async () => (await run(groupsOfTopic(cluster, 'jobs'))).map(({ groupId }) => groupId)
  {
    let walks = 0
    using _ = replacing(GroupTable, 'values', (values) => {
      walks++
      return values()
    })
    await run((await start(succeed, { from: undefined })).stop())
    await run(queue.counts())
    await expect(run(queue.clear('waiting'))).rejects.toThrow('would lose its jobs too: billing')
    expect([await readers(), walks]).toEqual([['billing', 'workers'], 0])
  }
  using _ = replacing(BrokerConnection, 'call', (call, [api, body, options]) =>
    call(api, api.name === 'ListGroups' ? { ...body, topicFilter: null } : body, options),
  )
  expect(await readers()).toEqual(['billing', 'workers'])
})
