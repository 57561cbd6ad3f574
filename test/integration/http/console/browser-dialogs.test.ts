import { afterAll, beforeAll, expect, test } from 'vitest'
import { changes } from '../../../../src/http/console/api/calls.ts'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { openQueue, type Worker, work } from '../../../../src/queue.ts'
import { callConsole, commit, write } from '../../../support/http/console.ts'
import {
  button,
  choice,
  dialog,
  field,
  holdResponse,
  link,
  longWait,
  page,
  shows,
  table,
  useBrowser,
} from '../../../support/http/console-page.ts'
import { serveProxy } from '../../../support/http/proxy.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { avroRecord } from '../../../support/schemas/registry.ts'

let broker: Broker
let url: string
const workers: Worker[] = []

const target = (topic: string) => ({ bootstrapServers: broker.brokers, topic })
const queueOf = (group: string) => callConsole(url, 'queue', { group })
const failedCountOf = async (group: string) => (await queueOf(group)).topics[0]?.failed
const focused = () => page.evaluate<string>('document.activeElement.tagName')

/** Starts a worker that rejects every job. Its group has the name of the topic. Returns the function that adds jobs. */
async function failingQueue(topic: string): Promise<(count: number) => Promise<void>> {
  await callConsole(url, 'createTopic', { topic })
  workers.push(await work({ ...target(topic), group: topic, concurrency: 50 }, (job) => job.reject('no')))
  return async (count) => {
    const before = (await failedCountOf(topic)) ?? 0
    await using queue = await openQueue(target(topic))
    await queue.addMany(Array.from({ length: count }, (_, value) => ({ value })))
    await expect.poll(() => failedCountOf(topic), longWait).toBe(before + count)
  }
}

/** The job `last` waits beyond the lists. */
async function addBacklog(): Promise<void> {
  await write(broker, 'backlog', Array(1000).fill({ value: 1 }))
  await using queue = await openQueue({ ...target('backlog'), track: { group: 'clerks', for: '1h' } })
  await queue.add(1, { id: 'last', delay: 0 })
  await expect.poll(async () => (await broker.records('backlog')).length, longWait).toBe(1001)
}

const typeName = (name: string) => () => field('Type the name to confirm').fill(name)
const preview = async () => {
  await button('Preview').click()
  await dialog()
    .getByRole('button', { name: /^(Register|Reset \d)/ })
    .waitFor()
}
const schemaOf = (fields: string) => async () => {
  await field('Schema').fill(avroRecord(fields).schema)
  await preview()
}

/** Every dialog that changes something: its screen, its button, its call, and the steps that fill it in. */
const dialogs: readonly [screen: string, opener: RegExp, call: keyof typeof changes, fill?: () => Promise<unknown>][] =
  [
    ['topics', /^New topic/, 'createTopic', () => field('Name').fill('made')],
    ['messages?topic=orders', /^New message/, 'produce'],
    ['message?topic=orders&partition=0&offset=0', /^Send again/, 'produce'],
    ['partitions?topic=orders', /^Add partitions/, 'addPartitions'],
    ['settings?topic=orders', /^Edit (?!compat)[\w.]+$/, 'alterTopic', () => field('cleanup.policy').fill('delete')],
    ['group?group=billing', /^Reset offsets/, 'resetOffsets', preview],
    ['group?group=billing', /^Delete group/, 'deleteGroup'],
    ['queue?group=all&tab=failed', /^Pause|^Resume/, 'pauseQueue'],
    ['queue?group=all&tab=failed', /^Retry \S+@/, 'retryJobs'],
    ['queue?group=all&tab=failed', /^Discard \S+@/, 'discardJobs'],
    ['queue?group=all&tab=failed', /^Retry \d+ failed/, 'retryJobs'],
    ['queue?group=other&tab=failed', /^Discard \d+ failed/, 'discardJobs'],
    ['queue?group=all&tab=scheduled', /^Run now/, 'changeJob'],
    ['queue?group=all&tab=waiting', /^Cancel/, 'changeJob'],
    ['queue?group=all&tab=waiting', /^Clear the/, 'clearQueue'],
    ['queue?topic=backlog&id=last', /^Cancel/, 'cancelJobById'],
    ['topicSchemas?topic=orders', /^New schema/, 'registerSchema', schemaOf('a')],
    ['schema?subject=orders-value', /^New version/, 'registerSchema', schemaOf('a b?')],
    [
      'schema?subject=orders-value',
      /^Edit compatibility/,
      'setCompatibility',
      () => choice('Level').selectOption('NONE'),
    ],
    ['schema?subject=orders-value', /^Delete version/, 'deleteSchema'],
    ['schema?subject=orders-value', /^Delete (subject|permanently)/, 'deleteSchema', typeName('orders-value')],
    [
      'acls',
      /^New ACL/,
      'changeAcls',
      () =>
        field('User')
          .fill('anna')
          .then(() => field('Name').fill('orders')),
    ],
    ['acls', /^Edit:/, 'changeAcls', () => field('Name').fill('payments')],
    ['acls', /^Delete:/, 'changeAcls'],
    ['overview?topic=orders', /^Empty topic/, 'emptyTopic', typeName('orders')],
    ['overview?topic=orders', /^Delete topic/, 'deleteTopic', typeName('orders')],
  ]

