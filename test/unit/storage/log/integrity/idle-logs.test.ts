import { expect, test } from 'vitest'
import { IdleLogs, minIdleBytes } from '../../../../../src/storage/log/integrity/idle-logs.ts'

test('an idle log that fails to store its state fails the task only if it has not reported that by going offline', async () => {
  const storeTwice = async (staysOnline: boolean) => {
    const log = {
      ...{ isOnline: true, logEndOffset: 1, segments: [{ sizeBytes: minIdleBytes }] },
      withFiles: async () => true,
      async storeIdleState() {
        log.isOnline = staysOnline
        throw new Error('not stored')
      },
    }
    const idleLogs = new IdleLogs()
    for (let pass = 0; pass < 2; pass++) await idleLogs.storeStates([log as never])
  }
  await expect(storeTwice(false)).resolves.toBeUndefined()
  await expect(storeTwice(true)).rejects.toThrow('not stored')
})
