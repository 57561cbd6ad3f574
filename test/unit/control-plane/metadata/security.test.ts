import { expect, test } from 'vitest'
import {
  decodeRecords,
  encodeRecords,
  imageOfSnapshot,
  type MetadataRecord,
  snapshotRecords,
} from '../../../../src/control-plane/metadata/index.ts'
import { uuid } from './support.ts'

const credential = {
  type: 'UserScramCredential',
  name: 'app',
  mechanism: 1,
  salt: 'YQ==',
  storedKey: 'Yg==',
  serverKey: 'Yw==',
  iterations: 4096,
} as const
const acl = {
  type: 'AccessControlEntry',
  id: uuid(1),
  resourceType: 2,
  resourceName: 'orders',
  patternType: 4,
  principal: 'User:app',
  host: '*',
  operation: 8,
  permissionType: 3,
} as const
const entity = [
  { entityType: 'user', entityName: 'app' },
  { entityType: 'client-id', entityName: null },
]
const quota = { type: 'ClientQuota', entity, key: 'request_percentage', value: 12.5 } as const
const removals: MetadataRecord[] = [
  { type: 'RemoveUserScramCredential', name: 'app', mechanism: 1 },
  { type: 'RemoveAccessControlEntry', id: acl.id },
  { ...quota, entity: entity.toReversed(), value: null },
]

test("security records are read as written, and have Kafka's type numbers", () => {
  const records = [credential, acl, quota, ...removals]
  expect(decodeRecords(encodeRecords(records))).toEqual(records)
  expect(records.map((record) => encodeRecords([record])[3])).toEqual([11, 18, 14, 22, 19, 14])
})

test('a snapshot holds the credentials, ACLs and quotas that were not removed', () => {
  const kept = [
    { ...credential, mechanism: 2 },
    { ...acl, id: uuid(2) },
    { ...quota, entity: entity.slice(0, 1) },
  ]
  const image = imageOfSnapshot([credential, acl, quota, ...kept, ...removals], 1, 1)
  expect([...snapshotRecords(image)]).toEqual(kept)
})
