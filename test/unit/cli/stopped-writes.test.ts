import { expect, onTestFinished, test, vi } from 'vitest'
import { confirmedDespite } from '../../../src/cli/stopped-writes.ts'
import { RequestRefusedError } from '../../../src/client/index.ts'
import { ErrorCode } from '../../../src/protocol/index.ts'

test('confirmedDespite() warns of a failed check, and goes on without a terminal', async () => {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => write.mockRestore())
  const refused = new RequestRefusedError('Topic orders', ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  expect(await confirmedDespite(() => Promise.reject(refused), {})).toBe(true)
  expect(write.mock.calls.join()).toContain(`Could not check which partitions this would stop: ${refused.message}`)
})
