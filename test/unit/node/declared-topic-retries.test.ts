import { expect, test, vi } from 'vitest'
import { CoordinationError } from '../../../src/control-plane/index.ts'
import { createDeclaredTopics, topicRequests } from '../../../src/node/index.ts'
import { silentLogger } from '../../../src/telemetry/index.ts'

test('declared topics are requested again if the controller changes, but not after other errors', async () => {
  const createTopics = vi
    .fn()
    .mockRejectedValueOnce(new CoordinationError('outcome-unknown', 'The controller changed'))
    .mockResolvedValueOnce([{ ok: false, name: 'orders', reason: 'topic-exists', message: 'It exists' }])
    .mockRejectedValueOnce(new CoordinationError('stopped', 'The node stops'))
  const create = () =>
    createDeclaredTopics({ createTopics } as never, topicRequests(['orders:3'], 'topics'), silentLogger)
  await create()
  await expect(create()).rejects.toThrow('The node stops')
})
