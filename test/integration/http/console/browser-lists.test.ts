import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { deleteRecords } from '../../../../src/client/engine/index.ts'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { callConsole, commit, withClient, write } from '../../../support/http/console.ts'
import {
  button,
  choice,
  dialog,
  field,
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

const create = (topic: string) => callConsole(url, 'createTopic', { topic })
const numbered = (count: number) => Array.from({ length: count }, (_, n) => ({ value: `n${n}` }))
const cell = (offset: number, column: number) =>
  page
    .getByRole('row')
    .filter({ has: button(`Offset ${offset} of partition 0`) })
    .getByRole('cell')
    .nth(column)

describeWithPeer('chromium', "the console's lists in a browser", () => {
  useBrowser('Asia/Kathmandu')
  beforeAll(async () => {
    broker = await startBroker()
    url = await broker.console()
  })
  afterAll(() => broker?.stop())

  test('the text of a key, a value or a column, copied from the page, finds its message', async () => {
    const texts = [
      'C:\\data\\in.csv',
      'two\nlines',
      'tab\tand  blanks',
      'say "hi"',
      'bell\u0007\b',
      'a\\u0041',
      ' padded ',
      'Müller\u00a0😀',
      `long ${'x y '.repeat(80)}`,
    ]
    const records = [
      ...texts.flatMap((text, n) => [
        { key: `${n}${text}`, value: `${n}${text}` },
        { key: JSON.stringify({ text }, null, 1), value: { text } },
      ]),
      { key: '{"id": 7}', value: '{"text" : "\\u0041\\/b", "list":[ 1,2 ]}' },
      { keyBase64: Buffer.alloc(20, 255).toString('base64'), valueBase64: '/wAB' },
    ]
    await create('copied')
    await write(broker, 'copied', records)
    for (const [columns, column, label] of [
      ['', 3, 'key'],
      ['', 4, 'text'],
      ['text', 4, 'text'],
    ] as const) {
      await page.goto(`${url}#/messages?topic=copied&columns=${columns}`)
      await shows(`Key ${columns || 'Value'} Size`, table('Messages'))
      for (const offset of records.keys()) {
        // A field of one line gets a space for each line break that is pasted.
        const copied = (await cell(offset, column).innerText()).replaceAll('\n', ' ')
        if (copied === '–') continue
        const found = await callConsole(url, 'messages', { topic: 'copied', [label]: copied })
        expect
          .soft(
            found.records.map((record) => record.offset),
            `${label} ${copied}`,
          )
          .toContain(offset)
        expect.soft(found.records.length, `${label} ${copied}`).toBeLessThan(3)
      }
    }
  })

  test('beside an error there is no claim about the list, and a deleted topic has no buttons', async () => {
    await create('gone')
    await page.goto(`${url}#/messages?topic=gone&where=a~1`)
    await shows(/Delete .*Fields, at "~1"(?!.*(None was found|0 messages))/)
    await callConsole(url, 'deleteTopic', { topic: 'gone' })
    await page.goto(`${url}#/messages?topic=gone`)
    await shows(/^Topic gone Messages (?!.*None was found).*gone/i)
  })

  test('a tail drops the messages that are deleted', async () => {
    await create('emptied')
    await write(broker, 'emptied', numbered(60))
    await page.goto(`${url}#/messages?topic=emptied`)
    await shows('10 offsets left')
    await button('Live tail').click()
    await callConsole(url, 'emptyTopic', { topic: 'emptied' })
    await shows(/0 messages.* No messages\. ?$/)
  })

  test('a tail marks the gap to a list that has dropped its newest rows', { tags: 'long' }, async () => {
    await create('long')
    await write(broker, 'long', numbered(600))
    await page.goto(`${url}#/messages?topic=long`)
    for (let left = 550; left > 0; left -= 50) {
      await shows(` ${left} offsets left`)
      await button('Load older').click()
    }
    await button('Offset 0 of partition 0').waitFor()
    await button('Live tail').click()
    await write(broker, 'long', [{ value: 'new' }])
    await shows(
      / 600 0 \S+ \S+ null new 3 B Messages are left out here\. Press Search to load them\. 499 0 /,
      table('Messages'),
    )
  })

  test('deleted messages are no lag, and a reset does not claim to skip them', async () => {
    await create('cut')
    await write(broker, 'cut', numbered(180))
    await commit(broker, ['cutters'], 'cut', [0])
    await withClient(broker, (cluster) => deleteRecords(cluster, [{ topic: 'cut', partition: 0, beforeOffset: 50 }]))
    await page.goto(`${url}#/groups`)
    await shows('cutters Empty cut 130')
    await link('cutters').click()
    await shows(/Lag 130 .* cut-0 – 0 180 130/)
    await button('Reset offsets').click()
    await button('Preview').click()
    await shows('cut-0 0 50 None', dialog())
    await choice('Move to').selectOption('')
    await field('Position').fill('13:30')
    await button('Preview').click()
    await shows('A time needs its date', dialog())
    await field('Position').fill('60')
    await button('Preview').click()
    await shows('Skips 10', dialog())
    await button('Reset 1 partition').click()
    await shows('Lag 120')
  })

  test('Columns keeps what is typed in the search, and a link to a message opens none of a new topic', async () => {
    await create('kept')
    await write(broker, 'kept', [{ value: { a: 1 } }])
    await page.goto(`${url}#/messages?topic=kept`)
    await field('Text').fill('typed')
    await button('Columns').click()
    await field('Columns').fill('a')
    await button('Show columns').click()
    await shows('Key a Size', table('Messages'))
    expect(await field('Text').inputValue()).toBe('typed')
    await button('Offset 0 of partition 0').click()
    const address = await dialog().getByRole('link').first().getAttribute('href')
    await callConsole(url, 'deleteTopic', { topic: 'kept' })
    await create('kept')
    await write(broker, 'kept', [{ value: 'another' }])
    await page.goto(url + address)
    await shows('so this is another topic')
  })

  test('Delete spares a new topic while the list still shows the messages of the old one', async () => {
    await create('stale')
    await write(broker, 'stale', [{ value: 'junk' }])
    await page.goto(`${url}#/messages?topic=stale`)
    await shows('null junk')
    await callConsole(url, 'deleteTopic', { topic: 'stale' })
    await create('stale')
    await button('Delete topic').click()
    await shows('stale was deleted and created again', dialog())
    await field('Type the name to confirm').fill('stale')
    await button('Delete the topic').click()
    await shows('so this is another topic', dialog())
  })

  test("an uneven spread of leaders is a remark below the verdict, and the node's times are in the browser's zone", async () => {
    const remark = {
      summary: 'Node 1 leads all since 2026-01-04T03:15:00.000Z',
      advice: [],
      isCritical: false,
      topics: [],
    }
    const json = { ...(await callConsole(url, 'cluster')), remarks: [remark] }
    await page.route('**/api/cluster', (route) => route.fulfill({ json }))
    onTestFinished(() => page.unrouteAll())
    await page.goto(url)
    await shows(/The cluster is healthy .* Node 1 leads all since 2026-01-04 09:00:00/)
    await page.goto(`${url}#/broker`)
    await shows(/^Node 1 Log directories .* free of/)
  })

  test("an application with a broker's client id is listed as a client", async () => {
    const admin = new Kafka({ brokers: broker.brokers, clientId: 'broker-7', logLevel: logLevel.NOTHING }).admin()
    onTestFinished(() => admin.disconnect())
    const listed = async () => {
      await admin.listTopics()
      return (await callConsole(url, 'clients')).clients
    }
    await expect.poll(listed, longWait).toContainEqual(expect.objectContaining({ clientId: 'broker-7', isOwn: false }))
  })
})
