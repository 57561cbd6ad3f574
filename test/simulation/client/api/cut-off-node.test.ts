import { describe, expect, test } from 'vitest'
import { deleteTopics } from '../../../../src/client/engine/index.ts'
import { workOn } from '../../../../src/client/queue/worker.ts'
import { type CutStage, onCutStage } from './cut-stage.ts'

async function consume({ client }: CutStage, topics: string | RegExp = 'orders', servers?: string) {
  const seen: (string | null)[] = []
  const options = { group: 'billing', topics, from: 'earliest', onError: () => undefined } as const
  const consumer = await (await client(servers)).consume(options, ({ valueText }) => void seen.push(valueText))
  return { seen, consumer }
}

describe('while the first bootstrap server is cut off from its cluster', () => {
  test.each(['s1,s2,s3', 's1'])('a new consumer of %s reads from the new leader', (servers) =>
    onCutStage(async (stage) => {
      await stage.cutOff()
      const { seen } = await consume(stage, 'orders', servers)
      await stage.write('a')
      await stage.until(() => seen.includes('a'), 3000)
    }),
  )

  test('a new worker gets jobs from the new leader', () =>
    onCutStage(async ({ cutOff, platformOf, write, until }) => {
      const options = { bootstrapServers: 's1,s2,s3', topic: 'orders', group: 'mailers' }
      await (await workOn(platformOf('app'), options, () => undefined)).stop()
      await cutOff()
      let count = 0
      await workOn(platformOf('app'), options, () => void count++)
      await write('a')
      await until(() => count === 1, 6000)
    }))

  test('a topic that was created since is found, by name and by a pattern', () =>
    onCutStage(async (stage) => {
      await stage.cutOff()
      const { seen } = await consume(stage, /^new/)
      await stage.create('news', [2, 3])
      await stage.write('a', 'news')
      expect(await (await stage.tool()).topic('news')).toMatchObject({ name: 'news' })
      await stage.until(() => seen.includes('a'))
    }))

  test('a consumer that reaches no other node has no lag of 0', () =>
    onCutStage(async (stage) => {
      await stage.write('a')
      const { consumer } = await consume(stage)
      await stage.until(() => consumer.status().lag === 0)
      stage.network.partition(['app'], ['s2', 's3'])
      await stage.cutOff()
      await stage.write('b')
      for (let i = 0; i < 600; i++, await stage.wait(100)) expect(consumer.status().lag).toBeNull()
      stage.network.healAll()
      await stage.until(() => consumer.status().lag === 0, 60_000)
    }))

  test('a transaction finds the new coordinator of its group', () =>
    onCutStage(async ({ create, placeCoordinator, client, write, read, until, cutOff }) => {
      await create('in', [2, 3, 1])
      await create('out', [3, 2, 1])
      await placeCoordinator('group', 1)
      await placeCoordinator('transaction', 2)
      const options = { group: 'billing', topics: 'in', from: 'earliest', exactlyOnce: true } as const
      await (await client()).consume(options, ({ value }, { send }) => send('out', { value }))
      await write('a', 'in')
      await until(async () => (await read('out')) === 'a')
      await cutOff()
      await write('b', 'in')
      await until(async () => (await read('out')) === 'ab', 5000)
    }))

  test('the client never goes back to the old leader', () =>
    onCutStage(async ({ cutOff, tool, network, wait }) => {
      await cutOff()
      const cluster = await tool('s2,s1')
      const leaderId = await cluster.leaderIdOf('orders', 0)
      network.partition(['operator'], ['s2', 's3'])
      for (let i = 0; i < 5; i++, await wait(5000))
        expect((await cluster.refresh(['orders'])).topics[0]!.partitions[0]!.leaderId).toBe(leaderId)
    }))

  test('the client never goes back to a deleted topic of the same name', () =>
    onCutStage(async ({ cutOff, tool, admin, create }) => {
      await cutOff()
      await deleteTopics(admin, ['orders'])
      await create('orders', [2, 3])
      const cluster = await tool('s2,s1')
      const { topicId } = await cluster.topic('orders')
      cluster.distrustSourceOf({ topic: 'orders' })
      expect((await cluster.refresh(['orders'])).topics[0]!.topicId).toBe(topicId)
    }))
})
