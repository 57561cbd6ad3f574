import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createAcls } from '../../../../src/client/engine/admin/acls/index.ts'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { callConsole, commit, withClient, write } from '../../../support/http/console.ts'
import {
  brokenWords,
  button,
  choice,
  desktop,
  dialog,
  field,
  inspect,
  link,
  longWait,
  page,
  phone,
  shows,
  table,
  untilCharted,
  useBrowser,
} from '../../../support/http/console-page.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { avroRecord } from '../../../support/schemas/registry.ts'

/** The browser's zone has had +05:45 since 1986, without summer time. The broker has the zone of the machine. */
const zone = 'Asia/Kathmandu'
const at = (clock: string) => Date.parse(`2026-01-04T${clock}+05:45`)
let broker: Broker
let url: string

const target = (topic: string) => ({ bootstrapServers: broker.brokers, topic })
const create = (topic: string, partitions = 1) => callConsole(url, 'createTopic', { topic, partitions })

async function search(label: string, text: string): Promise<void> {
  await field(label).fill(text)
  await button('Search').click()
}

async function previewReset(position: string): Promise<void> {
  await choice('Move to').selectOption('')
  await field('Position').fill(position)
  await button('Preview').click()
}

describeWithPeer('chromium', 'input, searches and previews in a browser of another time zone', () => {
  useBrowser(zone)
  beforeAll(async () => {
    broker = await startBroker({
      schemaRegistry: true,
      config: {
        'log.retention.ms': -1,
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ANONYMOUS',
      },
    })
    url = await broker.console()
  })
  afterAll(() => broker?.stop())

  test("a time is read in the browser's zone, a link keeps its instant, and what is ambiguous is refused", async () => {
    await create('times', 2)
    await write(
      broker,
      'times',
      ['08:30', '09:30', '13:30', '14:30'].map((value) => ({ partition: 1, value, timestamp: at(value) })),
    )
    await page.goto(`${url}#/messages?topic=times`)
    await search('From', '2026-01-04 1:35 PM')
    await shows(/From 2026-01-04 13:35:00 \(Asia\/Kath?mandu\)\. 1 message,/)
    await search('From', '2026-01-04 9:00')
    await shows('3 messages, oldest first')
    const elsewhere = await page.context().browser()!.newPage({ timezoneId: 'America/New_York' })
    onTestFinished(() => elsewhere.close())
    await elsewhere.goto(page.url())
    await shows('From 2026-01-03 22:15:00 (America/New_York). 3 messages', elsewhere.getByRole('main'))
    for (const [text, refusal] of [
      ['14:50', 'times has partitions 0 to 1. A time needs its date'],
      ['2027-02-30', 'no such date'],
      [`${at('09:00')}`, 'write it as 2026-01-04T03:15:00.000Z'],
    ] as const) {
      await search('From', text)
      await shows(refusal, page.getByRole('alert'))
    }
    await search('From', '5,000')
    await shows('From offset 5,000. Offset 5000 is beyond the end')

    await commit(broker, ['late'], 'times', [0])
    await page.goto(`${url}#/group?group=late`)
    await shows('times-1 – – 4', table('Offsets'))
    await button('Reset offsets').click()
    await previewReset('1:2026-01-04 13:35')
    await shows(/Moves to 2026-01-04 13:35:00 .* in partition 1.* times-1 – 3 First commit/, dialog())
    await button('Reset 1 partition').click()
    await shows('Reset 1 partition of late')
  })

  test('text that is copied from the list finds its message, and a number may have commas', async () => {
    await create('texts')
    await write(broker, 'texts', [
      { value: '{"id":49991,"status":"paid","name":"M\\u00fcller"}' },
      { value: { id: 7, amount: 0.2 } },
    ])
    for (const [label, text, found] of [
      ['Text', '"status": "paid"', 0],
      ['Text', 'Müller', 0],
      ['Fields', 'id > 49,990', 0],
      ['Fields', 'amount < .5', 1],
    ] as const) {
      await page.goto(`${url}#/messages?topic=texts`)
      await shows('2 messages')
      await search(label, text)
      await shows('1 message,')
      await button(`Offset ${found} of partition 0`).waitFor()
    }
  })

  test('a tail follows a topic that is created again, and an old row opens no message of the new topic', async () => {
    const renew = async (values: readonly string[]) => {
      await callConsole(url, 'deleteTopic', { topic: 'tail' })
      await create('tail')
      await write(
        broker,
        'tail',
        values.map((value) => ({ value })),
      )
    }
    await create('tail')
    await write(broker, 'tail', [{ value: 'first' }])
    await page.goto(`${url}#/messages?topic=tail`)
    await shows('1 message,')
    await renew(['second', 'third'])
    await button('Offset 0 of partition 0').click()
    await shows('this is another topic', dialog())
    await button('Close').click()
    await button('Live tail').click()
    await shows(/^(?!.*first \d).*created again.* 2 messages.* third .* second/)
  })

  test('"Send again" follows a new key, keeps the bytes that are not edited, and encodes for the chosen topic', async () => {
    await Promise.all([create('keys', 6), create('typed')])
    const send = (key: string, content: object) => callConsole(url, 'produce', { topic: 'keys', key, ...content })
    const [alice, bob] = [await send('alice', { value: 'a\r\nb' }), await send('bob', { valueBase64: '/wA=' })]
    expect(alice.partition).not.toBe(bob.partition)
    const openAgain = async ({ partition, offset }: typeof alice) => {
      await page.goto(`${url}#/message?topic=keys&partition=${partition}&offset=${offset}`)
      await button('Send again').click()
    }
    await openAgain(alice)
    await field('Key').fill('bob')
    await field('Value').press('Control+End')
    await page.keyboard.type('c')
    for (const encoding of ['base64', 'null', 'text']) await choice('Value as').selectOption(encoding)
    await button('Send').click()
    await shows(`Sent to keys, partition ${bob.partition}, offset 1`)
    expect((await broker.records('keys')).map(({ valueText }) => valueText)).toContain('a\r\nbc')

    await openAgain(bob)
    await choice('Value as').selectOption('text')
    await shows('These bytes are not UTF-8', dialog())
    expect(await choice('Value as').inputValue()).toBe('base64')
    await page.goto('about:blank')

    await callConsole(url, 'registerSchema', { subject: 'typed-value', type: 'AVRO', text: avroRecord('a').schema })
    await page.goto(`${url}#/messages?topic=keys`)
    await button('New message').click()
    await field('Value').fill('{"a": 1}')
    await field('Topic').fill('typed ')
    await button('Send').click()
    await shows('Sent to typed')
    expect((await broker.records('typed'))[0]?.valueDecoded).toEqual({ a: 1 })
  })

  test('"Send again" to a topic with another schema takes that schema, and an erased key and a blank header are not sent', async () => {
    for (const [topic, fields] of Object.entries({ first: 'a', second: 'b' })) {
      await create(topic)
      await callConsole(url, 'registerSchema', {
        subject: `${topic}-value`,
        type: 'AVRO',
        text: avroRecord(fields).schema,
      })
    }
    await callConsole(url, 'produce', { topic: 'first', value: '{"a": 1}', valueSchema: 'first-value' })
    await page.goto(`${url}#/message?topic=first&partition=0&offset=0`)
    await button('Send again').click()
    await button('Insert an example value').click()
    await field('Topic').fill('second')
    await button('Send').click()
    await shows('The value cannot be written with schema', dialog())
    await field('Value').fill('{"b": 2}')
    for (const text of ['typed', '']) await field('Key').fill(text)
    await button('Add header').click()
    await button('Send').click()
    await shows('Sent to second')
    const { records } = await callConsole(url, 'messages', { topic: 'second' })
    expect(records).toMatchObject([{ key: null, headerCount: 0, decoded: { value: { json: '{"b":2}' } } }])
  })

  test('the preview of a .proto file shows only the lines that were added to it', async () => {
    const proto = (more: string) => `syntax="proto3";\n\n// An order\nmessage Order\n{\n\tstring id=1;\n${more}}\n`
    await callConsole(url, 'registerSchema', { subject: 'proto', type: 'PROTOBUF', text: proto('') })
    await page.goto(`${url}#/schema?subject=proto`)
    await button('New version').click()
    await field('Schema').fill(proto('\tint32 a=2;\n\tint32 b=3;\n'))
    await button('Preview').click()
    await shows('The schema is valid', dialog())
    expect(await dialog().locator('ins, del').allTextContents()).toEqual(['+   int32 a = 2;\n', '+   int32 b = 3;\n'])
    await page.goto('about:blank')
  })

  test('an ACL is read as the command line reads it, a stray blank shows, and a filter finds a prefix', async () => {
    const acl = {
      principal: 'User:anna2',
      resourceType: 'topic',
      patternType: 'literal',
      permission: 'allow',
      operation: 'read',
      host: '*',
    } as const
    await withClient(broker, (cluster) =>
      createAcls(cluster, [
        { ...acl, resourceName: 'payments' },
        { ...acl, principal: 'User:invoice_generator', resourceName: 'invoices' },
        { ...acl, resourceName: 'pay', patternType: 'prefixed' },
        { ...acl, principal: 'User:bert ', resourceType: 'group', resourceName: 'audit\u00a0' },
      ]),
    )
    await page.goto(`${url}#/acls`)
    await shows('User:"bert " Stray blank Allow read "audit\\u00a0" Stray blank')
    await button('New ACL').click()
    await field('User').fill('user:anna ')
    await field('Name').fill('bill*')
    await field('Consumer group').fill('billing ')
    await inspect('acl-with-group')
    await button('Add 2 ACLs').click()
    await shows('Added 2 ACLs')
    expect((await callConsole(url, 'acls')).rows?.filter(({ principal }) => principal === 'User:anna')).toMatchObject([
      { resourceType: 'group', resourceName: 'billing', patternType: 'literal' },
      { resourceType: 'topic', resourceName: 'bill', patternType: 'prefixed' },
    ])
    await page.setViewportSize(phone)
    expect(await brokenWords(/User:\w+/g)).toEqual([])
    await page.setViewportSize(desktop)
    await field('Filter').fill('payments')
    await button('Delete: Allow User:anna2 read on topic payments').click()
    await shows('Another ACL still has the same effect', dialog())
    await button('Delete the ACL').click()
    await shows(/Change User:anna2 Allow read pay\* topic, by prefix \* EditDelete ?$/, table('ACLs'))
    await page.goto(`${url}#/users`)
    await page
      .getByRole('row', { name: /^anna –/ })
      .getByRole('link')
      .click()
    await shows(/^(?!.*anna2).*billing.*bill\*/, table('ACLs'))
  })

  test('the preview of a reset counts the finished jobs that run again', async () => {
    await create('mixed')
    await using queue = await openQueue(target('mixed'))
    await queue.addMany(Array.from({ length: 10 }, (_, value) => ({ value })))
    const worker = await work(
      { ...target('mixed'), group: 'mixers' },
      (job) => job.offset === 0 && job.retryAfter(3_600_000),
    )
    await expect.poll(() => queue.counts(), longWait).toMatchObject({ waiting: 0, running: 0, scheduled: 1 })
    await worker.stop()
    await page.goto(`${url}#/group?group=mixers`)
    await button('Reset offsets').click()
    await previewReset('1')
    await shows('mixed-0 0 1 9 finished jobs run again. 1 unfinished job is skipped', dialog())
    await page.goto('about:blank')
  })

  test('a found job has its whole id and the actions of its list, also beyond the list and without a worker', async () => {
    await create('invoices')
    const idOf = (n: number) => `invoice-2027-${String(n).padStart(6, '0')}-reminder`
    await using queue = await openQueue(target('invoices'))
    await queue.addMany(Array.from({ length: 250 }, (_, n) => ({ value: n, id: idOf(n) })))
    await queue.addMany(Array.from({ length: 1002 }, (_, n) => ({ value: n, id: `later-${n}`, delay: `${1000 + n}h` })))
    const find = async (text: string) => {
      await field('Job id').fill(text)
      await button('Find').click()
    }
    await page.goto(`${url}#/queues`)
    await link('invoices').click()
    await shows(/No worker has started yet.* Waiting 250 Running 0 Scheduled 1,002/)
    await inspect('queue-without-worker')
    await find(idOf(7))
    await shows(`invoices-0@7 ${idOf(7)} waiting`, table('Jobs with this id'))
    await find('invoices.scheduled-0@1001')
    await shows('invoices.scheduled-0@1001 later-1001 scheduled', table('Jobs with this id'))
    await find('later-1001')
    await button('Cancel invoices.scheduled-0@1001').click()
    await button('Cancel the job').click()
    await shows(/Only 1000 scheduled jobs could be searched.* None was found so far.*Cancelled the job/)

    await using _worker = await work({ ...target('invoices'), group: 'clerks' }, (job) =>
      job.reject(new Error('No address')),
    )
    await expect.poll(() => queue.counts(), longWait).toMatchObject({ failed: 250, scheduled: 1001 })
    await page.goto(`${url}#/queue?group=clerks`)
    await page.setViewportSize(phone)
    await shows(idOf(249), table('Failed jobs'))
    await page.setViewportSize(desktop)
    await find('invoices-0@8')
    await button('Stack of invoices-0@8').waitFor()
    await find(`${idOf(7)} `)
    await button('Retry invoices-0@7').waitFor()
    await inspect('found-failed-job')
    await button('Discard invoices-0@7').click()
    await button('Discard for good').click()
    await shows('Discarded 1 job')
    await find('later-1000')
    await button('Run now invoices.scheduled-0@1000').click()
    await button('Run the job').click()
    await shows('failed', table('Jobs with this id'))
  })

  test('"Run now" refuses a unique job whose id is held, and the job stays', async () => {
    await create('unique')
    await using queue = await openQueue(target('unique'))
    await using _worker = await work({ ...target('unique'), group: 'uniques' }, () => undefined)
    await queue.add(1, { id: 'report', unique: { for: '1h' } })
    await expect.poll(async () => (await queue.find('report')).heldUntil, longWait).toBeDefined()
    await queue.add(2, { id: 'report', unique: { for: '1h' }, delay: '2h' })
    await page.goto(`${url}#/queue?group=uniques&tab=scheduled`)
    await page.getByRole('button', { name: /^Run now/ }).click()
    await button('Run the job').click()
    await shows('Another unique job holds the id report', dialog())
    await expect(queue.runNow('report')).rejects.toThrow('Another unique job holds the id report')
    expect(await queue.counts()).toMatchObject({ scheduled: 1 })
  })

  test('uncommitted messages are marked, and Home points to a transaction that stays open', async () => {
    await create('money')
    const producer = new Kafka({ brokers: broker.brokers, logLevel: logLevel.NOTHING }).producer({
      transactionalId: 'teller',
      transactionTimeout: 600_000,
    })
    await producer.connect()
    onTestFinished(() => producer.disconnect())
    for (const end of ['commit', 'abort', undefined] as const) {
      const transaction = await producer.transaction()
      await transaction.send({ topic: 'money', messages: [{ value: end ?? 'neither', headers: { a: ['1', '2'] } }] })
      if (end) await transaction[end]()
    }
    await page.goto(`${url}#/messages?topic=money&uncommitted=on`)
    await shows(/Size open ?4 .* neither .* aborted ?2 .* abort \d+ B 0 0 .* commit/, table('Messages'))
    await inspect('uncommitted')
    await page.route('**/api/transactions', async (route) => {
      const answer = await callConsole(url, 'transactions')
      await route.fulfill({
        json: { ...answer, rows: answer.rows.map((row) => ({ ...row, ageMs: row.ageMs! + 540_000 })) },
      })
    })
    onTestFinished(() => page.unrouteAll({ behavior: 'wait' }))
    await link('Home').click()
    await shows(/^Home A transaction has been open for 9 min .* in money until teller ends it/)
  })

  test('the dialog of a fixture says what kafkajs cannot write', async () => {
    await create('headers')
    const headers = [
      { key: 'a', value: '1' },
      { key: 'b', value: null },
      { key: 'a', value: '2' },
    ]
    await write(broker, 'headers', [{ headers }])
    await page.goto(`${url}#/messages?topic=headers`)
    await button('Copy all as test fixture').click()
    await shows(/cannot send a header whose value is null.* in another order/, dialog())
  })

  test('a chart does not pass the rate of an earlier visit for the present one', async () => {
    await create('burst')
    await page.goto(`${url}#/overview?topic=burst`)
    await untilCharted('Messages written', () => write(broker, 'burst', Array(50).fill({ value: 'x' })))
    await page.goto('about:blank')
    // The first answer after a pause has the old samples, and no new one.
    const old = await callConsole(url, 'traffic', { topic: 'burst' })
    await page.route('**/api/traffic', (route) => route.fulfill({ json: { ...old, nowMs: old.nowMs + 9000 } }))
    onTestFinished(() => page.unrouteAll())
    await page.goto(`${url}#/overview?topic=burst`)
    await shows('Messages written per second – ')
  })
})
