import { expect, test } from 'vitest'
import { alterClientQuotas, alterConfigs, createAcls } from '../../../../src/control-plane/controller/index.ts'
import { metadataRequests } from '../../../../src/control-plane/controller/request-table.ts'
import type { ConfigChange } from '../../../../src/control-plane/controller/requests.ts'
import { apis, decodeMessage, encodeMessage, Reader, Writer } from '../../../../src/foundation/protocol/index.ts'
import { aclOf } from '../../../support/security/acls.ts'
import { imageOf, topicRecords, uuid } from '../metadata/support.ts'
import { anyConfig, clusterRecords, settings } from './support.ts'

/** 12,000 invalid bytes, as a broker reads them. */
const overgrown = `User:${'\ufffd'.repeat(12_000)}é`
const image = imageOf({ type: 'FeatureLevel', name: 'metadata.version', level: 3 })
const refused = { records: [], response: [{ message: expect.stringContaining('expected at most 32767') }] }

function alter(stored: string, key: string, change: ConfigChange) {
  const resource = { resourceType: 'topic', resourceName: 'orders' } as const
  const before = imageOf(...clusterRecords(), ...topicRecords('orders', uuid(1), [[1]]), {
    type: 'Config',
    ...resource,
    key: 'list',
    value: stored,
  })
  const request = { ...resource, changes: new Map([[key, change]]), replaces: false }
  return alterConfigs(before, [request], {
    settings,
    configRules: { ...anyConfig, listDefault: () => [] },
    validateOnly: false,
  })
}

test('a list may grow to 32,767 bytes, and no further', () => {
  expect(alter('x'.repeat(32_765), 'list', { append: 'a' }).records).toHaveLength(1)
  expect(alter('x'.repeat(32_766), 'list', { append: 'a' })).toMatchObject(refused)
})

test('a longer list that is stored already can shrink or go, and blocks no other change', () => {
  const stored = `${'x'.repeat(40_000)},a`
  expect(alter(stored, 'list', { subtract: 'a' }).records).toHaveLength(1)
  expect(alter(stored, 'list', null).records).toHaveLength(1)
  expect(alter(stored, 'other', '1').records).toHaveLength(1)
  expect(alter(stored, 'list', { append: 'b' })).toMatchObject(refused)
})

test.each(['resourceName', 'principal', 'host'])(
  'an ACL whose %s grew too long when it was read is refused',
  (field) => {
    expect(createAcls(image, [{ ...aclOf('allow app read topic t'), [field]: overgrown }], [uuid(1)])).toMatchObject(
      refused,
    )
  },
)

test('a quota for a name that grew too long cannot be set, but can be removed', () => {
  const entity = [{ entityType: 'user', entityName: overgrown }]
  const set = (value: number | null) =>
    alterClientQuotas(image, [{ entity, changes: [{ key: 'producer_byte_rate', value }] }], false)
  expect(set(1)).toMatchObject(refused)
  expect(set(null).records).toHaveLength(1)
})

test.each([0, 1])(
  'a response of version %i returns such a name unchanged, and cuts a long error message',
  (version) => {
    const { response } = apis.AlterClientQuotas
    const entity = [{ entityType: 'user', entityName: overgrown }]
    const writer = new Writer()
    encodeMessage(
      response,
      version,
      { throttleTimeMs: 0, entries: [{ errorCode: 42, errorMessage: 'é'.repeat(20_000), entity }] },
      writer,
    )
    const { entries } = decodeMessage(response, version, new Reader(Buffer.concat(writer.finish())))
    expect(entries).toMatchObject([{ entity, errorMessage: expect.stringContaining('... (cut from 40000 bytes)') }])
  },
)

test('a request is refused whole if its entry would be larger than a follower accepts', () => {
  const changes = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage'].map((key) => ({ key, value: 1 }))
  const setQuotas = (count: number) => {
    const entityOf = (i: number) => [{ entityType: 'client-id', entityName: `${i}`.padEnd(30_000, 'x') }]
    const requests = Array.from({ length: count }, (_, i) => ({ entity: entityOf(i), changes }))
    return metadataRequests.alterClientQuotas.decide({ requests, validateOnly: false })(image)
  }
  expect(setQuotas(600).records).toHaveLength(1800)
  const { records, response } = setQuotas(800)
  expect(records).toHaveLength(0)
  expect(response).toHaveLength(800)
  expect(response[799]).toMatchObject({
    reason: 'policy-violation',
    message: expect.stringContaining('at most 58720256'),
  })
})
