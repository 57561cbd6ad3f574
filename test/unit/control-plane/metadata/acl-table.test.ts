import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { type AccessControlEntry, AclTable } from '../../../../src/control-plane/metadata/acl-table.ts'
import type { Uuid } from '../../../../src/foundation/base/index.ts'
import { type AclFilter, matchesAclFilter } from '../../../../src/foundation/protocol/index.ts'

// Few names and many principals, or the reverse, make the lists long enough to be divided.
const names = fc.oneof(
  fc.constantFrom('*', 'a', 'ab'),
  fc.nat(60).map((n) => `ab${n}`),
)
const principals = fc.oneof(
  fc.constantFrom('User:*', 'User:a'),
  fc.nat(60).map((n) => `User:${n}`),
)
const acls = fc.record({
  type: fc.constant('AccessControlEntry' as const),
  id: fc.nat(2000).map((n) => String(n) as Uuid),
  resourceType: fc.constantFrom(2, 2, 2, 3),
  resourceName: names,
  patternType: fc.constantFrom(3, 3, 4),
  principal: principals,
  host: fc.constantFrom('*', '10.0.0.1'),
  operation: fc.constantFrom(3, 4),
  permissionType: fc.constant(3),
})
const filters: fc.Arbitrary<AclFilter> = fc.record({
  resourceType: fc.constantFrom(1, 2),
  resourceName: fc.option(names),
  patternType: fc.constantFrom(1, 2, 3, 4),
  principal: fc.option(principals, { freq: 2 }),
  host: fc.constant(null),
  operation: fc.constantFrom(1, 3),
  permissionType: fc.constant(1),
})
const idsOf = (found: Iterable<AccessControlEntry>, filter: AclFilter) =>
  [...found].flatMap((acl) => (matchesAclFilter(filter, acl) ? acl.id : [])).sort()

test('the indexes find the same ACLs as a scan, also in an earlier table, and an emptied table has no size', async () => {
  const many = <T>(item: fc.Arbitrary<T>, length: number) => fc.array(item, { minLength: length, maxLength: length })
  const property = fc.property(many(acls, 600), many(filters, 30), (added, asked) => {
    const adding = AclTable.empty.edit()
    for (const acl of added) adding.add(acl)
    const full = adding.finish()
    const all = [...new Map(added.map((acl) => [acl.id, acl])).values()]
    const removing = full.edit()
    for (const { id } of all.slice(200)) removing.remove(id)
    const part = removing.finish()
    for (const filter of asked) {
      expect(idsOf(full.candidates(filter) ?? full.values(), filter)).toEqual(idsOf(all, filter))
      expect(idsOf(part.candidates(filter) ?? part.values(), filter)).toEqual(idsOf(all.slice(0, 200), filter))
    }
    expect(all.every((acl) => full.has(acl) && !full.has({ ...acl, operation: 5 }))).toBe(true)
    const emptying = part.edit()
    for (const { id } of all) emptying.remove(id)
    expect(emptying.finish().sizeBytes).toBe(0)
  })
  await fc.assert(property, { numRuns: 10 })
})
