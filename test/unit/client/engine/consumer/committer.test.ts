import { expect, test } from 'vitest'
import { Backlog } from '../../../../../src/client/engine/consumer/backlog.ts'
import { Committer, type CommitterOptions } from '../../../../../src/client/engine/consumer/committer.ts'
import { OwnedPartition } from '../../../../../src/client/engine/consumer/owned-partition.ts'
import { createSimulation } from '../../../../simulation/simulator/platform/index.ts'

test('outputs are written when a truncated partition is read up to its committed offset again', async () => {
  const simulation = createSimulation({ seed: 1, tracing: 'none' })
  const backlog = new Backlog()
  const written: unknown[] = []
  const ignore = () => undefined
  const options: Partial<CommitterOptions> = {
    platform: simulation.host('app').platform,
    mode: { commit: async (outputs) => void written.push(...outputs.map(({ record }) => record.value)) },
    member: { identity: { groupId: 'billing', memberId: 'one', generation: 1, instanceId: null }, wake: ignore },
    retries: { wait: (error) => Promise.reject(error), reset: ignore },
    backlog,
    onTransaction: ignore,
    onRoom: ignore,
  }
  const committer = new Committer(options as CommitterOptions)
  const limits = { maxEntries: 10, maxBytes: 1000, overtakes: true }
  const partition = new OwnedPartition({ topic: 'orders', partition: 0, topicId: undefined }, limits, backlog)
  void committer.run()
  for (const [leaderEpoch, value] of ['before', 'after'].entries()) {
    const outputs = [{ topic: 'invoices', record: { value } }]
    partition.window.add({ input: [], attemptCount: 1, outputs }, undefined, 1, { offset: 1, leaderEpoch })
    partition.window.finish(partition.window.take())
    committer.touch(partition)
    await simulation.runFor(100)
    partition.forgetPosition()
  }
  committer.close()
  expect(written).toEqual(['before', 'after'])
})
