import { expect, test, vi } from 'vitest'
import { MarkerSender } from '../../../../../src/broker/coordinators/transaction/index.ts'
import { ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { silentLogger } from '../../../../../src/foundation/telemetry/index.ts'
import { ManualTime } from '../runtime/support.ts'
import { transactionWith } from './support.ts'

function senderTo(leader: number) {
  const time = new ManualTime()
  const topics = [{ name: 'a', partitions: [{ partitionIndex: 0, errorCode: ErrorCode.NONE }] }]
  const [ask, warn] = [vi.fn().mockResolvedValue({ markers: [{ topics }] }), vi.fn()]
  const brokers = { localId: 1, ask, image: () => ({ topics: { byName: () => ({ partitions: [{ leader }] }) } }) }
  const platform = { clock: time, timers: time }
  const sender = new MarkerSender({ brokers, platform, logger: { ...silentLogger, warn } } as never)
  const partitions = new Map([['a', new Set([0])]])
  const commit = () => sender.send(transactionWith({ state: 'PrepareCommit', partitions }), { isActive: true } as never)
  return { time, ask, warn, commit }
}

test('a lost marker is sent again after a pause that doubles, with the number of lost requests', async () => {
  const { time, ask, commit } = senderTo(2)
  for (let i = 0; i < 2; i++) ask.mockRejectedValueOnce(new Error('Timed out'))
  void commit()
  await time.advance(29)
  expect(ask).toHaveBeenCalledTimes(2)
  await time.advance(1000)
  const markers = [{ transactionResult: true, topics: [{ name: 'a', partitionIndexes: [0] }] }]
  expect(ask.mock.calls.map((call) => call[3])).toMatchObject(
    [0, 1, 2].map((lostRequestCount) => ({ lostRequestCount, markers })),
  )
})

test('a transaction that waits for a leader is reported once in 30 s', async () => {
  const { time, ask, warn, commit } = senderTo(-1)
  await time.advance(60_000)
  void commit()
  await time.advance(31_000)
  expect(warn.mock.calls.map(([fields]) => fields)).toMatchObject([{ topic: 'a', error: 'LEADER_NOT_AVAILABLE' }])
  expect(ask).not.toHaveBeenCalled()
})
