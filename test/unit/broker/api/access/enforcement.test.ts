import { expect, test, vi } from 'vitest'
import { withEnforcement } from '../../../../../src/broker/api/access/enforcement.ts'
import type { RequestContext } from '../../../../../src/broker/api/api.ts'
import { servedApis } from '../../../../../src/broker/api/index.ts'
import { type Permissions, unrestricted } from '../../../../../src/control-plane/security/index.ts'
import { zeroUuid } from '../../../../../src/foundation/base/index.ts'
import { harness } from '../harness.ts'

test.each([
  ['Produce', 13],
  ['OffsetCommit', 10],
  ['TxnOffsetCommit', 6],
])(
  '%s %i leaves a zero topic id to its handler, and the version before checks the empty name',
  async (name, version) => {
    const handle = vi.fn()
    const served = withEnforcement({ ...servedApis.find(({ api }) => api.name === name)!, handle })
    const permissions: Permissions = { ...unrestricted, authorize: (_operation, type) => type !== 'topic' }
    const topics = [{ name: '', topicId: zeroUuid, partitions: [], partitionData: [] }]
    const request = { transactionalId: null, groupId: 'g', acks: 1, topics, topicData: topics }
    const { services } = harness()
    const send = (apiVersion: number) =>
      served.handle(request as never, { apiVersion, permissions, services } as RequestContext)

    await send(version - 1)
    expect(handle).not.toHaveBeenCalled()
    await send(version)
    expect(handle).toHaveBeenCalledOnce()
  },
)
