import { expect, test } from 'vitest'
import { ControllerLoop } from '../../../../src/control-plane/controller/index.ts'
import { MetadataLoader } from '../../../../src/control-plane/coordination/index.ts'
import {
  type MetadataImage,
  type MetadataRecord,
  snapshotRecords,
} from '../../../../src/control-plane/metadata/index.ts'
import { aclOf } from '../../../support/security/acls.ts'
import { leaderChanges } from '../controller/support.ts'
import { imageOf, step, uuid } from './support.ts'

const acl = (id: number) =>
  ({ type: 'AccessControlEntry', id: uuid(id), ...aclOf(`allow app-${id} read topic orders`) }) as const
const quota = (user: string, value: number) =>
  ({
    type: 'ClientQuota',
    entity: [{ entityType: 'user', entityName: user }],
    key: 'producer_byte_rate',
    value,
  }) as const
const user = (name: string, salt = 'salt') =>
  ({ type: 'UserScramCredential', name, mechanism: 1, salt, storedKey: 'a', serverKey: 'b', iterations: 4096 }) as const
const contentOf = (image: MetadataImage) => ({
  records: [...snapshotRecords(image)],
  sizes: [image.sizeBytes, image.security.sizeBytes, image.security.acls.sizeBytes],
  quotaCounts: image.security.quotaCounts,
})

test('a snapshot replaces users, ACLs and quotas, and shares the unchanged ones with the old image', () => {
  const loader = new MetadataLoader('', () => undefined)
  loader.onRecords([acl(1), acl(2), quota('a', 1), quota('b', 1), user('a'), user('b'), user('c')], 1, 1)
  const old = loader.image
  const records = [acl(2), acl(3), quota('a', 2), user('a'), user('b', 'other')]
  loader.onSnapshot(records, 5, 1)
  expect(contentOf(loader.image)).toEqual(contentOf(imageOf(...records)))
  expect(loader.image.security.acls.get(uuid(2))).toBe(old.security.acls.get(uuid(2)))
  expect(old.security.acls.get(uuid(1))).toBeDefined()
})

test('a load stops with a message long before it has read a snapshot that is too large', () => {
  const loader = new MetadataLoader('', () => undefined, { threadBytes: 1e6, processBytes: 1e6, totalBytes: 2e6 })
  let count = 0
  function* records() {
    while (count < 100_000) yield acl(++count)
  }
  expect(() => loader.onSnapshot(records(), 1, 1)).toThrow(/does not fit into the heap. The largest part is acls/)
  expect(count).toBeLessThan(5000)
})

test("the controller's head shares the stored image, also while further decisions wait", () => {
  const entries: (readonly MetadataRecord[])[] = []
  let stored = imageOf(acl(0))
  const firstIndex = stored.index + 1
  const sink = {
    nextIndex: () => firstIndex + entries.length,
    append: (records: readonly MetadataRecord[]) => {
      entries.push(records)
      return 'appended' as const
    },
  }
  const loop = new ControllerLoop({ sink, leaderChanges, maxQueuedRequests: 10, maxUnstoredRecords: 50_000 })
  loop.activate(stored)
  const many = Array.from({ length: 21_000 }, (_, i) => acl(i + 1))
  for (const records of [many, [acl(30_000)]]) void loop.submit(() => ({ records, response: null }))
  for (const [i, id] of [uuid(1), uuid(30_000)].entries()) {
    stored = step(stored, entries[i]!).image
    loop.onStored(stored.index)
    loop.rebaseOn(stored)
    expect(loop.head!.security.acls.get(id)).toBe(stored.security.acls.get(id))
    expect([loop.head!.index, loop.head!.security.acls.get(uuid(30_000))]).toEqual([firstIndex + 1, acl(30_000)])
  }
})
