import { expect, test } from 'vitest'
import { type AclFilter, requestPartsOf } from '../../../../../src/client/engine/admin/acls/request-parts.ts'

const onCluster: AclFilter = { resourceType: 'cluster', permission: 'deny' }
const allow: AclFilter = { resourceType: 'topic', permission: 'allow' }
const deny: AclFilter = { resourceType: 'topic', permission: 'deny' }
const many = <T>(length: number, element: T) => Array.from({ length }, () => element)

test('a change of 10,000 ACLs is one request', () => {
  const acls = [onCluster, ...many(9998, allow), deny]
  expect(requestPartsOf(acls, 'create')).toEqual([acls])
})

test('a larger change creates denials first and deletes them last, and ends with the ACLs on the cluster', () => {
  const acls = [onCluster, ...many(10_001, allow), deny]
  expect(requestPartsOf(acls, 'create')).toEqual([[deny], many(10_000, allow), [allow], [onCluster]])
  expect(requestPartsOf(acls, 'delete')).toEqual([...many(100, many(100, allow)), [allow], [deny], [onCluster]])
})

test('a deletion has 100 filters in a request, but keeps the ACLs on the cluster together', () => {
  const acls = [...many(150, onCluster), ...many(101, allow)]
  expect(requestPartsOf(acls, 'delete')).toEqual([many(100, allow), [allow], many(150, onCluster)])
})

test("filters that may match the caller's own ACLs on the cluster stay in one request", () => {
  const filters = many(150, { principal: 'User:app' })
  expect(requestPartsOf(filters, 'delete')).toEqual([filters])
})

test('ACLs with long names are divided by their size', () => {
  const acls = many(250, { ...allow, resourceName: 'x'.repeat(20_000), principal: 'x'.repeat(10_000) })
  expect(requestPartsOf(acls, 'create').map(({ length }) => length)).toEqual([100, 100, 50])
})
