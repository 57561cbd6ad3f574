import { expect, test } from 'vitest'
import { describeGroup } from '../../../src/client/engine/index.ts'
import { TransactionWriter } from '../../../src/client/engine/producer/index.ts'
import type { Transaction } from '../../../src/client.ts'
import { numbers, outcomeOf } from '../../support/clients/send-outcomes.ts'
import { until } from '../../support/condition.ts'
import type { Stage } from './stage.ts'

export function transactionCases(stage: Stage): void {
  test('commits the sends of several topics, awaited or not, and returns the result', async () => {
    const [first, second] = [await stage.topic({ partitions: 3 }), await stage.topic()]
    await using kafka = await stage.connect()
    const result = await kafka.transaction(async ({ send }) => {
      await send(second, { value: 'awaited' })
      for (const partition of numbers(3)) void send(first, { value: partition, partition })
      return 'done'
    })
    expect(result).toBe('done')
    expect([await stage.values(first), await stage.values(second)]).toEqual([[0, 1, 2], ['awaited']])
  })

  test('aborts when the work throws, rejects with that exception, and goes on', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect()
    const failure = new Error('no stock')
    for (const id of [undefined, 'aborting']) {
      for (const isAwaited of [true, false]) {
        const work = async ({ send }: Transaction) => {
          const sending = send(topic, { value: 'aborted' })
          if (isAwaited) await sending
          throw failure
        }
        await expect(kafka.transaction(work, { id })).rejects.toBe(failure)
        await kafka.transaction(({ send }) => send(topic, { value: 'committed' }), { id })
      }
    }
    expect(await stage.values(topic)).toEqual(Array(4).fill('committed'))
  })

  test.each([
    ['the broker refuses', { value: Buffer.alloc(5000) }, 'MESSAGE_TOO_LARGE false'],
    ['is invalid', { value: undefined }, 'CONFIG_INVALID false'],
  ])('aborts after a send that %s, even if the work catches the error', async (_, bad, outcome) => {
    const topic = await stage.topic({ config: { 'max.message.bytes': 2000 } })
    await using kafka = await stage.connect()
    const running = kafka.transaction(async ({ send }) => {
      await send(topic, { value: 'half' })
      await send(topic, bad).catch(() => undefined)
    })
    expect(await outcomeOf(running)).toBe(outcome)
    await kafka.transaction(({ send }) => send(topic, { value: 'next' }))
    expect(await stage.values(topic)).toEqual(['next'])
  })

  test('calls with one id take turns', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect()
    const work =
      (index: number) =>
      async ({ send }: Transaction) => {
        await send(topic, { value: 2 * index })
        await send(topic, { value: 2 * index + 1 })
      }
    await Promise.all(numbers(10).map((index) => kafka.transaction(work(index), { id: 'turns' })))
    expect(await stage.values(topic)).toEqual(numbers(20))
  })

  test('calls without an id run side by side, beside plain sends', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect()
    const inner = () => kafka.transaction(({ send }) => send(topic, { value: 'inner' }))
    const outer = kafka.transaction(async ({ send }) => {
      await send(topic, { value: 'outer' })
      await Promise.all([inner(), inner(), kafka.send(topic, { value: 'plain' })])
      throw new Error('abort')
    })
    await expect(outer).rejects.toThrow('abort')
    expect((await stage.values(topic)).sort()).toEqual(['inner', 'inner', 'plain'])
  })

  test('a second process fences the first, which stays fenced', async () => {
    const topic = await stage.topic()
    await using first = await stage.connect()
    await using second = await stage.connect()
    const options = { id: 'shared' }
    const write =
      (value: string) =>
      ({ send }: Transaction) =>
        send(topic, { value })
    const zombie = first.transaction(async (transaction) => {
      await write('zombie')(transaction)
      await second.transaction(write('second'), options)
    }, options)
    const fenced = /^(PRODUCER_FENCED|INVALID_PRODUCER_EPOCH) false$/
    expect(await outcomeOf(zombie)).toMatch(fenced)
    expect(await outcomeOf(first.transaction(write('zombie'), options))).toMatch(fenced)
    await second.transaction(write('second'), options)
    expect(await stage.values(topic)).toEqual(['second', 'second'])
  })

  test('a restarted program goes on with its id', async () => {
    const topic = await stage.topic()
    // This producer takes the first id. A client that sends 0 in place of no id would pass with that one.
    await using other = await stage.connect()
    await other.send(await stage.topic(), { value: 0 })
    for (const value of numbers(3)) {
      await using kafka = await stage.connect()
      await kafka.transaction(({ send }) => send(topic, { value }), { id: 'restarted' })
    }
    expect(await stage.values(topic)).toEqual([0, 1, 2])
  })

  test('an empty transaction commits, and a send after the end is refused', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect()
    const { send } = await kafka.transaction((transaction) => transaction)
    await kafka.transaction(async (next) => {
      expect(await outcomeOf(send(topic, { value: 'late' }))).toBe('TRANSACTION_ENDED false')
      await next.send(topic, { value: 'next' })
    })
    expect(await stage.values(topic)).toEqual(['next'])
  })

  test('work that hangs is aborted at the timeout, and the id stays usable', async () => {
    const topic = await stage.topic()
    await using kafka = await stage.connect()
    const hang = async ({ send }: Transaction) => {
      await send(topic, { value: 'stuck' })
      await Promise.withResolvers().promise
    }
    const id = 'hanging'
    expect(await outcomeOf(kafka.transaction(hang, { id, timeoutMs: 500 }))).toBe('TRANSACTION_TIMED_OUT false')
    await kafka.transaction(({ send }) => send(topic, { value: 'next' }), { id })
    expect(await stage.values(topic)).toEqual(['next'])
  })

  test('offsets commit with the outputs, and a member that the group does not know commits neither', async () => {
    const [input, output] = [await stage.topic(), await stage.topic()]
    using cluster = await stage.cluster()
    const writer = new TransactionWriter(cluster)
    const commit = (offset: number, memberId: string, values: string[]) =>
      writer.commit(
        values.map((value) => ({ topic: output, record: { value: JSON.stringify(value) } })),
        [{ topic: input, partition: 0, offset, leaderEpoch: -1 }],
        { groupId: 'writer', memberId, generation: memberId === '' ? -1 : 1, instanceId: null },
        10_000,
      )
    await commit(1, '', ['first'])
    expect(await outcomeOf(commit(2, 'zombie', ['zombie']))).toMatch(/^(UNKNOWN_MEMBER_ID|ILLEGAL_GENERATION) false$/)
    await commit(3, '', [])
    expect(await stage.values(output)).toEqual(['first'])
    await until(
      async () => (await cluster.retrying(() => describeGroup(cluster, 'writer'))).offsets[0]?.committedOffset === 3,
      'the offset is 3',
    )
  })
}
