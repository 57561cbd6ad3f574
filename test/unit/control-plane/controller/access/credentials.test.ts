import { expect, test } from 'vitest'
import { alterCredentials, type CredentialChange } from '../../../../../src/control-plane/controller/index.ts'
import {
  decodeRecords,
  encodeRecords,
  type MetadataImage,
  snapshotRecords,
} from '../../../../../src/control-plane/metadata/index.ts'
import { imageOf, step } from '../../metadata/support.ts'

const atLevel = (level: number) => imageOf({ type: 'FeatureLevel', name: 'metadata.version', level })
const verifier = { salt: 'c2FsdA==', iterations: 4096, storedKey: 'YQ==', serverKey: 'Yg==' }
const app = { name: 'app', mechanism: 1, verifier }

function alter(before: MetadataImage, changes: CredentialChange[], onlyAsFirst = false) {
  const { records, response } = alterCredentials(before, { changes, onlyAsFirst })
  const { image } = step(before, records)
  const outcomes = response.map((result) => (result.ok ? 'ok' : result.reason))
  return { image, outcomes, users: [...image.security.credentials.values()].map(({ name }) => name) }
}

test("one bad change refuses all changes of its user, and no other user's", () => {
  const changes = [app, { ...app, mechanism: 2, verifier: { ...verifier, salt: '' } }, { ...app, name: 'ops' }]
  expect(alter(atLevel(3), changes)).toMatchObject({ outcomes: ['unacceptable-credential', 'ok'], users: ['ops'] })
  expect(alter(atLevel(3), changes, true).users, 'first users are stored all or none').toEqual([])
})

test('credentials need metadata.version 3', () => {
  expect(alter(atLevel(2), [app])).toMatchObject({ outcomes: ['unsupported-version'], users: [] })
})

test('first users do not return after the last user was deleted, even from a snapshot', () => {
  const created = alter(atLevel(3), [app], true)
  expect(created.users).toEqual(['app'])
  const { image } = alter(created.image, [{ ...app, verifier: null }])
  const restored = imageOf(...decodeRecords(encodeRecords([...snapshotRecords(image)])))
  for (const each of [image, restored]) expect(alter(each, [app], true).users).toEqual([])
})
