import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createTopics } from '../../../../src/client/engine/index.ts'
import { connect } from '../../../../src/client.ts'
import { type BrokerWithClock, startBroker, startCluster } from '../../../../src/index.ts'
import { openQueue, type Queue, type Worker, work } from '../../../../src/queue.ts'
import { until } from '../../../support/condition.ts'
import { callConsole, commit, withClient, write } from '../../../support/http/console.ts'
import {
  brokenWords,
  button,
  desktop,
  dialog,
  field,
  hostile,
  inspect,
  link,
  longWait,
  page,
  phone,
  press,
  shows,
  tab,
  table,
  untilCharted,
  useBrowser,
} from '../../../support/http/console-page.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'

let broker: BrokerWithClock
let url: string
let emails: Queue
const workers: Worker[] = []
const gate = Promise.withResolvers<void>()

const target = (topic: string) => ({ bootstrapServers: broker.brokers, topic })
const mail = (n: number) => ({
  value: { to: `customer${n}@example.com`, template: 'order-confirmation', order: 1000 + n },
})
const mails = (count: number) => Array.from({ length: count }, (_, n) => mail(n))
const expectNoMarkup = async () => expect(await page.getByRole('main').locator('img, script').count()).toBe(0)

describeWithPeer('chromium', 'the first page and the queues in a browser', () => {
  useBrowser()
  beforeAll(async () => {
    broker = await startBroker({
      topics: ['orders:3', 'audit', 'emails', 'thumbnails', 'markup'],
      groups: { mailers: { 'share.record.lock.duration.ms': 60_000 } },
      clock: 'manual',
    })
    url = await broker.console()
    emails = await openQueue(target('emails'))
    // Nine jobs fail, one hangs, and 27 are done.
    await emails.addMany(mails(37))
    const options = { group: 'mailers', from: 'earliest', concurrency: 2, deadLetters: true } as const
    const worker = await work({ ...target('emails'), ...options }, (job) => {
      if (job.offset < 9) return job.reject(new Error('The mailbox of the recipient is unavailable'))
      return job.offset === 9 ? gate.promise : undefined
    })
    workers.push(worker)
    const hasSettled = async () => {
      const { waiting, running, failed } = await emails.counts()
      return waiting === 0 && running === 1 && failed === 9
    }
    await until(hasSettled, 'only the job that hangs is left', longWait.timeout, 100)
    await broker.clock.advance(40_000, { waitForJobs: false })
    await using thumbnails = await openQueue(target('thumbnails'))
    await thumbnails.addMany([{ value: 1 }, { value: 2 }])
    await write(broker, 'orders', Array(30).fill({ partition: 0, value: 'order' }))
    await commit(broker, ['billing'], 'orders', [2, 0, 0])
    await commit(broker, ['archive'], 'orders', [20, 0, 0])
    await commit(broker, ['idle'], 'audit', [0])
  })
  afterAll(async () => {
    gate.resolve()
    await Promise.all([emails?.close(), ...workers.map((worker) => worker.stop())])
    await broker?.stop()
  })

  test('the console opens on the health, the traffic, the lag and the queues that need attention', async () => {
    await page.goto(url)
    await shows(
      /^Home The cluster is healthy .* Brokers up 1 of 1 Topics 6 and \d internal Partitions 8 and \d+ internal On disk \d.* Memory of node 1 \d/,
    )
    await shows(/^Group Lag billing 28 archive 10 mailers Up to 1 ?$/, table('Groups with the most lag'))
    await shows(
      'mailers emails 9 failed Stuck for 40 s? 0 thumbnails No worker yet 2',
      table('Queues that need attention'),
    )
    await shows(/Node 1 .*Up/, table('Nodes'))
    const load = () => write(broker, 'orders', Array(40 + (Date.now() % 50)).fill({ value: 'x'.repeat(200) }))
    await untilCharted('Messages written', load)
    await shows(/^Topic Per second Size orders [1-9]/, table('Busiest topics'))
    // The traffic goes on for the manual's picture.
    let isInspected = false
    const inspecting = inspect('home').finally(() => {
      isInspected = true
    })
    await Promise.all([inspecting, until(() => load().then(() => isInspected), 'the page is inspected', 180_000, 500)])
  })

  test('the list of topics shows retention and compaction, and a cause counts internal partitions apart', async () => {
    await using own = await startBroker({
      config: { 'log.retention.hours': 36 },
      topics: [
        'orders',
        { name: 'ledger', configs: { 'retention.ms': -1 } },
        { name: 'users', configs: { 'cleanup.policy': 'compact' } },
        { name: 'visits', configs: { 'cleanup.policy': 'compact,delete', 'retention.bytes': 2 ** 30 } },
      ],
    })
    const ownUrl = await own.console()
    await page.goto(`${ownUrl}#/topics`)
    await shows(
      /ledger In sync Unlimited .*orders In sync 1.5 d .*users In sync Compacted 1 .*Compacted, 1.5 d, 1 GiB per partition/,
    )
    const topics = ['orders', '__consumer_offsets'].map((name, index) => ({
      name,
      partitions: [0, 1, 2].slice(index),
      offline: 0,
    }))
    const json = [{ summary: 'Node 2 is down', advice: [], isCritical: false, topics }]
    await page.route('**/api/trouble', (route) => route.fulfill({ json }))
    onTestFinished(() => page.unrouteAll())
    await page.goto(ownUrl)
    await shows('Affected partitions: 3 in your topics, and 2 in internal ones')
    await page.goto(url)
  })

  test('a check that fails is not shown as health', async () => {
    await page.route('**/api/disks', (route) =>
      route.fulfill({ status: 503, contentType: 'text/plain', body: hostile }),
    )
    onTestFinished(() => page.unrouteAll())
    await page.reload()
    await shows(`The cluster's health is not known ${hostile}`)
    await shows('billing', table('Groups with the most lag'))
    await expectNoMarkup()
  })

  test.each(['home', 'cluster'])('no node is shown as up by an old answer when the call %s fails', async (name) => {
    await page.goto(url)
    await shows(/is healthy .* Brokers up 1 of 1 .* Node 1 \S+ Up/)
    await page.route(`**/api/${name}`, (route) => route.abort())
    onTestFinished(() => page.unrouteAll())
    await shows(/health is not known .* Brokers up – of 1 .* Node 1 \S+ Unknown/)
  })

  test.each(['queues', 'groups', 'transactions'] as const)(
    'the list of %s does not say that there are none while a broker is missing',
    async (name) => {
      const json = { ...(await callConsole(url, name)), rows: [], total: 0, problems: ['Broker 2 is missing'] }
      await page.route(`**/api/${name}`, (route) => route.fulfill({ json }))
      onTestFinished(() => page.unrouteAll())
      await page.goto(`${url}#/${name}`)
      await shows(/Broker 2 is missing None was found so far\./)
    },
  )

  test('no node is shown as up by the metadata of a controller that has lost its quorum', async () => {
    const answer = await callConsole(url, 'home')
    await page.route('**/api/home', (route) => route.fulfill({ json: { ...answer, isBroker: false, isReady: false } }))
    onTestFinished(() => page.unrouteAll())
    await page.goto(url)
    await shows(/Node 1 is not ready .*Brokers up – of 1 .* Node 1 \S+ Unknown/)
  })

  test('markup in a cause, a warning and a problem stays text, and a problem shows beside the queues', async () => {
    onTestFinished(() => page.unrouteAll({ behavior: 'wait' }))
    const alter = (name: string, change: (answer: object) => object) =>
      page.route(`**/api/${name}`, async (route) => route.fulfill({ json: change(await (await route.fetch()).json()) }))
    await alter('home', (answer) => ({ ...answer, warnings: [hostile] }))
    for (const name of ['groups', 'queues']) await alter(name, (answer) => ({ ...answer, problems: [hostile] }))
    await page.reload()
    await shows(`Node 1 needs attention ${hostile}`)
    await shows(`All groups ${hostile}`)
    await shows(`All queues ${hostile} Queue Jobs Waiting mailers`)
    await alter('trouble', () => [
      { summary: hostile, advice: [`${hostile} \`${hostile}\``], isCritical: true, topics: [] },
    ])
    await shows(`Home ${hostile} ${hostile} ${hostile}`)
    await expectNoMarkup()
  })

  test('failed jobs stand out, and their values keep their words whole', async () => {
    await link('Queues').click()
    await shows(/mailers emails 9 failed Stuck for 40 s\? 1 0 1 0 9 27 \S+ thumbnails No worker yet 0 2 0 0 0 – –/)
    await press(link('mailers'))
    await shows('Longest running job 40 s Job id Find Waiting 0 Running 1 Scheduled 0 Failed 9 Done 27')
    await shows('"to":"customer8@example.com"', table('Failed jobs'))
    expect(await brokenWords(/[^\s,:]+/g)).toEqual([])
    const ids = new Set(await table('Failed jobs').locator('.job-id').allInnerTexts())
    expect(ids.size).toBe(9)
    await inspect('queue')
    await button('Retry 9 failed jobs').click()
    await shows(/emails-0@\d · .*"template":"order-confirmation".* And 6 more/, dialog())
    await page.setViewportSize(phone)
    // An id is wrapped rather than cut.
    expect((await brokenWords(/[^\s,:]+/g)).filter((word) => !ids.has(word))).toEqual([])
    await page.setViewportSize(desktop)
    await page.keyboard.press('Escape')
  })

  test('a tab is part of the address, a job that hangs is marked, and done jobs have a rate', async () => {
    await page.goto(`${url}#/queue?group=mailers`)
    await tab('Running 1').click()
    await page.reload()
    await shows(/emails-0@9 .*customer9.* Stuck\? 40 s/, table('Running jobs'))
    expect(await table('Failed jobs').count()).toBe(0)
    await tab('Done 27').click()
    await untilCharted('Jobs per second', () => emails.addMany(mails(5)))
    await shows(/Done per second (?!0 )\d/)
    await inspect('done-jobs')
  })

  test('dead letters that cannot be read do not pass for none', async () => {
    const answer = await callConsole(url, 'queue', { group: 'mailers' })
    // A leader that has just started has counted no failure.
    const topics = answer.topics.map((each) => ({ ...each, failed: null, progress: { ...each.progress, failed: 0 } }))
    await page.route('**/api/queue', (route) => route.fulfill({ json: { ...answer, topics, failedJobs: [] } }))
    onTestFinished(() => page.unrouteAll())
    await page.goto(`${url}#/queue?group=mailers&tab=failed`)
    await page.reload()
    await shows('The failed jobs cannot all be listed here')
  })

  test('a page that does not find its files says so', async () => {
    await page.route('**/assets/*', (route) => route.fulfill({ status: 404 }))
    onTestFinished(() => page.unrouteAll())
    await page.goto(url)
    await shows('must end in a slash', page.locator('body'))
    await page.unrouteAll()
    await page.reload()
    await shows('Home')
    expect(await page.getByText('must end in a slash').isVisible()).toBe(false)
  })

  test('markup in a group, an id and a value stays text', async () => {
    await using queue = await openQueue(target('markup'))
    await queue.add(Buffer.from(hostile), { id: hostile })
    const worker = await work({ ...target('markup'), group: hostile, deadLetters: false }, (job) => job.reject(hostile))
    await expect.poll(() => queue.counts(), longWait).toMatchObject({ waiting: 0, running: 0 })
    await worker.stop()
    await queue.add(Buffer.from(hostile), { id: hostile })
    await link('Home').click()
    await shows(`${hostile} Up to 1`, table('Groups with the most lag'))
    // Without dead letters, the leader's count tells of the failure.
    await shows(`${hostile} markup 1 failed No worker 1`, table('Queues that need attention'))
    await expectNoMarkup()
    await link('1 failed').click()
    await shows('Failed jobs are not kept')
    await tab('Waiting 1').click()
    await shows(`markup-0@1 ${hostile} ${hostile}`, table('Waiting jobs'))
    await button('Cancel markup-0@1').click()
    await shows(`markup-0@1 · ${hostile} ${hostile} This job will not run`, dialog())
    await expectNoMarkup()
  })

  test('a queue is paused and resumed, and a job is found by its id', async () => {
    const reports = target('reports')
    await using queue = await openQueue({ ...reports, track: { group: 'reporters', for: '24h' } })
    await using _worker = await work({ ...reports, group: 'reporters' }, () => ({ url: '/reports/5.pdf' }))
    const add = (id: string) => queue.add({ month: 5 }, { id, unique: { for: '24h' } })
    await queue.wait((await add('may')).id)
    await queue.setLimits('reporters', { running: 5 })
    await page.goto(`${url}#/queue?group=reporters`)
    await button('Pause').click()
    await button('Pause the queue').click()
    await shows(/Paused Resume .* Limit of running jobs 5/)
    await Promise.all([add('may'), add('june')])
    await field('Job id').fill('june')
    await button('Find').click()
    await shows(/reports-0@\d+ june waiting 0/, table('Jobs with this id'))
    await button('Resume').click()
    await button('Resume the queue').click()
    await shows('done 1 {"url":"/reports/5.pdf"}', table('Jobs with this id'))
    await shows(/Dropped duplicates 1 .* The id is held in reports until/)
    await inspect('found-job')
    await page.goto(`${url}#/queue?group=mailers&id=${encodeURIComponent(hostile)}`)
    await shows('No job with this id')
    await expectNoMarkup()
  })

  test('a group that is stuck on a record is marked, and a chart has a gap where nobody looked', {
    tags: 'long',
  }, async () => {
    await using kafka = await connect({ bootstrapServers: broker.brokers })
    const release = Promise.withResolvers<void>()
    await commit(broker, ['shipping'], 'orders', [7, 0, 0])
    const consumer = await kafka.consume({ group: 'shipping', topics: 'orders' }, () => release.promise)
    try {
      await broker.waitForConsumers('shipping')
      await page.goto(`${url}#/group?group=shipping`)
      const stretches = page.getByRole('img', { name: /^Messages went/ }).locator('polyline')
      await expect.poll(() => stretches.count(), longWait).toBe(1)
      await link('Groups').click()
      await shows(/shipping Stable Stuck for 3\d s\?/)
      await inspect('stuck-groups')
      await link('shipping').click()
      await shows(/has not moved in orders-0 for at least \d+ s, .* stuck on offset 7/)
      await expect.poll(() => stretches.count(), longWait).toBe(2)
      await shows('Grey: not recorded, because this page was not open')
      await inspect('stuck-group')
    } finally {
      release.resolve()
      await consumer.stop()
    }
  })

  test('without a majority, the figures and the causes agree with the table of nodes', { tags: 'long' }, async () => {
    await using cluster = await startCluster({ nodes: 3 })
    await page.goto(await cluster.console())
    await cluster.node(3).kill()
    await shows(/Node 3 is down .*Brokers up 2 of 3/)
    // No controller is left to fence this node, so the metadata goes on calling it up.
    await cluster.node(2).kill()
    await shows(/Node 1 \S+ Up .* Node 2 \S+ Down .* Node 3 \S+ Down/, table('Nodes'))
    await shows(/majority .* Node 2 cannot be reached .* Node 3 is down .* Brokers up 1 of 3/)
    await inspect('home-no-majority')
  })

  test('a value of min.insync.replicas that stops writes needs a second click', { tags: 'long' }, async () => {
    await using cluster = await startCluster({ brokers: 2, controllers: 1 })
    const orders = { name: 'orders', partitions: 1, replicationFactor: 2, configs: { 'min.insync.replicas': '1' } }
    await withClient(cluster, async (client) => void (await createTopics(client, [orders])))
    const own = await cluster.console()
    await cluster.node(2).stop()
    await page.goto(own)
    await shows(/^Home Node 2 is down/)
    await inspect('home-node-down')
    const value = async () =>
      (await callConsole(own, 'settings', { topic: 'orders' })).find(({ key }) => key === 'min.insync.replicas')?.value

    await page.goto(`${own}#/settings?topic=orders`)
    await button('Edit min.insync.replicas').click()
    await field('min.insync.replicas').fill('2')
    await button('Change the setting').click()
    await shows(/Writes with acks=all would stop, .*: orders-0 Change it anyway/, dialog())
    await inspect('stopped-writes')
    expect(await value()).toBe('1')
    await button('Change it anyway').click()
    await expect.poll(value, longWait).toBe('2')
  })
})
