import { expect, test } from 'vitest'
import { type AclFilter, requestPartsOf } from '../../../../../src/client/engine/admin/acls/request-parts.ts'

const onCluster: AclFilter = { resourceType: 'cluster', permission: 'deny' }
const allow: AclFilter = { resourceType: 'topic', permission: 'allow' }
const deny: AclFilter = { resourceType: 'topic', permission: 'deny' }
const many = (length: number, acl: AclFilter) => Array.from({ length }, () => acl)

test('a change of 10,000 ACLs is one request', () => {
  const acls = [onCluster, ...many(9998, allow), deny]
  expect(requestPartsOf(acls, 'create')).toEqual([acls])
})

test('a larger change creates denials first and deletes them last, and ends with the ACLs on the cluster', () => {
  const acls = [onCluster, ...many(10_001, allow), deny]
  expect(requestPartsOf(acls, 'create')).toEqual([[deny], many(10_000, allow), [allow], [onCluster]])
  expect(requestPartsOf(acls, 'delete')).toEqual([many(10_000, allow), [allow], [deny], [onCluster]])
})

test('ACLs with long names are divided by their size', () => {
  const acls = many(250, { ...allow, resourceName: 'x'.repeat(20_000), principal: 'x'.repeat(10_000) })
  expect(requestPartsOf(acls, 'create').map(({ length }) => length)).toEqual([100, 100, 50])
})
