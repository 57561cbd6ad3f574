import { createHash } from 'node:crypto'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { type Broker, startBroker } from '../../../../src/index.ts'
import { callConsole, commit, write } from '../../../support/http/console.ts'
import {
  brokenWords,
  button,
  choice,
  dialog,
  field,
  hostile,
  inspect,
  link,
  longWait,
  page,
  press,
  shows,
  table,
  tabTo,
  useBrowser,
} from '../../../support/http/console-page.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { avroRecord, RegistryClient } from '../../../support/schemas/registry.ts'

let broker: Broker
let registry: RegistryClient
let url: string

const check = (name: string) => page.getByRole('checkbox', { name, exact: true })
const expectNoMarkup = async () => expect(await page.getByRole('main').locator('img, script').count()).toBe(0)

function orderEvent(n: number) {
  const hex = createHash('md5').update(String(n)).digest('hex')
  const eventId = hex.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  const [name, country] = ['Anna Berg/DE', 'Bashir Noor/GB', 'Chen Wei/SG', 'Dolores Vega/ES'][n % 4]!.split('/')
  const value = {
    eventId,
    status: ['paid', 'shipped', 'refunded'][n % 3],
    customer: { name, country },
    amount: ((n * 3719) % 20_000) / 100,
    items: [{ sku: 'tea' }, { sku: 'cup' }],
  }
  return { partition: n % 3, timestamp: Date.now() - (40 - n) * 1371, key: `order-${1000 + n}`, value }
}

