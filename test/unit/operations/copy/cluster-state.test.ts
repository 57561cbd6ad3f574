import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { schemasTopic } from '../../../../src/foundation/config/index.ts'
import { clusterParts } from '../../../../src/operations/backup/format/index.ts'
import { clusterState } from '../../../../src/operations/copy/cluster-state.ts'

const src = join(import.meta.dirname, '../../../../src')

function namesIn(files: string, pattern: RegExp): string[] {
  const names = globSync(files, { cwd: src }).flatMap(
    (file) => readFileSync(join(src, file), 'utf8').match(pattern) ?? [],
  )
  expect(names, `${pattern} in ${files}`).not.toEqual([])
  return names
}

const quoted = (unions: readonly string[]) => unions.flatMap((union) => union.match(/\w+/g)!)

test('every kind of state that a cluster stores is in the list of what mirrors and backups do with it', () => {
  const stored = [
    ...namesIn('control-plane/metadata/{records,security,acl-table}.ts', /(?<=readonly type: ')\w+/g),
    ...quoted(namesIn('control-plane/metadata/records.ts', /(?<=type ConfigResourceType =).+/g)).map(
      (kind) => `settings of a ${kind}`,
    ),
    ...namesIn('foundation/config/**/*.ts', /(?<=Topic = ')_\w+/g),
    ...quoted(namesIn('broker/coordinators/group/**/*.ts', /(?<=type GroupType =).+/g)).map((type) => `${type} group`),
    schemasTopic,
  ]
  const listed = Object.values(clusterState).flatMap(({ storedAs }): readonly string[] => storedAs)
  expect(listed.sort()).toEqual([...new Set(stored)].sort())
})

test('a snapshot has a place for every kind of state that is copied or named', () => {
  const inTopicsAndSlices = ['topics', 'topicSettings', 'schemas', 'transactions', 'placement']
  const kinds = Object.entries(clusterState).flatMap(([kind, { treatment }]) => (treatment === 'local' ? [] : kind))
  expect(kinds.sort()).toEqual([...inTopicsAndSlices, 'groups', 'shareGroups', ...clusterParts].sort())
})
