import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import {
  guidOf,
  SchemaState,
  type SchemasRecord,
  type SchemaVersion,
} from '../../../../../src/foundation/schemas/topic/index.ts'

function stateOf(records: readonly SchemasRecord[], state = new SchemaState()): SchemaState {
  for (const { key, value } of records) {
    state.apply({ key: Buffer.from(key), value: value === null ? null : Buffer.from(value) })
  }
  return state
}

/** As the log cleaner leaves it, once the tombstones have expired. */
function compacted(records: readonly SchemasRecord[]): SchemasRecord[] {
  return records.filter((record) => record === records.findLast(({ key }) => key === record.key) && record.value)
}

function entry(subject: string, version: number, id: number, more: Partial<SchemaVersion> = {}): SchemaVersion {
  return { subject, version, id, type: 'AVRO', text: `"text ${id}"`, references: [], isDeleted: false, ...more }
}

const put = (...entries: SchemaVersion[]) => entries.flatMap((each) => new SchemaState().recordsToPut(each))

describe('the state of _schemas', () => {
  test('leaves nothing of a permanently deleted subject after compaction', () => {
    const log = put(entry('gone', 1, 1), entry('gone', 2, 2))
    log.push(...stateOf(log).recordsToSoftDelete('gone'))
    log.push(...stateOf(log).recordsToRemove(stateOf(log).versions('gone').slice(0, 1)))
    expect(stateOf(compacted(log)).versions('gone')).toMatchObject([{ version: 2, isDeleted: true }])
    log.push(...stateOf(log).recordsToRemove(stateOf(log).versions('gone')))
    expect(compacted(log).filter(({ key }) => key.includes('gone'))).toEqual([])
  })

  test('writes a version in the format that other registries read', () => {
    expect(put(entry('a', 1, 7))).toEqual([
      {
        key: '{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}',
        value: '{"subject":"a","version":1,"id":7,"schema":"\\"text 7\\"","deleted":false}',
      },
    ])
  })

  test('finds a schema by id, by guid and as the latest of its subject', () => {
    const state = stateOf(put(entry('a', 1, 1), entry('a', 2, 2, { type: 'JSON' })))
    expect(state.sourceById(2)).toEqual({ type: 'JSON', text: '"text 2"', dependencies: [] })
    expect(state.sourceByGuid(guidOf(entry('b', 9, 1)))?.text).toBe('"text 1"')
    stateOf(put(entry('a', 3, 3, { isDeleted: true, otherFields: { guid: 'stored' } })), state)
    expect(state.sourceByGuid('stored')?.text).toBe('"text 3"')
    expect([state.latestId('a'), state.latestId('b'), state.sourceById(4)]).toEqual([2, undefined, undefined])
  })

  test('lists each dependency once, dependencies first, even in a cycle', () => {
    const to = (...subjects: string[]) => ({
      references: subjects.map((subject) => ({ name: `${subject}.proto`, subject, version: 1 })),
    })
    const state = stateOf(
      put(entry('c', 1, 1, to('b')), entry('b', 1, 2, to('c', 'gone')), entry('a', 1, 3, to('b', 'c'))),
    )
    expect(state.sourceById(3)?.dependencies.map(({ name }) => name)).toEqual(['c.proto', 'b.proto'])
    expect(state.referrers({ subject: 'c', version: 1 }).map(({ id }) => id)).toEqual([2, 3])
  })

  test('skips unknown keys and other contexts, and reserves the id of an unusable schema', () => {
    const state = stateOf([
      { key: 'not json', value: '{}' },
      { key: '{"keytype":"NOOP","magic":0}', value: null },
      { key: '{"keytype":"CONTEXT","magic":0}', value: '{}' },
      ...put(entry(':.other:a', 1, 50)),
    ])
    const { key } = put(entry('a', 1, 9))[0]!
    const value = Buffer.from('{"id":9,"schemaType":"XML","schema":"<a/>"}')
    expect(state.apply({ key: Buffer.from(key), value })).toBe(false)
    expect([state.counts, state.lastId]).toEqual([{ subjects: 0, versions: 0, ids: 0 }, 9])
  })

  test('writes unknown fields back', () => {
    const { key } = put(entry('a', 1, 1))[0]!
    const state = stateOf([{ key, value: '{"id":1,"schema":"\\"int\\"","ts":5}' }])
    const [record] = state.recordsToPut({ ...state.version('a', 1)!, isDeleted: true })
    expect(JSON.parse(record!.value!)).toMatchObject({ ts: 5, deleted: true })
  })

  test('drops soft-deleted versions at CLEAR_SUBJECT', () => {
    const clear = { key: '{"keytype":"CLEAR_SUBJECT","subject":"a","magic":0}', value: '{"subject":"a"}' }
    const deleted = { isDeleted: true }
    const state = stateOf([...put(entry('a', 1, 1, deleted), entry('a', 2, 2), entry('b', 1, 3, deleted)), clear])
    expect([1, 2, 3].map((id) => state.versionsOfId(id).length)).toEqual([0, 1, 1])
  })

  test('is the same after compaction, whatever was changed and however keys were spelled', async () => {
    const action = fc.constantFrom('add', 'add with old key', 'hide', 'hide subject', 'remove', 'set', 'clear')
    const steps = fc.array(fc.tuple(action, fc.constantFrom('a', 'b'), fc.nat()), { maxLength: 30, size: 'max' })
    const contents = (state: SchemaState) => ({
      lastId: state.lastId,
      subjects: ['a', 'b'].map((subject) => [state.versions(subject), state.setting('CONFIG', subject)]),
    })
    await fc.assert(
      fc.property(steps, (list) => {
        const state = new SchemaState()
        const log: SchemasRecord[] = []
        for (const [name, subject, pick] of list) {
          const versions = state.versions(subject)
          const picked = versions[pick % versions.length]
          const version = (versions.at(-1)?.version ?? 0) + 1
          const added = state.recordsToPut(entry(subject, version, state.lastId + 1))
          const oldKey = JSON.stringify({ subject, version, magic: 1, keytype: 'SCHEMA' })
          const records = {
            add: () => added,
            'add with old key': () => [{ key: oldKey, value: added[0]!.value }],
            hide: () => (picked ? state.recordsToPut({ ...picked, isDeleted: true }) : []),
            'hide subject': () => (picked ? state.recordsToSoftDelete(subject) : []),
            remove: () => (picked ? state.recordsToRemove([picked]) : []),
            set: () => state.recordsToSet('CONFIG', subject, pick % 2 === 0 ? null : { pick }),
            clear: () => state.recordsToClear(),
          }[name]()
          log.push(...records)
          stateOf(records, state)
        }
        expect(contents(stateOf(compacted(log)))).toEqual(contents(state))
      }),
    )
  })
})
