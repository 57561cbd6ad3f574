import { expect, test } from 'vitest'
import type { Cluster } from '../../../../src/client/engine/index.ts'
import { ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { promotionFence } from '../../../../src/operations/copy/promotion-fence.ts'

function fenceOfTargetWith(errorCode: number) {
  const call = async () => ({ results: [{ resourceName: 'orders', errorCode, errorMessage: null, configs: [] }] })
  const target = { platform: { clock: { monotonic: () => 0 } }, any: async () => ({ call }) }
  return promotionFence(target as unknown as Cluster, 'following')
}

test('a mirror does not write to a copy whose state it may not read', async () => {
  const fence = fenceOfTargetWith(ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  await expect(fence(['orders'])).rejects.toThrow('TOPIC_AUTHORIZATION_FAILED')
})

test.each(['NONE', 'UNKNOWN_TOPIC_OR_PARTITION'] as const)('a copy without a state passes with %s', async (code) => {
  expect(await fenceOfTargetWith(ErrorCode[code])(['orders'])).toEqual([{ topic: 'orders', lastState: 'following' }])
})
