import { expect, test } from 'vitest'
import { type Cluster, RequestRefusedError } from '../../../../src/client/engine/index.ts'
import { ObjectStoreError } from '../../../../src/foundation/platform/index.ts'
import { ErrorCode } from '../../../../src/foundation/protocol/index.ts'
import { isTransient, readState } from '../../../../src/operations/copy/index.ts'
import { unlessDenied } from '../../../../src/operations/mirror/finding.ts'

test.each([true, false])("an object store's failure is waited out only if it says so (%s)", (retriable) => {
  expect(isTransient(new ObjectStoreError('Failed', { retriable }))).toBe(retriable)
})

test('a timeout does not pass for a missing permission or API', async () => {
  const error = new RequestRefusedError('ACLs', ErrorCode.REQUEST_TIMED_OUT)
  const cluster = { retrying: (work: () => unknown) => work() } as Cluster
  await expect(readState(cluster, () => Promise.reject(error))).rejects.toBe(error)
  await expect(unlessDenied('ACLs', () => Promise.reject(error))).rejects.toBe(error)
})
