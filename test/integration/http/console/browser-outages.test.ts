import { readFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { createTopics } from '../../../../src/client/engine/index.ts'
import { work } from '../../../../src/queue.ts'
import { until } from '../../../support/condition.ts'
import { callConsole, commit, withClient, write } from '../../../support/http/console.ts'
import { button, longWait, page, shows, useBrowser } from '../../../support/http/console-page.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'

/** The names in `screens.ts`, so that a new screen is covered too. Node cannot import that file. */
const screens = Array.from(
  readFileSync(new URL('../../../../src/http/console/page/screens.ts', import.meta.url), 'utf8').matchAll(
    /(\w+): \w+Screen\b/g,
  ),
  ([, name = '']) => name,
)
/** Each screen takes the parameters that it knows. They lead to empty lists where they can. */
const params = 'topic=orders&group=mailers&subject=none&text=nowhere&tab=waiting'
const ownParams: Record<string, string> = { message: '&partition=0&offset=0', group: '&group=billing' }
/** Words that claim health, an empty list or a finished search. */
const claim = /\b(?:is healthy|no trouble|searched all|No (?!majority)\w+|There is no \w+|Nothing is \w+|has no such)/g

let cluster: ClusterProcesses
let url: string
let httpPorts: number[]

const textOf = async (tab: Page) => (await tab.getByRole('main').innerText()).replace(/\s+/g, ' ')

async function claimsOf(tab: Page): Promise<string[]> {
  const empties = await tab.locator('.card.empty').allInnerTexts()
  return [...((await textOf(tab)).match(claim) ?? []), ...empties.filter((text) => text !== 'None was found so far.')]
}

describeWithPeer('chromium', 'the console in a browser during an outage', () => {
  useBrowser()
  beforeAll(async () => {
    const counts = { 'offsets.topic.num.partitions': 1, 'share.coordinator.state.topic.num.partitions': 1 }
    cluster = await ClusterProcesses.prepare({ config: { 'default.replication.factor': 3, ...counts } })
    httpPorts = await freePorts(3)
    await Promise.all(httpPorts.map((port, index) => cluster.launch(index + 1, { 'http.port': port }).whenServing()))
    url = `http://localhost:${httpPorts[0]}/`
    await withClient(cluster, async (client) => {
      const topic = (name: string, partitions: number, replicationFactor: number) => ({
        name,
        partitions,
        replicationFactor,
        configs: {},
      })
      await createTopics(client, [topic('orders', 3, 1), topic('emails', 1, 3)])
    })
    await write(
      cluster,
      'orders',
      Array.from({ length: 90 }, (_, n) => ({ partition: n % 3, value: `order ${n}` })),
    )
    await commit(cluster, ['billing'], 'emails', [0])
    await using _worker = await work(
      { bootstrapServers: cluster.bootstrapServers, topic: 'emails', group: 'mailers' },
      () => undefined,
    )
    const hasRead = async () => (await callConsole(url, 'queue', { group: 'mailers' })).topics[0]?.waiting === 0
    await until(hasRead, 'the group reads its topic', longWait.timeout, 100)
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  test('no screen claims health, an empty list or a finished search with a frozen node or an offline partition', async () => {
    expect(screens).toEqual(expect.arrayContaining(['home', 'acls']))
    const tabs = new Map<string, Page>()
    for (const screen of screens) {
      const tab = await page.context().newPage()
      onTestFinished(() => tab.close())
      tabs.set(screen, tab)
      await tab.goto(`${url}#/${screen}?${params}${ownParams[screen] ?? ''}`)
      await shows(/^(?!.*Loading…)./, tab.getByRole('main'))
    }
    const main = (screen: string) => tabs.get(screen)!.getByRole('main')
    const expectClaims = async () => {
      await shows('The cluster is healthy', main('home'))
      await shows(/searched all 90 offsets.* No message matches/, main('messages'))
      await shows('No transaction is open', main('transactions'))
      await shows('No job is waiting', main('queue'))
    }
    await expectClaims()

    onTestFinished(() => cluster.node(1).program.kill('SIGCONT'))
    cluster.node(1).program.kill('SIGSTOP')
    for (const [screen, tab] of tabs) {
      // No claim may outlast the banner even for a moment, so this is not polled.
      await shows('This node does not respond', tab.getByRole('alert').first())
      expect(
        [...(await claimsOf(tab)), ...(await tab.locator('.badge.good, .verdict.good').allInnerTexts())],
        screen,
      ).toEqual([])
    }
    await shows("The cluster's health is not known", main('home'))
    cluster.node(1).program.kill('SIGCONT')
    await expectClaims()

    await cluster.node(3).kill()
    for (const [screen, tab] of tabs) {
      await shows(/Node 3 is down.* offline/, tab.getByRole('main'))
      await expect.poll(() => claimsOf(tab), { ...longWait, message: screen }).toEqual([])
    }
    await shows('On disk At least', main('cluster'))
    await shows('All replicas on disk At least', main('overview'))
    await shows(/Node 3 127\.0\.0\.1:\d+ Down/, main('home'))
  }, 300_000)

  test('a search that has left out an offline partition goes on saying so, and its tail shows no old message as new', async () => {
    await cluster.node(3).kill()
    const leaders = async () =>
      (await callConsole(url, 'topic', { topic: 'orders' })).partitions.map(({ leader }) => leader)
    await expect.poll(leaders, longWait).toContain(-1)
    const partition = (await leaders()).indexOf(-1)
    await page.goto(`${url}#/messages?topic=orders&text=order`)
    const warning = `Partitions that could not be read are left out: ${partition}`
    await shows(new RegExp(`${warning}.* 50 messages`))
    await cluster.launch(3, { 'http.port': httpPorts[2]! }).whenServing()
    await shows(/^(?!.*is down)/)
    await button('Load older').click()
    await shows(new RegExp(`${warning}.* 60 messages, newest first · searched 60 offsets`))
    await Promise.all([page.waitForResponse('**/api/messages'), button('Live tail').click()])
    await write(cluster, 'orders', [{ partition, value: 'order of today' }])
    await shows(/ 61 messages.* order of today/)
    await button('Search').click()
    await button('Load older').click()
    await shows(/^(?!.*left out).* 91 messages, newest first · searched all 91 offsets/)
  })

  test('a frozen node that does not serve the page ends the claim of health too', { tags: 'long' }, async () => {
    await page.goto(url)
    await shows('The cluster is healthy')
    cluster.node(2).program.kill('SIGSTOP')
    await shows(/^(?!.*is healthy).*Node 2 is down/)
    cluster.node(2).program.kill('SIGCONT')
    await shows('The cluster is healthy')
  })
})
