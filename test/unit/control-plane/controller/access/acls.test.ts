import { expect, test } from 'vitest'
import { alterClientQuotas, createAcls, deleteAcls } from '../../../../../src/control-plane/controller/index.ts'
import { aclOf } from '../../../../support/security/acls.ts'
import { imageOf, step, uuid } from '../../metadata/support.ts'

const atLevel = (level: number) => imageOf({ type: 'FeatureLevel', name: 'metadata.version', level })
const acls = Array.from({ length: 10_001 }, (_, i) => aclOf(`allow app read topic t${i}`))
const ids = acls.map((_, i) => uuid(i))

test('no ACL or quota is written while older nodes could not read it', () => {
  const refused = {
    records: [],
    response: [{ reason: 'unsupported-version', message: expect.stringContaining('rookery features upgrade') }],
  }
  expect(createAcls(atLevel(2), acls.slice(0, 1), ids)).toMatchObject(refused)
  const quota = {
    entity: [{ entityType: 'user', entityName: null }],
    changes: [{ key: 'producer_byte_rate', value: 1 }],
  }
  expect(alterClientQuotas(atLevel(2), [quota], false)).toMatchObject(refused)
})

test('a request changes at most 10,000 ACLs', () => {
  expect(createAcls(atLevel(3), acls, ids).records).toEqual([])
  const { image } = step(atLevel(3), createAcls(atLevel(3), acls.slice(1), ids.slice(1)).records)
  const all = { ...acls[0]!, resourceName: null }
  expect(deleteAcls(image, [all]).records).toHaveLength(10_000)
  const larger = step(image, createAcls(image, acls.slice(0, 1), ids).records).image
  expect(deleteAcls(larger, [all])).toMatchObject({ records: [], response: [{ reason: 'policy-violation' }] })
})
