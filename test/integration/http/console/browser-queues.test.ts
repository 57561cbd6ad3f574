import { once } from 'node:events'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { callConsole, commit } from '../../../support/http/console.ts'
import {
  button,
  dialog,
  field,
  holdResponse,
  inspect,
  link,
  longWait,
  page,
  shows,
  table,
  useBrowser,
} from '../../../support/http/console-page.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'

let broker: Broker
let url: string

const target = (topic: string) => ({ bootstrapServers: broker.brokers, topic })
const tracked = (topic: string) => openQueue({ ...target(topic), track: { group: topic, for: '1h' } })
const jobs = (count: number, options: object = { unique: { for: '1h' } }) =>
  Array.from({ length: count }, (_, value) => ({ value, id: `job-${value}`, ...options }))

/** Lets a group with the topic's name read it, and leaves it without a worker. */
async function startGroup(topic: string): Promise<void> {
  await using _worker = await work({ ...target(topic), group: topic }, () => undefined)
  await expect
    .poll(() => callConsole(url, 'queue', { group: topic }), longWait)
    .toMatchObject({ topics: [{ waiting: 0, running: 0 }] })
}

async function find(id: string): Promise<void> {
  await field('Job id').fill(id)
  await button('Find').click()
}

describeWithPeer('chromium', "a queue's screens in a browser", () => {
  useBrowser()
  beforeAll(async () => {
    broker = await startBroker({
      topics: ['backlog', 'cleared', 'deleted', 'delayed', 'tracked', 'shared', 'reused', 'renamed', 'unique'],
    })
    url = await broker.console()
  })
  afterAll(() => broker?.stop())

  test('the 250th waiting job is found with its id and cancelled, and Back and "Show all jobs" lead to the tab', async () => {
    await startGroup('backlog')
    await using queue = await tracked('backlog')
    await queue.addMany(jobs(260))
    await queue.pause('backlog')
    await page.goto(`${url}#/queue?group=backlog&tab=failed`)
    await shows(/Waiting 260 .* No job has failed/)
    await find('job-249')
    await shows('Group backlog is paused. Resume ends that')
    await shows(/backlog-0@\d+ job-249 waiting/, table('Jobs with this id'))
    await page.getByRole('button', { name: /^Cancel/ }).click()
    await button('Cancel the job').click()
    await shows('job-249 cancelled', table('Jobs with this id'))
    expect(await queue.get('job-249')).toMatchObject({ state: 'cancelled' })
    await button('Show all jobs').click()
    await shows(/Waiting 259 .* No job has failed/)
    await find('job-1')
    await table('Jobs with this id').waitFor()
    await page.goBack()
    await shows('No job has failed')
  })

  test('Clear ends the waiting jobs as `queue.clear` does, and says first if another group reads the topic', async () => {
    await Promise.all(['cleared', 'shared'].map(startGroup))
    await using queue = await tracked('cleared')
    await queue.addMany(jobs(3))
    await page.goto(`${url}#/queue?group=cleared&tab=waiting`)
    await shows('Waiting 3 ')
    await button('Clear the waiting jobs').click()
    await shows('that are waiting when you confirm (3 now)', dialog())
    await button('Clear the jobs').click()
    await shows(/No job is waiting.*Cleared 3 jobs/)
    expect(await queue.get('job-2')).toMatchObject({ state: 'cancelled' })

    await broker.produce('shared', [{ value: 'a job' }])
    await commit(broker, ['auditors'], 'shared', [0])
    await page.goto(`${url}#/queue?group=shared&tab=waiting`)
    await button('Clear the waiting jobs').click()
    await shows(/other groups would lose its jobs too: auditors\. .* with Reset offsets/, dialog())
    expect(await button('Clear the jobs').isDisabled()).toBe(true)
    await page.goto(`${url}#/group?group=shared`)
    await button('Delete group').click()
    await shows(/all finished jobs run again.* use Clear/, dialog())
  })

  test('Groups gives an upper bound, Clear may be repeated and spares a cron job, and Discard keeps an id', {
    tags: 'long',
  }, async () => {
    // A group has no lag until it has fetched.
    await broker.produce('unique', [{ value: 'first' }])
    await startGroup('unique')
    await using queue = await openQueue(target('unique'))
    for (const id of ['a', 'b', 'c']) await queue.add(id, { id, unique: { for: '1h' } })
    await queue.add('report', { id: 'nightly', repeat: '0 3 * * *' })
    await page.goto(`${url}#/queue?group=unique&tab=scheduled`)
    await shows(/Waiting 3 .*Scheduled 1 .*nightly/)
    expect(await button('Clear the scheduled jobs').count()).toBe(0)
    await page.goto(`${url}#/groups?filter=unique`)
    await shows(/unique Empty unique Up to [3-9]/)

    await page.goto(`${url}#/queue?group=unique&tab=waiting`)
    await button('Clear the waiting jobs').click()
    const response = await holdResponse('clearQueue')
    await button('Clear the jobs').click()
    await response.status
    response.lose()
    await shows('You can safely repeat it', dialog())
    await button('Close').click()

    await queue.add('bad', { id: 'd', unique: { for: '1h' } })
    await using _worker = await work({ ...target('unique'), group: 'unique' }, (job) => job.reject('no'))
    await page.goto(`${url}#/queue?group=unique&tab=failed`)
    await page
      .getByRole('button', { name: /^Discard/ })
      .first()
      .click()
    await shows('the id stays held. To free it, use Clear instead', dialog())
    await inspect('discard')
    await page.goto('about:blank')
  })

  test('failed jobs are listed and found after their topic was deleted', async () => {
    {
      await using queue = await openQueue(target('deleted'))
      await queue.addMany(jobs(2))
      await using _worker = await work({ ...target('deleted'), group: 'deleted' }, (job) => job.reject('no'))
      await expect.poll(() => queue.counts(), longWait).toMatchObject({ failed: 2 })
    }
    await callConsole(url, 'deleteTopic', { topic: 'deleted' })
    await page.goto(`${url}#/queues`)
    await link('2 failed').click()
    await shows(/job-1 no .* job-0 no/, table('Failed jobs'))
    await find('job-0')
    await button('Discard deleted-0@0').waitFor()
  })

  test.each(['delayed', 'tracked'])('the preview of a reset says "up to" for %s jobs', async (topic) => {
    await using queue = await (topic === 'tracked' ? tracked(topic) : openQueue(target(topic)))
    await queue.addMany(jobs(10, topic === 'delayed' ? { delay: 1 } : undefined))
    await expect.poll(async () => (await broker.records(topic)).length, longWait).toBe(10)
    await startGroup(topic)
    await page.goto(`${url}#/group?group=${topic}`)
    await button('Reset offsets').click()
    await button('Preview').click()
    await shows(/Up to \d+ finished jobs run again/, dialog())
  })

  test('Cancel by id spares a later job with that id, and says if its job has begun', async () => {
    await using queue = await tracked('reused')
    const add = async () => {
      await queue.add(1, { id: 'x', delay: 0 })
      const tokenOf = async () => (await callConsole(url, 'findJob', { topic: 'reused', id: 'x' })).jobs.at(-1)?.token
      await expect.poll(tokenOf, longWait).toBeDefined()
      return { topic: 'reused', id: 'x', token: await tokenOf() }
    }
    const first = await add()
    await startGroup('reused')
    const second = await add()
    await expect(callConsole(url, 'cancelJobById', first)).rejects.toThrow('Job x has ended meanwhile')
    await using _worker = await work({ ...target('reused'), group: 'reused' }, ({ signal }) => once(signal, 'abort'))
    await expect.poll(() => queue.get('x'), longWait).toMatchObject({ state: 'running' })
    expect(await callConsole(url, 'cancelJobById', second)).toEqual({ hasBegun: true })
  })

  test('Retry asks for the group if only another one has a worker', async () => {
    await using queue = await openQueue(target('renamed'))
    await queue.add(1)
    {
      await using _old = await work({ ...target('renamed'), group: 'old' }, (job) => job.reject('no'))
      await expect.poll(() => queue.counts('old'), longWait).toMatchObject({ failed: 1 })
    }
    const ran = Promise.withResolvers<void>()
    await using _new = await work({ ...target('renamed'), group: 'new', from: 'latest' }, () => ran.resolve())
    await page.goto(`${url}#/queue?group=old&tab=failed`)
    await button('Retry renamed-0@0').click()
    await button('Retry now').click()
    await shows(/name the group that is to run it above/, dialog())
    await field('Group that is to run it').fill('new')
    await button('Retry now').click()
    await shows('Retried 1 job')
    await ran.promise
  })

  test('a count that is an upper bound says "up to"', async () => {
    const answer = await callConsole(url, 'queue', { topic: 'shared' })
    const topics = answer.topics.map((each) => ({ ...each, waiting: 7, upperBounds: ['waiting'] }))
    await page.route('**/api/queue', (route) => route.fulfill({ json: { ...answer, topics } }))
    onTestFinished(() => page.unrouteAll())
    await page.goto(`${url}#/queue?topic=shared`)
    await shows('Waiting up to 7 Running 0')
  })
})
