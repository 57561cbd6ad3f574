import { readFile } from 'node:fs/promises'
import { runInNewContext } from 'node:vm'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { alterConfigs, alterReassignments } from '../../../../src/client/engine/index.ts'
import { apis } from '../../../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { BatchThrottle } from '../../../../src/operations/rebalance/batch-throttle.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { connect } from '../../../support/clients/kafka-connection.ts'
import { callConsole, commit, withClient, write } from '../../../support/http/console.ts'
import {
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
  signIn,
  tab,
  table,
  tabTo,
  untilCharted,
  useBrowser,
} from '../../../support/http/console-page.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { rookery } from '../../../support/processes/rookery-process.ts'
import { avroRecord, RegistryClient, withSchemaId } from '../../../support/schemas/registry.ts'

let broker: Broker
let url: string

const clipboard = () => page.evaluate<string>('navigator.clipboard.readText()')

function orders(first: number, count: number) {
  return Array.from({ length: count }, (_, index) => {
    const n = first + index
    const customer = ['anna', 'bashir', 'chen', 'dolores'][n % 4]
    const value = {
      order: 1000 + n,
      status: n % 5 === 0 ? 'refunded' : 'paid',
      total: ((n * 3719) % 20_000) / 100,
      items: ['tea', 'cup'],
    }
    return {
      partition: n % 3,
      timestamp: Date.now() - (count - index) * 1371,
      key: customer,
      value,
      headers: { source: 'shop' },
    }
  })
}

