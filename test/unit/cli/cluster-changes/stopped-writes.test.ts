import { expect, onTestFinished, test, vi } from 'vitest'
import { confirmedDespite } from '../../../../src/cli/cluster-changes/stopped-writes.ts'
import {
  type Cluster,
  type ConfigChange,
  RequestRefusedError,
  settingsWarnings,
} from '../../../../src/client/engine/index.ts'
import { ErrorCode } from '../../../../src/foundation/protocol/index.ts'

test('confirmedDespite() warns of a failed check, and goes on without a terminal', async () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => write.mockRestore())
  const refused = new RequestRefusedError('Topic orders', ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  expect(await confirmedDespite(() => Promise.reject(refused), {})).toBe(true)
  expect(write.mock.calls.join()).toContain(`Could not check which partitions this would stop: ${refused.message}`)
})

test('a failed check leads to a question only if the change may delete records', async () => {
  const refused = new RequestRefusedError('Topic orders', ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  const cluster = { tryConfirmView() {}, allTopics: () => Promise.reject(refused) } as unknown as Cluster
  const warningsOf = (...changes: ConfigChange[]) =>
    settingsWarnings(cluster, [{ kind: 'topic', name: 'orders' }], changes)
  const retention = { operation: 'set', key: 'retention.ms', value: '1' } as const
  const minIsr = { operation: 'set', key: 'min.insync.replicas', value: '3' } as const
  const warning = { text: `Could not check which records this would delete: ${refused.message}`, isLoss: true }
  expect(await warningsOf(retention)).toEqual([warning])
  expect(await warningsOf(minIsr, retention)).toContainEqual(warning)
  await expect(warningsOf(minIsr)).rejects.toBe(refused)
})
