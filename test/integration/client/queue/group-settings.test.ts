import { expect, test } from 'vitest'
import { connect } from '../../../../src/client.ts'
import { startBroker } from '../../../../src/index.ts'
import { work } from '../../../../src/queue.ts'

test.each([false, true])(
  'no aborted job runs after a failed read of the settings, with deadLetters %s',
  async (deadLetters) => {
    await using broker = await startBroker({ topics: ['emails'] })
    const bootstrapServers = broker.brokers
    broker.faults.disconnect({ api: 'DescribeConfigs', times: 1 })
    const ran: string[] = []
    const options = { bootstrapServers, topic: 'emails', group: 'mailers', from: 'earliest', deadLetters } as const
    await using _worker = await work<string>(options, (job) => ran.push(job.json()))
    await using kafka = await connect({ bootstrapServers })
    const aborting = kafka.transaction(async ({ send }) => {
      await send('emails', { value: 'aborted' })
      throw new Error('Out of stock')
    })
    await expect(aborting).rejects.toThrow('Out of stock')
    await kafka.send('emails', { value: 'last' })
    await expect.poll(() => ran, { timeout: 10_000 }).toContain('last')
    expect(ran).toEqual(['last'])
  },
)