describeWithPeer('chromium', 'the console in a browser', () => {
  useBrowser()
  beforeAll(async () => {
    broker = await startBroker({
      topics: [
        { name: 'orders', partitions: 3, configs: { 'retention.ms': 86_400_000 } },
        'payments',
        '__proto__',
        'w'.repeat(249),
        { name: 'scans', configs: { 'max.message.bytes': 6_000_000 } },
        { name: 'clicks', partitions: 120 },
      ],
      config: { 'log.segment.bytes': 2 ** 28, 'http.password': 'sesame', 'group.initial.rebalance.delay.ms': 0 },
    })
    url = await broker.console()
    await write(broker, 'orders', orders(0, 60))
    await commit(broker, ['billing', 'shipping'], 'orders', [20, 15, 8])
  })
  afterAll(() => broker?.stop())

  test('topics, partitions and settings, by keyboard', async () => {
    await page.goto(url)
    await button('Sign in').waitFor()
    await inspect('sign-in')
    await signIn('sesame')
    await press(link('Topics'))
    await shows(/orders In sync 1 d 3 1 60 \S+ [\d.]+ KiB/)
    await press(button('Size'))
    await shows(/Size orders .* __proto__/)
    await page.reload()
    await shows(/Size orders In sync 1 d 3 1 60/)
    await inspect('topics')
    await press(button('New topic'))
    await page.keyboard.type('returns')
    await inspect('new-topic')
    await page.keyboard.press('Enter')
    await link('returns').waitFor()
    await press(link('orders'))
    await press(link('Partitions'))
    await shows(/Partition 2 Node 1 1 0 20 20 [\d.]+ KiB/)
    await inspect('partitions')
    await press(link('Settings'))
    await shows(/86400000 1 d This topic.*256 MiB Set at start log.segment.bytes.*delete Default/)
    await inspect('settings')
    await page.goto(`${url}#/broker?id=1`)
    await shows(/Node 1 Log directories .*% .* free of/)
    await field('Filter').fill('http.')
    await shows(/http.password .* Hidden/)
    await inspect('broker')
  })

  test('searching and reading messages, by keyboard', async () => {
    await page.goto(`${url}#/messages?topic=orders`)
    await shows('50 messages, newest first')
    await button('Load older').click()
    await shows('60 messages')
    await tabTo(field('Text'))
    await page.keyboard.type('refunded\n')
    await shows('12 messages')
    await page.reload()
    await shows(/12 messages.*searched all 60 offsets.*In the value: …5,"status":"refunded"/)
    await inspect('messages')
    await press(button('Offset 18 of partition 1'))
    await expect.poll(() => dialog().textContent(), longWait).toContain('{\n  "order": 1055,\n  "status": "refunded",')
    expect(await dialog().locator('pre mark').allTextContents()).toEqual(['refunded'])
    await inspect('message')
    await page.keyboard.press('Escape')
    await button('Offset 18 of partition 1').and(page.locator(':focus')).waitFor()
  })

  test('the live tail shows new messages, and keeps long numbers', async () => {
    await page.goto(`${url}#/messages?topic=payments`)
    await shows('No messages.')
    await button('Live tail').click()
    await write(broker, 'payments', [{ value: '{"id":12345678901234567891}' }])
    await shows('{ "id": 12345678901234567891 }')
    await button('New message').click()
    await field('Value').fill('typed')
    await button('Send').click()
    await shows(/2 messages.*null typed/)
  })

  test('a binary value is shown as a hex dump of its start', async () => {
    await write(broker, 'payments', [
      { key: '\0\0\0\x07', valueBase64: Buffer.alloc(20_000, '\xfftea', 'latin1').toString('base64') },
    ])
    await page.goto(`${url}#/messages?topic=payments&text=tea`)
    await page.getByRole('row', { name: 'hex ff' }).getByRole('button').click()
    await shows(/hex 00 00 00 07 .* 0010 (ff 74 65 61 ){4}(\.tea){4} .* and 3,616 more bytes/, dialog())
  })

  test('hostile text stays text, and fixtures and sending again keep every byte', async () => {
    const topic = '__proto__'
    const headers = [
      { key: hostile, value: hostile },
      { key: hostile, valueBase64: '/wA=' },
    ]
    await write(broker, topic, [{ key: hostile, value: `${hostile}\r\n\u202e${'x'.repeat(2100)}`, headers }])
    await page.goto(`${url}#/messages?topic=${topic}`)
    await shows(`${hostile} \\u202e`)
    await shows(`${hostile} #`)
    await button('Offset 0 of partition 0').click()
    await shows(`${hostile} ${hostile} ${hostile} hex ff 00`, table('Headers'))
    await button('Send again').click()
    await inspect('send')
    await button('Send').click()
    await shows('2 messages')

    await button('Copy all as test fixture').click()
    await button('Copy').click()
    await shows('Copied', dialog())
    await inspect('fixture')
    const kafka = new Kafka({ brokers: [broker.bootstrapServers], clientId: hostile, logLevel: logLevel.NOTHING })
    const producer = kafka.producer()
    await producer.connect()
    await runInNewContext(`(async () => { ${await clipboard()} })()`, {
      producer,
      Buffer,
    })
    await producer.disconnect()
    await page.getByRole('combobox', { name: 'Format' }).selectOption('lines')
    await rookery(['produce', topic, '--json', '-b', broker.bootstrapServers], {
      input: await field('Fixture').inputValue(),
    })
    const written = (await broker.records(topic)).map((each) => [each.key, each.value, each.headers])
    expect(written).toEqual(Array(6).fill(written[0]))

    const consumer = kafka.consumer({ groupId: hostile })
    onTestFinished(() => consumer.disconnect())
    await consumer.subscribe({ topic: 'payments' })
    await consumer.run({ eachMessage: async () => undefined })
    await page.goto(`${url}#/groups`)
    await link(hostile).click()
    await shows(`Group ${hostile}`)
    await shows(hostile, table('Members'))
    await button('Reset offsets').click()
    await shows('Stop its consumers', dialog())
    await button('Close').click()
    await button('Delete group').click()
    await shows(`This deletes ${hostile}`, dialog())
    expect(await button('Delete the group').isDisabled()).toBe(true)
    await page.goto(`${url}#/readers?topic=payments`)
    await link(hostile).waitFor()
    await page.goto(`${url}#/messages?topic=${topic}&text=${encodeURIComponent(hostile)}`)
    await page.locator('mark').getByText(hostile, { exact: true }).first().waitFor()
    await page.goto(`${url}#/messages?topic=${encodeURIComponent(hostile)}`)
    await shows(hostile, page.getByRole('alert'))
  })

  test('lag, and a reset with its preview, by keyboard', async () => {
    await page.goto(`${url}#/groups`)
    await shows('billing Empty orders 17')
    await inspect('groups')
    await write(broker, 'orders', orders(60, 30))
    await press(link('billing'))
    await page.getByRole('img', { name: /Lag went from 17 .* to 47/ }).waitFor()
    await shows('orders-2 – 8 30 22')
    await untilCharted('committed per second', (round) => commit(broker, ['billing'], 'orders', [21 + round]))
    await commit(broker, ['billing'], 'orders', [20])
    await page.reload()
    await shows('Lag 47')
    await inspect('group')
    await press(button('Reset offsets'))
    await press(button('Preview'))
    await shows('orders-1 15 0 Reads 15 again', dialog())
    expect((await callConsole(url, 'group', { group: 'billing' }, { authorization: 'Bearer sesame' })).lag).toBe(47)
    await inspect('reset')
    await press(button('Reset 3 partitions'))
    await shows('Lag 90')
  })

  test('a queue, and the member that a rebalance waits for', async () => {
    await using own = await startBroker({ topics: ['jobs:2'] })
    await own.produce('jobs', { value: 'first' })
    const worker = await work({ bootstrapServers: own.brokers, topic: 'jobs', group: 'workers' }, () => {})
    await own.waitForQueue('workers', 'jobs', { timeoutMs: longWait.timeout }).finally(() => worker.stop())
    await own.produce('jobs', { value: 'second' })
    const client = await connect(own.bootstrapServers)
    onTestFinished(() => client.close())
    for (const memberId of ['slow', 'new']) {
      const fields = {
        memberEpoch: 0,
        subscribedTopicNames: ['jobs'],
        topicPartitions: [],
        rebalanceTimeoutMs: 300_000,
      }
      const join = () => client.request(apis.ConsumerGroupHeartbeat, 1, { groupId: 'readers', memberId, ...fields })
      await expect.poll(join, longWait).toMatchObject({ errorCode: 0 })
    }
    await page.goto(`${await own.console()}#/groups`)
    await shows(/readers Reconciling .*consumer workers Empty jobs .*1 share/)
    await link('readers').click()
    await shows(/The rebalance waits for .* slow .* jobs-0, jobs-1 jobs-\d/)
    await inspect('rebalance')
    await page.goto(`${await own.console()}#/group?group=workers`)
    await shows(/Start offset End offset Lag jobs-0 1 2 1/)
    await page.goto(url)
  })

  test("a queue's jobs, with markup in every field, and their changes", async () => {
    await using own = await startBroker({ topics: ['emails'] })
    const target = { bootstrapServers: own.brokers, topic: 'emails' }
    const dlq = 'errors.deadletterqueue.topic.name'
    const change = { operation: 'set', key: dlq, value: 'dlq.emails' } as const
    await withClient(own, async (cluster) => {
      expect(await alterConfigs(cluster, { kind: 'group', name: hostile }, [change], false)).toBeUndefined()
    })
    await using queue = await openQueue(target)
    const job = { value: Buffer.from(hostile), key: hostile, headers: { [hostile]: hostile } }
    await queue.addMany([0, 1, 2, 3, 4].map((n) => (n === 1 ? { value: { to: 'anna' } } : { ...job, id: hostile })))
    const gate = Promise.withResolvers<void>()
    await using _worker = await work({ ...target, group: hostile, deadLetters: true }, (each) => {
      if (each.offset < 2) return each.reject(each.offset === 0 ? new Error(hostile) : 'The mailbox is full')
      return each.offset === 2 ? each.retryAfter(86_400_000) : gate.promise
    })
    const counts = (text: string) => {
      const [waiting, running, scheduled, failed] = text.split(' ')
      return shows(`Waiting ${waiting} Running ${running} Scheduled ${scheduled} Failed ${failed} Done 0`)
    }
    const open = (state: string) => press(page.getByRole('link', { name: new RegExp(`^${state} \\d`) }))
    const confirm = async (action: string, verb: string) => {
      await press(button(action))
      await press(button(verb))
    }
    try {
      await queue.add(job.value, { id: hostile, repeat: '0 9 29 2 *', zone: 'Europe/Berlin' })
      await page.goto(`${await own.console()}#/queues`)
      await shows(`${hostile} emails 2 failed`)
      await shows(/ 1 1 1 2 2 0 /, table('Queues'))
      await inspect('queues')
      await press(link(hostile))
      await shows(`emails-0@0 ${hostile} ${hostile} Stack ${hostile} 1`, table('Failed jobs'))
      await open('Scheduled')
      await shows(`emails-0@2 ${hostile} ${hostile} – 0`, table('Scheduled jobs'))
      // The scheduler has appended the repeated job again, with its first time.
      await shows(`emails.scheduled-0@1 ${hostile} ${hostile} 0 9 29 2 * Europe/Berlin`, table('Scheduled jobs'))
      await inspect('scheduled-jobs')
      await open('Running')
      await shows(`emails-0@3 ${hostile} ${hostile}`, table('Running jobs'))
      await inspect('running-jobs')
      await open('Waiting')
      await shows(`emails-0@4 ${hostile} ${hostile}`, table('Waiting jobs'))
      await open('Failed')
      await press(button('Stack of emails-0@0'))
      await shows(`Error: ${hostile} at`, dialog())
      await inspect('job-stack')
      expect(await page.getByRole('main').locator('img, script').count()).toBe(0)
      await page.keyboard.press('Escape')

      await page.getByLabel('Read-only').check()
      await expect.poll(() => page.locator('td.actions button').count(), longWait).toBe(0)
      expect(await page.getByRole('button', { name: /2 failed jobs/ }).count()).toBe(0)
      await page.getByLabel('Read-only').uncheck()
      await press(button('Retry emails-0@0'))
      await shows('other Kafka clients get it again', dialog())
      await press(button('Retry now'))
      await counts('2 1 2 1')
      expect((await own.records('emails')).at(-1)).toMatchObject({ offset: 5, keyText: hostile, valueText: hostile })
      await confirm('Discard emails-0@1', 'Discard for good')
      await counts('2 1 2 0')
      await open('Waiting')
      await press(button('Cancel emails-0@4'))
      await shows(`emails-0@4 · ${hostile} ${hostile} This job will not run in this group`, dialog())
      await inspect('cancel-job')
      await press(button('Cancel the job'))
      await counts('1 1 2 0')
      await open('Scheduled')
      await confirm('Run now emails-0@2', 'Run the job')
      await counts('2 1 1 0')
      await confirm('Run now emails.scheduled-0@1', 'Run the job')
      await counts('3 1 1 0')
      await confirm('Cancel emails.scheduled-0@3', 'Cancel the job')
      await counts('3 1 0 0')
    } finally {
      gate.resolve()
    }
    await page.goto(url)
  })

  test('a phone shows the first message without scrolling, and the filters on demand', async () => {
    await page.setViewportSize(phone)
    await page.goto(`${url}#/messages?topic=orders`)
    const first = table('Messages').locator('tbody tr').first()
    await shows('messages, newest first')
    expect((await first.boundingBox())!.y).toBeLessThan(phone.height * 0.7)
    expect(await page.getByLabel('Header').isVisible()).toBe(false)
    await press(button('Filters'))
    await page.getByLabel('Header').waitFor()
    await press(button('Filters'))
    await inspect('folded-filters')
  })

  test('read-only mode and internal topics show no button that changes anything', async () => {
    const changes = page.getByRole('button', { name: /^(New|Empty|Delete|Add|Edit|Reset|Send)/ })
    await page.goto(`${url}#/settings?topic=__consumer_offsets`)
    await shows('cleanup.policy')
    expect(await changes.count()).toBe(0)
    await page.getByLabel('Read-only').check()
    onTestFinished(() => page.getByLabel('Read-only').uncheck())
    for (const [screen, text] of [
      ['topics', 'In sync'],
      ['settings?topic=orders', 'retention.ms'],
      ['partitions?topic=orders', 'Partition 2'],
      ['message?topic=orders&partition=0&offset=0', 'Copy link'],
      ['group?group=billing', 'orders-2'],
    ] as const) {
      await page.goto(`${url}#/${screen}`)
      await shows(text)
      expect(await changes.count(), screen).toBe(0)
    }
  })

  test.each([
    ['a desktop', desktop],
    ['a phone', phone],
  ])('each change asks first, and then happens, on %s', async (_name, size) => {
    const [topic, group] = [`trial-${size.width}`, `testers-${size.width}`]
    // `inspect` covers both sizes.
    const look = (name: string) => (size === desktop ? inspect(name) : undefined)
    await callConsole(url, 'createTopic', { topic }, { authorization: 'Bearer sesame' })
    await write(broker, topic, [{ value: 'a' }, { value: 'b' }])
    await commit(broker, [group], topic, [1])
    await page.setViewportSize(size)
    onTestFinished(() => page.setViewportSize(desktop))

    await page.goto(`${url}#/settings?topic=${topic}`)
    await button('Edit retention.ms').click()
    await field('retention.ms').fill(hostile)
    await button('Change the setting').click()
    await shows('INVALID_CONFIG', dialog())
    await field('retention.ms').fill('3600000')
    await shows('to 3600000 (1 h). Messages that the new value does not keep are deleted', dialog())
    await look('edit-setting')
    await button('Change the setting').click()
    await shows('3600000 1 h This topic')
    await button('Edit retention.ms').click()
    await page.getByLabel("Use the broker's value").check()
    await button('Change the setting').click()
    await table('Settings').getByText('This topic', { exact: true }).waitFor({ state: 'detached' })

    await tab('Partitions').click()
    await button('Add partitions').click()
    await field('New total').fill('3')
    await look('add-partitions')
    await button('Add 2 partitions').click()
    await shows('2 Node 1', table('Partitions'))

    await tab('Groups').click()
    await shows(new RegExp(`${group} Empty .*1`))
    await look('readers')
    await link(group).click()
    await button('Delete group').click()
    await shows(`${group} and its offsets in ${topic}`, dialog())
    await look('delete-group')
    await button('Delete the group').click()
    await shows(`Deleted ${group}`)
    await shows(new RegExp(`^(?!.*${group}).*shipping`), table('Groups'))

    await page.goto(`${url}#/messages?topic=${topic}`)
    await button('Empty topic').click()
    await shows('This deletes the 2 messages', dialog())
    await field('Type the name to confirm').fill('trial')
    expect(await button('Delete all messages').isDisabled()).toBe(true)
    await field('Type the name to confirm').fill(topic)
    await look('empty-topic')
    expect(await broker.records(topic)).toHaveLength(2)
    await button('Delete all messages').click()
    await shows('No messages.')

    await button('Delete topic').click()
    await shows('This deletes the 0 messages', dialog())
    await field('Type the name to confirm').fill(topic)
    await look('delete-topic')
    await page.keyboard.press('Enter')
    await shows(`Deleted ${topic}`)
    await shows(new RegExp(`^(?!.*${topic}).*orders`), table('Topics'))
  })

  test('a topic shows its size and rates, and its partitions sort across pages', async () => {
    await page.goto(`${url}#/overview?topic=clicks`)
    await untilCharted('Messages written', (round) =>
      write(broker, 'clicks', Array(40 + ((round * 7) % 50)).fill({ partition: 119, value: 'x'.repeat(200) })),
    )
    await shows(/Size [\d.]+ [KM]iB .* Partitions 120 .* Bytes per second on node 1 In \d/)
    await inspect('overview')
    await tab('Partitions').click()
    await shows('1–100 of 120')
    await button('Size').click()
    await shows('Size Partition 119 ')
  })

  test('a message of 5 MB has an address, shows its beginning, and is copied and downloaded whole', async () => {
    const value = `%PDF ${'scan '.repeat(1_000_000)}the end`
    const keyOf = (middle: string) => Buffer.from(`ff0000${middle}00000000000001`, 'hex').toString('base64')
    await write(broker, 'scans', [{ keyBase64: keyOf('01'), value, headers: { file: 'invoice.pdf' } }])
    await write(broker, 'scans', Array(60).fill({ keyBase64: keyOf('02'), value: 'the thumbnail' }))
    await page.goto(`${url}#/messages?topic=scans&text=the&from=beginning`)
    await shows(/Searched 50 of 61 offsets, up to about \d{4}-.*scan scan the end 4.8 MiB/)
    expect(new Set(await page.getByRole('cell', { name: '0xff0000' }).allInnerTexts()).size).toBe(2)
    await inspect('search')
    await button('Search further').click()
    await shows('searched all 61 offsets')
    await button('Offset 0 of partition 0').click()
    await button('Copy link').click()
    await shows('Copied', dialog())
    await page.goto(await clipboard())
    await shows(/Partition 0, offset 0 .* only the beginning .* file invoice.pdf .* Value 4.8 MiB .*%PDF scan/)
    await inspect('large-message')
    for (const size of [phone, desktop]) {
      await page.setViewportSize(size)
      const [download] = await Promise.all([page.waitForEvent('download'), button('Download value').click()])
      expect((await readFile(await download.path(), 'utf8')) === value).toBe(true)
      await button('Copy key').click()
      await expect.poll(clipboard, longWait).toBe('0xff00000100000000000001')
      await button('Copy value').click()
      await expect
        .poll(() => page.evaluate('navigator.clipboard.readText().then((text) => text.length)'), longWait)
        .toBe(value.length)
    }
  })

  test('an open transaction is listed until it ends', async () => {
    const kafka = new Kafka({ brokers: [broker.bootstrapServers], logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ transactionalId: hostile, transactionTimeout: 600_000 })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'payments', messages: [{ value: 'open' }] })
    await link('Transactions').click()
    await shows(hostile)
    await shows(/Ongoing payments 1 \d+ (s|min) 10 min/)
    await inspect('transactions')
    await page.setViewportSize(phone)
    await shows('In payments, with a timeout of 10 min')
    await page.setViewportSize(desktop)
    await transaction.commit()
    await page.reload()
    await shows('No transaction is open')
  })

  test('a value with a schema is shown as JSON, and as bytes on request', async () => {
    const schema = JSON.stringify({ type: 'record', name: 'Sale', fields: [{ name: 'item', type: 'string' }] })
    const version = { subject: 'sales-value', version: 1 }
    await broker.produce('_schemas', { key: { keytype: 'SCHEMA', ...version }, value: { ...version, id: 1, schema } })
    await write(broker, 'sales', [{ value: '\0\0\0\0\x01\x06tea' }])
    await page.goto(`${url}#/messages?topic=sales`)
    await shows('{ "item": "tea" }')
    await button('Offset 0 of partition 0').click()
    await shows(/Avro schema 1 .*"item": "tea"/, dialog())
    await inspect('decoded')
    await button('Show value as bytes').click()
    await shows('00 00 00 00 01 06 74 65', dialog())
    await button('Close').click()
  })

  test('users and ACLs are listed, without passwords', async () => {
    await page.goto(`${url}#/acls`)
    await shows('ACLs are off')
    await using secured = await startBroker({
      security: {
        users: { admin: { password: 'sesame', superUser: true }, shop: 'sesame', [hostile]: 'sesame' },
        allow: [
          { user: 'shop', topic: 'orders-*', operations: ['read', 'write'] },
          { user: hostile, group: hostile, operations: ['read'] },
        ],
      },
    })
    await page.goto(`${await secured.console()}#/users`)
    await shows(/admin Super user SCRAM-SHA-256.* 0 .*shop SCRAM-SHA-256.* 2/)
    await shows(hostile)
    expect(await page.content()).not.toContain('sesame')
    await inspect('users')
    await tab('ACLs').click()
    await shows(`User:${hostile} Allow read ${hostile} group`)
    await inspect('acls')
    await tab('Users').click()
    await link('2').click()
    await shows('Host Change User:shop Allow read orders-* topic, by prefix * EditDelete User:shop Allow write')
  })

  test('each of three nodes shows the whole cluster, and says what is wrong with it', async () => {
    await using cluster = await ClusterProcesses.prepare({ config: { 'offsets.topic.num.partitions': 3 } })
    const ports = await freePorts(3)
    const urls = ports.map((port) => `http://localhost:${port}/`)
    await Promise.all(ports.map((port, index) => cluster.launch(index + 1, { 'http.port': port }).whenServing()))
    await callConsole(urls[1]!, 'createTopic', { topic: 'single', partitions: 3, replicationFactor: 1 })
    await callConsole(urls[0]!, 'createTopic', { topic: 'orders', partitions: 3, replicationFactor: 3 })
    await cluster.untilInSync(['orders'])
    await write(cluster, 'single', orders(0, 9))
    await commit(cluster, ['a', 'b', 'c'], 'single', [1, 1, 1])
    for (const each of urls) {
      await expect
        .poll(async () => (await callConsole(each, 'messages', { topic: 'single' })).records.length, longWait)
        .toBe(9)
      await expect
        .poll(async () => (await callConsole(each, 'groups')).rows.map(({ lag }) => lag), longWait)
        .toEqual([6, 6, 6])
    }

    // The throttle is so low that the move cannot end during the test.
    await callConsole(urls[0]!, 'createTopic', { topic: 'archive', partitions: 1, replicationFactor: 1 })
    await write(cluster, 'archive', Array(8).fill({ value: 'x'.repeat(900_000) }))
    await withClient(cluster, async (client) => {
      const { leaderId } = (await client.topic('archive')).partitions[0]!
      const move = { topic: 'archive', partition: 0, from: [leaderId], to: [1, 2, 3].filter((id) => id !== leaderId) }
      await (await BatchThrottle.read(client)).apply([move], 1024)
      await alterReassignments(client, [{ ...move, replicas: move.to }])
    })
    await page.goto(`${urls[0]}#/reassignments`)
    await shows(/Moving partitions 1 .* Throttle 1 KiB\/s .* archive-0 \d \d, \d 6.9 MiB \d+%/)
    await inspect('reassignments')
    await callConsole(urls[0]!, 'deleteTopic', { topic: 'archive' })
    await page.reload()
    await shows('No partition is moving')
    await page.goto(`${urls[0]}#/clients`)
    await shows(/Event loops .* The brokers and their consoles – 1, 2, 3/)
    await inspect('clients')
    await page.getByLabel('A row for each node').check()
    await shows('rookery-console')
    await page.goBack()

    await cluster.node(3).kill()
    await expect
      .poll(async () => (await callConsole(urls[0]!, 'status')).problems, longWait)
      .toContainEqual(expect.stringMatching(/^Node 3 is down: \d+ partitions have 2 of 3 replicas, 1 is offline$/))
    await link('Topics').click()
    await link('What to do').click()
    await shows(
      /Node 3 is down: .* Start node 3.* rookery quorum add-voter 3 --replace.* Up .*% .* free .*Node 3 \S+ Down.*Leader/,
    )
    await untilCharted('Messages written', (round) => write(cluster, 'orders', orders(0, 30 + ((round * 7) % 90))))
    await inspect('cluster')
    await page.getByRole('article').filter({ hasText: 'Node 3 is down' }).getByText('affected topics').click()
    await shows(/Offline single \d 1 orders 0, 1, 2 0/)
    await inspect('trouble')
    await link('Home').click()
    await shows(/^Home Node 3 is down: .* Start node 3.* Brokers up 2 of 3 .* orders .* Node 3 \S+ Down/)
    await inspect('home-unwell')
    await page.goto(`${urls[0]}#/messages?topic=single`)
    await shows(/could not be read are left out.*6 messages/)

    await cluster.node(2).kill()
    await link('Topics').click()
    await shows(/no controller is known.*single \d offline/)
    await link('Cluster').click()
    await shows(/majority.*Controller None/)
    await link('Home').click()
    await shows(/Home .*majority.* Brokers up 1 of 3 .* Node 1 \S+ Up/)
  }, 240_000)

  test('the first page of a controller has the health, the brokers and its memory', async () => {
    await using cluster = await ClusterProcesses.prepare({ nodeCount: 2, controllerCount: 1 })
    const [port] = await freePorts(1)
    cluster.launch(1, { 'http.port': port! })
    await cluster.launch(2).whenServing()
    await page.goto(`http://localhost:${port}/`)
    await shows(/shows no trouble .* Brokers up 1 of 1 .* Memory of node 1 \d+.* Node 2 \S+ Up .* only a controller/)
    expect(await page.getByRole('alert').count()).toBe(0)
    await inspect('home-controller')
    await cluster.node(2).kill()
    await shows(/Node 2 is down Start node 2.* Brokers up 0 of 1 .* Node 2 \S+ Down/)
    await page.goto(url)
  })

  test('schemas: subjects, differences, references, and links from a topic and a message', async () => {
    await using withoutRegistry = await startBroker()
    await page.goto(`${await withoutRegistry.console()}#/schemas`)
    await shows(/No schemas yet.*--schema-registry/)
    await using own = await startBroker({ schemaRegistry: true, topics: ['orders'] })
    const registry = new RegistryClient(own.schemaRegistryUrl)
    await page.goto(`${await own.console()}#/messages?topic=orders`)
    await tab('Schemas').click()
    await shows(/no subject orders-key or orders-value.*schemas add orders-value/)
    const first = await registry.register('orders-value', avroRecord('cents'))
    await registry.register('orders-value', avroRecord('cents count?'))
    await registry.register('orders-value', avroRecord('cents count? discount?'))
    await registry.register(hostile, {
      schema: JSON.stringify({ type: 'record', name: 'Box', doc: hostile, fields: [{ name: 'order', type: 'Order' }] }),
      references: [{ name: 'Order', subject: 'orders-value', version: 3 }],
    })
    await registry.call('PUT /config/orders-value', { compatibility: 'FULL_TRANSITIVE' })
    await own.produce('orders', [{ value: withSchemaId(first) }])

    await page.getByRole('banner').getByRole('link', { name: 'Schemas' }).click()
    await shows('orders-value Avro FULL_TRANSITIVE 3 3 3')
    await inspect('schemas')
    await link('orders-value').click()
    const added = () => table('Differences').locator('ins')
    await shows(/^\+ \{ \+ "name": "discount", .* \+ \} ?$/, added())
    expect(await table('Differences').locator('del').count()).toBe(0)
    await inspect('schema')
    await link('Compare with version 1').click()
    await shows(/"count".*"discount"/, added())

    await table('Referenced by').getByRole('link').click()
    await shows(`Subject ${hostile}`)
    await shows('<img src=x onerror=alert(1)>', table('Schema'))
    expect(await page.getByRole('main').locator('img').count()).toBe(0)
    await table('References').getByRole('link').click()
    await link('orders').click()
    await page.getByRole('main').locator('.open').first().click()
    await link(`Avro schema ${first}`).click()
    await shows(/Subject orders-value.*Version 1 · id 1/)
    await page.goto(`${await own.console()}#/schema?schema=99`)
    await shows('has no such schema')
  })
})
