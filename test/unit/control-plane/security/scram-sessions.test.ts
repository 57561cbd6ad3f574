import { expect, test } from 'vitest'
import { emptyImage, snapshotDelta } from '../../../../src/control-plane/metadata/index.ts'
import { ScramSessions } from '../../../../src/control-plane/security/scram-sessions.ts'
import { imageWithUser, scram } from './scram-users.ts'

test('a SCRAM session ends once, when its user is deleted, and outlasts a new password', async () => {
  const image = await imageWithUser('app', 'old')
  const sessions = new ScramSessions(() => image)
  const ended: string[] = []
  sessions.watch('app', scram.name, () => ended.push('open'))
  sessions.watch('app', scram.name, () => ended.push('closed'))!()
  sessions.watch('app', 'PLAIN', () => ended.push('plain'))
  sessions.watch('gone', scram.name, () => ended.push('deleted during its login'))
  expect(ended.splice(0)).toEqual(['deleted during its login'])
  const changed = await imageWithUser('app', 'new')
  sessions.apply({ ...snapshotDelta(image, changed), records: [] }, changed)
  expect(ended).toEqual([])
  sessions.apply(snapshotDelta(changed, emptyImage), emptyImage)
  expect(ended).toEqual(['open'])
})

test.each([
  ['one step', { records: [{ type: 'RemoveUserScramCredential', name: 'app', mechanism: scram.id }] as const }],
  ['a snapshot', {}],
])('a SCRAM session ends when its user is deleted and created again within %s', async (_, step) => {
  const [before, after] = [await imageWithUser('app', 'old'), await imageWithUser('app', 'new')]
  const sessions = new ScramSessions(() => before)
  let endCount = 0
  sessions.watch('app', scram.name, () => endCount++)
  sessions.apply(snapshotDelta(emptyImage, before), before)
  expect(endCount).toBe(0)
  sessions.apply({ ...snapshotDelta(before, after), ...step }, after)
  expect(endCount).toBe(1)
})
