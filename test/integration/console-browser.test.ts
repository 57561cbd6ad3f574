import { join } from 'node:path'
import { runInNewContext } from 'node:vm'
import { AxeBuilder } from '@axe-core/playwright'
import { Kafka, logLevel } from 'kafkajs'
import type { Browser, Locator, Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest'
import { type Broker, startBroker } from '../../src/index.ts'
import { launchBrowser } from '../support/browser.ts'
import { ClusterProcesses } from '../support/cluster-processes.ts'
import { callConsole, commit, write } from '../support/console.ts'
import { freePorts } from '../support/free-ports.ts'
import { describeWithPeer } from '../support/peers.ts'
import { rookery } from '../support/rookery-process.ts'

/** A folder for pictures of every screen. docs/images has some of them. */
const pictures = process.env.ROOKERY_PICTURES
const desktop = { width: 1120, height: 680 }
const phone = { width: 360, height: 740 }
const patiently = { timeout: 60_000 }
const hostile = `<img src=x onerror=alert(1)>"'\\"</script>&a=%#/../\${1}`

let browser: Browser
let page: Page
let broker: Broker
let url: string
const incidents: string[] = []

const button = (name: string) => page.getByRole('button', { name, exact: true })
const link = (name: string) => page.getByRole('link', { name, exact: true })
const field = (name: string) => page.getByRole('textbox', { name, exact: true }).last()
const table = (name: string) => page.getByRole('region', { name, exact: true })
const dialog = () => page.getByRole('dialog')

async function shows(text: string | RegExp, where = page.getByRole('main')): Promise<void> {
  await expect.poll(async () => (await where.allInnerTexts()).join(' ').replace(/\s+/g, ' '), patiently).toMatch(text)
}

/** Reaches a control with Tab alone. */
async function tabTo(target: Locator): Promise<void> {
  await target.waitFor()
  for (let presses = 0; (await target.and(page.locator(':focus')).count()) === 0; presses++) {
    expect(presses).toBeLessThan(60)
    await page.keyboard.press('Tab')
  }
}

async function press(target: Locator): Promise<void> {
  await tabTo(target)
  await page.keyboard.press('Enter')
}

/** Checks the screen with axe: dark on a phone, then light on a desktop. */
async function inspect(name: string): Promise<void> {
  for (const [colorScheme, size] of [
    ['dark', phone],
    ['light', desktop],
  ] as const) {
    await page.emulateMedia({ colorScheme })
    await page.setViewportSize(size)
    if (pictures !== undefined)
      await page.screenshot({
        path: join(pictures, `console-${name}${size === phone ? '-phone' : ''}.png`),
        caret: 'initial',
      })
    // The legacy mode saves opening a second page. It differs only for frames.
    const { violations } = await new AxeBuilder({ page })
      .setLegacyMode()
      .options({ resultTypes: ['violations'], preload: false })
      .analyze()
    expect
      .soft(
        violations.map(({ id, nodes }) => `${id}: ${nodes[0]?.html}`),
        `${name}, ${colorScheme}`,
      )
      .toEqual([])
    const overflows =
      '[...document.querySelectorAll("html, dialog")].some((each) => each.scrollWidth > each.clientWidth)'
    expect.soft(await page.evaluate(overflows), `${name} is wider than ${size.width}`).toBe(false)
  }
}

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
  beforeAll(async () => {
    broker = await startBroker({
      topics: [
        { name: 'orders', partitions: 3, configs: { 'retention.ms': 86_400_000 } },
        'payments',
        '__proto__',
        'w'.repeat(249),
      ],
      config: { 'log.segment.bytes': 2 ** 28, 'http.password': 'sesame', 'group.initial.rebalance.delay.ms': 0 },
    })
    url = await broker.console()
    await write(broker, 'orders', orders(0, 60))
    await commit(broker, ['billing', 'shipping'], 'orders', [20, 15, 8])
    browser = await launchBrowser()
    const context = await browser.newContext({
      viewport: desktop,
      httpCredentials: { username: 'me', password: 'sesame' },
      permissions: ['clipboard-read', 'clipboard-write'],
    })
    page = await context.newPage()
    page.on('pageerror', (error) => incidents.push(error.message))
    page.on('console', (line) => /Content Security|Trusted/.test(line.text()) && incidents.push(line.text()))
  })
  afterEach(() => expect(incidents.splice(0)).toEqual([]))
  afterAll(() => Promise.all([browser?.close(), broker?.stop()]))

  test('topics, partitions and settings, by keyboard', async () => {
    await page.goto(url)
    await shows('orders In sync 3 1 60')
    await inspect('topics')
    await press(button('New topic'))
    await page.keyboard.type('returns')
    await inspect('new-topic')
    await page.keyboard.press('Enter')
    await link('returns').waitFor()
    await press(link('orders'))
    await press(link('Partitions'))
    await shows('Partition 2 Node 1 1 0 20')
    await inspect('partitions')
    await press(link('Settings'))
    await shows(/86400000 1 d This topic.*256 MiB Set at start log.segment.bytes.*delete Default/)
    await inspect('settings')
    await page.goto(`${url}#/broker?id=1`)
    await shows('Node 1')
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
    await shows('12 messages')
    await inspect('messages')
    await press(button('Offset 18 of partition 1'))
    expect(await dialog().textContent()).toContain('{\n  "order": 1055,\n  "status": "refunded",')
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
    await shows(`${hostile} ${hostile} \\u202e`)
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
    await runInNewContext(`(async () => { ${await page.evaluate('navigator.clipboard.readText()')} })()`, {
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
    await inspect('group')
    await press(button('Reset offsets'))
    await press(button('Preview'))
    await shows('orders-1 15 0 Reads 15 again', dialog())
    expect((await callConsole(url, 'group', { group: 'billing' }, { authorization: 'Bearer sesame' })).lag).toBe(47)
    await inspect('reset')
    await press(button('Reset 3 partitions'))
    await shows('Lag 90')
    await page.getByLabel('Read-only').check()
    await button('Reset offsets').waitFor({ state: 'detached' })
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
        .poll(async () => (await callConsole(each, 'messages', { topic: 'single' })).records.length, patiently)
        .toBe(9)
      await expect
        .poll(async () => (await callConsole(each, 'groups')).rows.map(({ lag }) => lag), patiently)
        .toEqual([6, 6, 6])
    }

    await cluster.node(3).kill()
    await expect
      .poll(async () => (await callConsole(urls[0]!, 'status')).problems, patiently)
      .toContain('Node 3 is down')
    await page.goto(`${urls[0]}#/cluster`)
    await shows(
      /1 partition has no leader.*Node 3 Down.*Leader.*single-\d No leader.*orders-0 A replica is out of sync/,
    )
    await inspect('cluster')
    await page.goto(`${urls[0]}#/messages?topic=single`)
    await shows(/cannot be read now.*6 messages/)

    await cluster.node(2).kill()
    await link('Topics').click()
    await shows(/no controller is known.*single \d offline/)
    await link('Cluster').click()
    await shows(/majority.*Controller None/)
  })
})