describeWithPeer('chromium', 'fields, schemas and ACLs in a browser', () => {
  useBrowser()
  beforeAll(async () => {
    broker = await startBroker({ schemaRegistry: true, topics: ['orders:3', 'markup', 'sales', 'shapes'] })
    registry = new RegistryClient(broker.schemaRegistryUrl)
    url = await broker.console()
  })
  afterAll(() => broker?.stop())

  test('fields become columns and are filtered on, by keyboard', { tags: 'long' }, async () => {
    await write(
      broker,
      'orders',
      Array.from({ length: 40 }, (_, n) => orderEvent(n)),
    )
    await page.goto(`${url}#/messages?topic=orders`)
    await shows('40 messages')
    await press(button('Columns'))
    for (const name of ['status', 'customer.name', 'amount']) {
      await tabTo(check(name))
      await page.keyboard.press('Space')
    }
    await inspect('choose-columns')
    await page.keyboard.press('Enter')
    await shows(/Key status customer.name amount Size .* order-1039 paid Dolores Vega 50.41/)
    await field('Fields').fill('amount >')
    await page.keyboard.press('Enter')
    await shows('Fields, at the end: expected a number', page.getByRole('alert'))
    await page.keyboard.type(' 100 and status != refunded\n')
    const expected = Array.from({ length: 40 }, (_, n) => orderEvent(n).value).filter(
      ({ amount, status }) => amount > 100 && status !== 'refunded',
    )
    await shows(`${expected.length} messages, newest first · searched all 40 offsets`)
    await inspect('columns')
    await button('amount').click()
    await shows(` ${Math.max(...expected.map(({ amount }) => amount))} `, page.getByRole('row').nth(1))

    await page.goto(`${url}#/topics`)
    await link('orders').click()
    await shows(/40 messages.* customer.name /)
    await button('Columns').click()
    await button('Show the whole value').click()
    await shows('Key Value Size')
  })

  test('markup in the name and the value of a field stays text', async () => {
    await write(broker, 'markup', [{ value: { pad: 'x'.repeat(3000), [hostile]: hostile } }, { value: 'plain' }])
    await page.goto(`${url}#/messages?topic=markup`)
    await shows('2 messages')
    await button('Columns').click()
    const quoted = JSON.stringify(hostile)
    await check(quoted).check()
    await expectNoMarkup()
    await button('Show columns').click()
    await field('Fields').fill(`${quoted} = ${quoted}`)
    await button('Search').click()
    await shows('1 message,')
    await shows(`${quoted} Size`, table('Messages'))
    await shows(`null ${hostile} `, table('Messages'))
    await page.goto(`${url}#/messages?topic=markup&columns=${encodeURIComponent(hostile)}`)
    await shows('Columns, at "<img src=x', page.getByRole('alert'))
    await expectNoMarkup()
  })

  test('a new message starts from the schema, and "Send again" edits JSON or keeps the bytes', async () => {
    const fields = [
      { name: 'item', type: 'string' },
      { name: 'count', type: 'long', default: 1 },
    ]
    const schemaOf = (...more: object[]) => ({
      schema: JSON.stringify({ type: 'record', name: 'Sale', fields: [...fields, ...more] }),
    })
    const id = await registry.register('sales-value', schemaOf())
    await page.goto(`${url}#/messages?topic=sales`)
    await button('New message').click()
    await expect.poll(() => field('Value').inputValue(), longWait).toBe('{\n  "item": "",\n  "count": 1\n}')
    await inspect('send-schema')
    await field('Value schema').fill(hostile)
    await shows(`There is no subject or schema id ${hostile}`, dialog())
    await field('Value schema').fill('sales-value')
    await field('Value').fill(JSON.stringify({ [hostile]: 1 }))
    await button('Send').click()
    await shows(`Field ${hostile} is not in the schema`, dialog())
    await expectNoMarkup()
    await field('Value').fill(`{"item": ${JSON.stringify(hostile)}, "count": 9007199254740993}`)
    await button('Send').click()
    await shows('1 message,') // or it could be encoded with the next version

    await registry.register('sales-value', schemaOf({ name: 'gift', type: 'boolean', default: false }))
    for (const edit of [undefined, '{"item": "tea"}']) {
      await button('Offset 0 of partition 0').click()
      await button('Send again').click()
      await shows(`Decoded with Avro schema ${id}`, dialog())
      expect(await field('Value').inputValue()).toContain('"count": 9007199254740993')
      if (edit) await field('Value').fill(edit)
      await button('Send').click()
      await shows(edit ? '3 messages' : '2 messages')
    }
    const [first, again, edited] = (await broker.records('sales')).map(({ value }) => value)
    expect(again).toEqual(first)
    expect(edited).toEqual(Buffer.from([0, 0, 0, 0, id, 6, ...Buffer.from('tea'), 2]))
  })

  test('an edited Protobuf message keeps its message type', async () => {
    const schema = 'syntax = "proto3"; message Circle { int32 size = 1; } message Square { int32 size = 1; }'
    const id = await registry.register('shapes-value', { schemaType: 'PROTOBUF', schema })
    await callConsole(url, 'produce', {
      topic: 'shapes',
      value: { size: 1 },
      valueSchema: `${id}`,
      valueMessage: 'Square',
    })
    await page.goto(`${url}#/message?topic=shapes&partition=0&offset=0`)
    await button('Send again').click()
    expect(await choice('Value message').inputValue()).toBe('Square')
    await field('Value').fill('{"size": 5}')
    await button('Send').click()
    await shows('Sent to shapes')
    expect((await broker.records('shapes'))[1]?.value).toEqual(Buffer.from([0, 0, 0, 0, id, 2, 2, 8, 5]))
  })

  test('a schema is previewed, registered, given a level, and deleted in two steps', async () => {
    const path = `/subjects/${encodeURIComponent(hostile)}/versions`
    const preview = async (text: string, verdict: string | RegExp) => {
      await field('Schema').fill(text)
      await press(button('Preview'))
      await shows(verdict, dialog())
    }
    await page.goto(`${url}#/schemas`)
    await press(button('New schema'))
    await page.keyboard.insertText(hostile)
    await preview(hostile, 'Invalid schema')
    await preview(avroRecord('a').schema, 'will be the only version')
    expect(await registry.error(`GET ${path}`)).toMatch(/^40401/)
    await page.keyboard.press('Enter')
    await shows(`Subject ${hostile}`)

    await button('New version').click()
    await button('Preview').click()
    await shows('Version 1 has this schema already', dialog())
    await button('Add reference').click()
    await field('Reference 1').fill(hostile)
    await field('Subject 1').fill(`${hostile}!`)
    await button('Preview').click()
    await shows(`The reference '<img src=x`, dialog())
    await button('Remove reference 1').click()
    const next = JSON.stringify({ ...JSON.parse(avroRecord('a b').schema), doc: hostile })
    await preview(next, /\+ "doc": "<img .* rejects this schema.*cannot read data of version 1/)
    expect(await button('Register').count()).toBe(0)
    await inspect('new-version')
    await expectNoMarkup()
    await button('Close').click()
    await button('Discard it').click()

    await button('Edit compatibility').click()
    await choice('Level').selectOption('FORWARD')
    await button('Change the level').click()
    await shows('Compatibility FORWARD')
    await button('New version').click()
    await preview(next, 'passes the subject')
    await button('Register').click()
    await shows('Version 2 · id')

    await button('Delete version').click()
    await shows(`This deletes version 2 of ${hostile}`, dialog())
    await button('Delete the version').click()
    await button('Delete version permanently').click()
    await shows('can never be decoded again', dialog())
    expect(await button('Delete the version').isDisabled()).toBe(true)
    await field('Type the name to confirm').fill(hostile)
    await inspect('delete-version')
    expect(await registry.call(`GET ${path}?deleted=true`)).toEqual([1, 2])
    await button('Delete the version').click()
    await shows('Version 1 · id')
    expect(await registry.call(`GET ${path}?deleted=true`)).toEqual([1])
    for (const name of ['Delete subject', 'Delete permanently the subject']) {
      await button(name).click()
      await field('Type the name to confirm').fill(hostile)
      await page.keyboard.press('Enter')
    }
    await button('New schema').waitFor()
    expect(await registry.error(`GET ${path}?deleted=true`)).toMatch(/^40401/)
  })

  test('ACLs are added, edited and deleted with a preview and a login, but not in read-only mode', async () => {
    await using secured = await startBroker({
      schemaRegistry: true,
      config: { 'allow.everyone.if.no.acl.found': true },
      security: {
        users: { admin: { password: hostile, superUser: true }, shop: 'sesame' },
        allow: [{ user: 'admin', cluster: true, operations: ['alter'] }],
      },
    })
    const address = await secured.console()
    const logIn = async (user: string, password: string) => {
      await field('Your user').fill(user)
      await page.getByLabel('Your password or token').fill(password)
      await page.keyboard.press('Enter')
    }
    await page.goto(`${address}#/acls`)
    await press(button('New ACL'))
    await page.keyboard.insertText(hostile)
    await choice('Resource').selectOption('group')
    await field('Name').fill(hostile)
    await check('describe').check()
    await shows(`+ Allow User:${hostile} read on group ${hostile} + Allow`, dialog())
    await shows(`Without an ACL, everyone may use group ${hostile}`, dialog())
    await logIn('shop', 'sesame')
    await shows('User:shop needs Alter on the cluster', dialog())
    await inspect('new-acl')
    await expectNoMarkup()
    await check('Keep it until I sign out or reload').check()
    await logIn('admin', hostile)
    await shows('Added 2 ACLs')

    await button(`Edit: Allow User:${hostile} read on group ${hostile}`).click()
    await field('Host').fill(hostile)
    await shows(`Host ${hostile}: expected an IP address`, dialog())
    expect(await button('Change the ACL').isDisabled()).toBe(true)
    await field('Host').fill('10.0.0.0/8')
    await choice('Permission').selectOption('deny')
    await shows(/- Allow User:.* \+ Deny User:.*, from 10.0.0.0\/8/, dialog())
    await button('Change the ACL').click()
    await shows('Changed the ACL')
    await button(`Delete: Allow User:${hostile} describe on group ${hostile}`).click()
    await button('Delete the ACL').click()
    const groupAcls = async () =>
      (await callConsole(address, 'acls')).rows?.filter((acl) => acl.resourceType === 'group')
    await expect
      .poll(groupAcls, longWait)
      .toMatchObject([{ permission: 'deny', host: '10.0.0.0/8', resourceName: hostile }])
    await button('Delete: Allow User:admin alter on the cluster').click()
    await shows(/Everyone may then use the cluster.*can lock out/, dialog())
    await page.keyboard.press('Escape')
    expect(await page.evaluate('JSON.stringify([localStorage, sessionStorage, location.href])')).not.toContain('img')

    await callConsole(address, 'registerSchema', {
      subject: 's',
      type: 'AVRO',
      text: '"int"',
      user: 'admin',
      password: hostile,
    })
    await page.getByLabel('Read-only').check()
    for (const [screen, text] of [
      ['acls', 'Deny'],
      ['schemas', 'Avro'],
      ['schema?subject=s', 'Version 1 · id'],
    ] as const) {
      await page.goto(`${address}#/${screen}`)
      await shows(text)
      expect(await page.getByRole('button', { name: /^(New|Delete|Edit)/ }).count(), screen).toBe(0)
    }
  })

  test('names stay whole at 1,360 px, and the cluster opens on its nodes', async () => {
    const topics = [
      'com.example.payments.transaction_authorized.v2',
      'inventory-warehouse-stock-level-changed',
      'customer_profile_updates_compacted',
    ]
    const group = 'fraud_detection_realtime_scoring_service'
    for (const topic of topics) {
      await callConsole(url, 'createTopic', { topic })
      await commit(broker, [group, 'billing-invoice-generation-worker'], topic, [0])
    }
    const size = page.viewportSize()!
    onTestFinished(() => page.setViewportSize(size))
    await page.setViewportSize({ width: 1360, height: 800 })
    for (const screen of ['topics', 'groups', `group?group=${group}`]) {
      await page.goto(`${url}#/${screen}`)
      await shows(topics[0]!, page.getByRole('table'))
      expect.soft(await brokenWords(/[^\s,]+/g), screen).toEqual([])
    }
    await page.goto(`${url}#/cluster`)
    await page.getByRole('figure').first().waitFor()
    expect(await page.getByRole('figure').locator('.empty').count()).toBe(0)
    await shows(/Nodes .* Traffic Messages written per second \d/)
  })
})
