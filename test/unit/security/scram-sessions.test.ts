import { expect, test } from 'vitest'
import { emptyImage } from '../../../src/metadata/index.ts'
import { ScramSessions } from '../../../src/security/scram-sessions.ts'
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
  sessions.apply(await imageWithUser('app', 'new'))
  expect(ended).toEqual([])
  sessions.apply(emptyImage)
  expect(ended).toEqual(['open'])
})
