import { expect, onTestFinished, test, vi } from 'vitest'
import { connect } from '../../../../src/client.ts'
import { codecLibraries } from '../../../../src/foundation/protocol/compression/codec-libraries.ts'
import { MissingCodecError } from '../../../../src/foundation/protocol/index.ts'
import { startBroker } from '../../../../src/index.ts'
import { work } from '../../../../src/queue.ts'
import { until } from '../../../support/condition.ts'

function removeSnappy() {
  const spy = vi.spyOn(codecLibraries, 'snappy').mockImplementation(() => {
    throw new MissingCodecError('snappy', 'it was removed')
  })
  onTestFinished(() => spy.mockRestore())
  return spy
}

test('a worker names the codec that it lacks, runs the other jobs, and uses up no delivery', async () => {
  await using broker = await startBroker({ topics: ['jobs'], clock: 'manual' })
  const { bootstrapServers } = broker
  for (const compression of ['snappy', 'none'] as const) {
    await using kafka = await connect({ bootstrapServers, compression })
    await kafka.send('jobs', { value: compression })
  }
  const spy = removeSnappy()
  const [runs, errors]: unknown[][] = [[], []]
  const options = { bootstrapServers, topic: 'jobs', group: 'workers', from: 'earliest' } as const
  await using _ = await work({ ...options, onError: (error) => errors!.push(error) }, (job) => {
    runs!.push(`${job.json()}: attempt ${job.attempt}, delivery ${job.deliveryCount}`)
  })
  const advanceUntil = (isDone: () => boolean, what: string) =>
    until(() => broker.clock.advance(5000).then(isDone), what)
  await until(() => runs!.length === 1, 'the plain job has run')
  await advanceUntil(() => spy.mock.calls.length > 6, 'the job has come more often than the delivery limit allows')
  spy.mockRestore()
  await advanceUntil(() => runs!.length === 2, 'the compressed job has run')
  expect(runs).toEqual(['none: attempt 1, delivery 1', 'snappy: attempt 1, delivery 1'])
  expect(errors).toMatchObject([
    { code: 'CODEC_MISSING', message: 'The codec snappy is not available: it was removed' },
  ])
})

test('connect refuses a compression that the runtime lacks', async () => {
  removeSnappy()
  const connecting = connect({ bootstrapServers: 'localhost:1', compression: 'snappy' })
  await expect(connecting).rejects.toMatchObject({ name: 'ClientError', code: 'CODEC_MISSING' })
})
