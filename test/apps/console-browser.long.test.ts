import { expect, test } from 'vitest'
import { startBroker } from '../../src/index.ts'
import { callConsole } from '../support/http/console.ts'
import { button, dialog, field, page, shows, table, useBrowser } from '../support/http/console-page.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'
import { appTimeoutMs, startJava } from './programs.ts'
import { registryTopics, runRegistryClients } from './registry-clients.ts'

describeWithPeer('apps', 'the clients of others', () => {
  describeWithPeer('chromium', 'on the screens of the console', () => {
    useBrowser()

    test("Java's share consumer is a queue's worker, whose jobs are paused and cancelled", {
      timeout: 2 * appTimeoutMs,
    }, async () => {
      await using broker = await startBroker({
        topics: ['events'],
        groups: { workers: { 'share.auto.offset.reset': 'earliest' } },
      })
      await using folder = await temporaryFolder()
      const url = await broker.console()
      const add = () => broker.produce('events', [{ value: 'one' }, { value: 'two' }, { value: 'three' }])
      const confirm = async (opener: string, verb: string) => {
        await button(opener).click()
        await button(verb).click()
      }
      await add()
      await using _member = startJava('java-groups', folder.path, ['Member', broker.bootstrapServers])
      await page.goto(`${url}#/queues`)
      await shows(/workers events 1 0 0 0 0 3 /, table('Queues'))
      await page.goto(`${url}#/queue?group=workers&tab=waiting`)
      await confirm('Pause', 'Pause the queue')
      await shows('Paused Resume')
      await add()
      await shows(/events-0@3 one .* events-0@5 three/, table('Waiting jobs'))
      await confirm('Cancel events-0@3', 'Cancel the job')
      await shows('Waiting 2 ')
      // The same program reads the topic with a consumer group too.
      await button('Clear the waiting jobs').click()
      await shows('other groups would lose its jobs too: readers', dialog())
      await button('Close').click()
      await confirm('Resume', 'Resume the queue')
      await shows(/Waiting 0 Running 0 .* Done 5 No job is waiting/)
    })

    test("the records of Confluent's serializers are listed as JSON, and sent again in a form that they read", {
      timeout: 2 * appTimeoutMs,
    }, async () => {
      await using broker = await startBroker({ schemaRegistry: true, topics: registryTopics })
      await Promise.all([runRegistryClients('node', broker, 'write'), runRegistryClients('python', broker, 'write')])
      const url = await broker.console()
      const topics = registryTopics.filter((topic) => !topic.startsWith('kafkajs'))
      const value = { id: 8, customer: { name: 'edited' } }
      for (const topic of topics) {
        await page.goto(`${url}#/messages?topic=${topic}`)
        await shows(`{ "id": 7, "customer": { "name": "${topic.split('-')[0]}" } }`, table('Messages'))
        await button('Offset 0 of partition 0').click()
        await button('Send again').click()
        await field('Value').fill(JSON.stringify(value))
        await button('Send').click()
        await shows(`Sent to ${topic}`)
        await callConsole(url, 'emptyTopic', { topic, ends: [{ partition: 0, endOffset: 1 }] })
      }
      expect(await runRegistryClients('python', broker, 'read', topics)).toEqual(
        topics.map((topic) => ({ reader: 'python', topic, value })),
      )
    })
  })
})