/** A new call that is not listed here must refuse a topic with another id. */
const callsWithoutTopic: readonly (keyof typeof changes)[] = [
  'createTopic',
  'deleteGroup',
  'pauseQueue',
  // A failed job outlasts its topic, and has a fingerprint.
  'retryJobs',
  'discardJobs',
  'registerSchema',
  'setCompatibility',
  'deleteSchema',
  'changeAcls',
]

describeWithPeer('chromium', "the console's dialogs in a browser", () => {
  useBrowser()
  beforeAll(async () => {
    broker = await startBroker({
      schemaRegistry: true,
      topics: ['orders', 'notes', 'backlog'],
      config: {
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS',
      },
    })
    url = await broker.console()
  })
  afterAll(async () => {
    await Promise.all(workers.map((worker) => worker.stop()))
    await broker?.stop()
  })

  test('every dialog shows that it waits, stays open, and says that a change without a response may have been made', {
    timeout: 300_000,
  }, async () => {
    const calls = new Set([...dialogs.map(([, , call]) => call), 'previewSchema'])
    expect(calls, 'a new call needs a line in `dialogs`').toEqual(new Set(Object.keys(changes)))
    await write(broker, 'orders', [{ value: 'a' }, { value: 'b' }])
    await commit(broker, ['billing'], 'orders', [1])
    await (await failingQueue('all'))(3)
    await (await failingQueue('other'))(1)
    await using queue = await openQueue(target('all'))
    await queue.add('later', { delay: '1d' })
    await addBacklog()

    for (const [screen, opener, call, fill] of dialogs) {
      await page.goto(`${url}#/${screen}`)
      const start = page.getByRole('button', { name: opener }).first()
      await start.waitFor()
      const names = await page.evaluate<string[]>(
        `[...document.querySelectorAll('[aria-haspopup=dialog]')].map((each) => each.ariaLabel ?? each.textContent)`,
      )
      const unknown = names.filter((name) => !dialogs.some(([, pattern]) => pattern.test(name)))
      expect(unknown, 'a new button needs a line in `dialogs`').toEqual([])
      await start.click()
      await fill?.()
      const submit = dialog().locator('[type=submit]:enabled')
      const labels = async () => [
        await dialog().getByRole('heading').first().textContent(),
        await dialog().locator('[type=submit]').textContent(),
      ]
      await submit.waitFor()
      const before = await labels()
      const response = await holdResponse(call)
      await submit.click()
      expect(await response.status, `${opener}`).toBe(200)
      await shows('Waiting for the node', dialog())
      response.lose()
      await shows('The change may have been made', dialog())
      expect(await labels(), `${opener}`).toEqual(before)
      await button('Close').click()
      await expect.poll(focused, longWait).not.toBe('BODY')
      // The next dialog must open on the state that this one has left.
      await page.goto('about:blank')
    }
  })

  test('no dialog changes a topic that was deleted and created again while it was open', async () => {
    const topic = 'renewed'
    const renew = async () => {
      await callConsole(url, 'deleteTopic', { topic }).catch(() => undefined)
      await callConsole(url, 'createTopic', { topic })
      await write(broker, topic, [{ value: 'a' }, { value: 'b' }])
      await commit(broker, ['renewers'], topic, [1])
    }
    await renew()
    for (const [screen, opener, call, fill] of dialogs.filter(([, , call]) => !callsWithoutTopic.includes(call))) {
      // These need jobs, and have the next test.
      if (screen.startsWith('queue')) continue
      await page.goto(`${url}#/${screen.replace('orders', topic).replace('billing', 'renewers')}`)
      // A reset gets the id with its preview.
      const identified = call !== 'resetOffsets' && page.waitForResponse('**/api/topicIdentity')
      await Promise.all([identified, page.getByRole('button', { name: opener }).first().click()])
      await (call === 'emptyTopic' || call === 'deleteTopic' ? typeName(topic) : fill)?.()
      const submit = dialog().locator('[type=submit]:enabled')
      await submit.waitFor()
      await renew()
      await submit.click()
      await shows('so this is another topic', dialog())
      expect(await callConsole(url, 'topic', { topic }), `${opener}`).toMatchObject({
        partitions: [{ firstOffset: 0, endOffset: 2 }],
      })
      await page.goto('about:blank')
    }
  })

  test.each([
    ['tab=scheduled', /^Cancel/],
    ['tab=waiting', /^Clear the/],
    ['tab=scheduled', /^Run now/],
    ['id=last', /^Cancel/],
  ])('the dialog of a queue (%s, %s) spares the jobs of a topic that was created again', async (query, opener) => {
    const renew = async () => {
      for (const topic of ['backlog.scheduled', 'backlog'])
        await callConsole(url, 'deleteTopic', { topic }).catch(() => undefined)
      await callConsole(url, 'createTopic', { topic: 'backlog' })
      await addBacklog()
      await using queue = await openQueue(target('backlog'))
      await queue.add(1, { delay: '1d' })
    }
    await renew()
    await page.goto(`${url}#/queue?topic=backlog&${query}`)
    const identified = query === 'id=last' && page.waitForResponse('**/api/topicIdentity')
    await Promise.all([identified, page.getByRole('button', { name: opener }).first().click()])
    await renew()
    await dialog().locator('[type=submit]').click()
    await shows('so this is another topic', dialog())
    await page.goto('about:blank')
  })

  test('Close, Back and Escape ask before they discard what is typed', async () => {
    await page.goto(`${url}#/users`)
    await link('ACLs').click()
    await button('New ACL').click()
    await field('User').fill('anna')
    for (const leave of [() => button('Close').click(), () => page.keyboard.press('Escape'), () => page.goBack()]) {
      await leave()
      await button('Keep editing').click()
      expect([await field('User').inputValue(), page.url()]).toEqual(['anna', `${url}#/acls`])
    }
    await page.goBack()
    await button('Discard it').click()
    await table('Users').waitFor()
    expect(await dialog().count()).toBe(0)
  })

  test('Read-only applies to all tabs, also to an open dialog', async () => {
    await page.goto(`${url}#/messages?topic=notes`)
    await button('New message').click()
    const other = await page.context().newPage()
    await other.goto(url)
    await other.getByLabel('Read-only').check()
    await shows('The console is read-only', dialog())
    expect(await button('Send').isDisabled()).toBe(true)
    await other.getByLabel('Read-only').uncheck()
    await other.close()
    await button('Close').click()
    await button('New message').waitFor()
  })

  test('an ACL that would block nobody is refused with its reason, and an Allow that a Deny overrides gets a warning', async () => {
    await page.goto(`${url}#/acls`)
    await button('New ACL').click()
    await choice('Permission').selectOption('deny')
    await field('Name').fill('secret*')
    for (const [user, reason] of [
      ['anna*', 'Users have no patterns'],
      ['anna, shop', 'A list would apply to none of its names'],
      ['Group:ops', 'Brokers know no groups of users'],
      ['ANONYMOUS', 'No ACL applies to a super user'],
    ] as const) {
      await field('User').fill(user)
      await shows(new RegExp(`^(?!.*applies at once).*${reason}`), dialog())
      expect(await button('Add the ACL').isDisabled()).toBe(true)
    }
    await field('User').fill('anna')
    await button('Add the ACL').click()
    await shows('User:anna Deny read secret*')
    await button('New ACL').click()
    await field('User').fill('anna')
    await field('Name').fill('secrets')
    await shows(
      /^(?!.*applies at once).*this one still blocks it: Deny User:anna read on topics that begin with secret/,
      dialog(),
    )
    await field('Name').fill('*')
    await shows('may block it, or a part of it', dialog())
    await page.goto('about:blank')
  })

  test('Empty says at once that a compacted topic cannot be emptied', async () => {
    await callConsole(url, 'createTopic', { topic: 'compacted' })
    await callConsole(url, 'alterTopic', { topic: 'compacted', key: 'cleanup.policy', value: 'compact' })
    await page.goto(`${url}#/messages?topic=compacted`)
    await button('Empty topic').click()
    await shows('compacted is compacted, so it cannot be emptied', dialog())
  })

  test('Discard takes the two jobs that it showed, although five more have failed', async () => {
    const fail = await failingQueue('emails')
    await fail(2)
    await page.goto(`${url}#/queue?group=emails`)
    await button('Discard 2 failed jobs').click()
    await fail(5)
    await shows(/^Discard 2 jobs\?.*Changed since you opened this: 5 more jobs failed/, dialog())
    await button('Discard for good').click()
    await shows('Discarded 2 jobs')
    expect((await queueOf('emails')).failedJobs.map(({ offset }) => offset).sort()).toEqual([2, 3, 4, 5, 6])
  })

  test('a second press after a lost response discards no other job', async () => {
    await (await failingQueue('bulk'))(230)
    await page.goto(`${url}#/queue?group=bulk`)
    await button('Discard 200 failed jobs').click()
    const response = await holdResponse('discardJobs')
    response.lose()
    await button('Discard for good').click()
    await shows(/200 of these jobs have left the list.*may have been made/, dialog())
    await button('Discard for good').click()
    await shows(/200 jobs could not be discarded\. .* no longer listed/, dialog())
    expect(await failedCountOf('bulk')).toBe(30)
  })

  test('the jobs beyond the newest 200 can be reached, and discarded without the others', async () => {
    await (await failingQueue('paged'))(203)
    await page.goto(`${url}#/queue?group=paged`)
    await shows('The list has the newest 200 of 203 jobs.')
    await link('Older jobs').click()
    await button('Discard 3 failed jobs').click()
    await button('Discard for good').click()
    await shows(/No older job is left.*Discarded 3 jobs/)
    await link('Newest jobs').click()
    await button('Discard 200 failed jobs').waitFor()
    expect(await link('Older jobs').count()).toBe(0)
  })

  test('the dialog of a row stays when the row has gone, and says that another person has retried its job', async () => {
    const fail = await failingQueue('pushed')
    await fail(1)
    await page.goto(`${url}#/queue?group=pushed`)
    await button('Retry pushed-0@0').click()
    await fail(12)
    await callConsole(url, 'retryJobs', { group: 'pushed', jobs: [{ name: 'pushed-0@0' }] })
    await shows('This job has left the list', dialog())
    await button('Retry now').click()
    await shows('1 job could not be retried', dialog())
    expect(await broker.records('pushed')).toHaveLength(14)
    await page.keyboard.press('Escape')
    await expect.poll(focused, longWait).toBe('H1')
  })

  test('Pause leaves a queue paused that another person has paused meanwhile', async () => {
    await (await failingQueue('mailers'))(1)
    await page.goto(`${url}#/queue?group=mailers`)
    await button('Pause').click()
    await callConsole(url, 'pauseQueue', { group: 'mailers', isPaused: true })
    await shows(/^Pause mailers\?.*was paused already/, dialog())
    await button('Pause the queue').click()
    await shows('Paused the queue')
    expect((await queueOf('mailers')).isPaused).toBe(true)
  })

  test('Empty keeps the messages that came after it opened, and Delete spares a new topic of the same name', async () => {
    await callConsole(url, 'createTopic', { topic: 'trial' })
    await write(broker, 'trial', [{ value: 'old' }])
    await page.goto(`${url}#/messages?topic=trial`)
    await button('Empty topic').click()
    await shows('This deletes the 1 message', dialog())
    await write(broker, 'trial', [{ value: 'new' }])
    await typeName('trial')()
    await button('Delete all messages').click()
    await shows(/^Offset .* 1 0 \S+ \S+ null new 3 B ?$/, table('Messages'))

    await button('Delete topic').click()
    await shows('This deletes the 1 message', dialog())
    await callConsole(url, 'deleteTopic', { topic: 'trial' })
    await callConsole(url, 'createTopic', { topic: 'trial' })
    await shows('trial was deleted and created again', dialog())
    await typeName('trial')()
    await button('Delete the topic').click()
    await shows('so this is another topic', dialog())
    expect(await broker.records('trial')).toEqual([])
  })

  test('a message is written once, although the browser repeats a request whose connection was cut', async () => {
    await callConsole(url, 'createTopic', { topic: 'once' })
    let produceCount = 0
    const proxy = await serveProxy(
      (path) => url + path.slice(1),
      (path) => path.endsWith('/produce') && ++produceCount === 1,
    )
    await page.goto(`${proxy}#/messages?topic=once`)
    await shows('No messages.')
    await button('New message').click()
    await button('Send').click()
    await shows('Sent to once')
    expect(await broker.records('once')).toHaveLength(1)
    expect(produceCount).toBe(2)
  })

  test('a late response leaves the next draft alone, and Escape asks before it discards one', async () => {
    await page.goto(`${url}#/messages?topic=notes`)
    for (const end of ['deliver', 'lose'] as const) {
      await button('New message').click()
      const response = await holdResponse('produce')
      await button('Send').click()
      await response.status
      await button('Close').click()
      await button('New message').click()
      await field('Value').fill('a draft')
      response[end]()
      await shows(
        end === 'deliver' ? 'Sent to notes' : /Send a message\. .* may have been made/,
        page.locator('.toast'),
      )
      for (let presses = 0; presses < 3; presses++) await page.keyboard.press('Escape')
      await button('Keep editing').click()
      expect(await field('Value').inputValue()).toBe('a draft')
      await page.keyboard.press('Escape')
      await button('Discard it').click()
    }
    await button('Dismiss').click()
  })
})
