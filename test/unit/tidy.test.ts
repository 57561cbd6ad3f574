import { existsSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { retiredWords } from '../support/tidy/retired-words.ts'
import { readSourceFiles, type SourceFile, sourceFile } from '../support/tidy/source-files.ts'
import {
  benchImports,
  confinedPackages,
  cycles,
  deadFiles,
  effects,
  type Findings,
  faceHeaders,
  faces,
  layering,
  leftovers,
  longFiles,
  owners,
  procedures,
  removals,
  suggestedCommands,
} from '../support/tidy/tidy-rules.ts'
import { testFilesMatching, testFilesOf, tiers } from '../tiers.ts'

type Rule = (files: readonly SourceFile[]) => Findings

const root = join(import.meta.dirname, '../..')
const repository = readSourceFiles(root, ['src', 'test', 'bench', 'scripts'])
  // This file plants what the rules look for.
  .filter((file) => file.path !== 'test/unit/tidy.test.ts')

const rules: Readonly<Record<string, Rule>> = {
  'an import points to a lower row': layering,
  'another folder is imported through its face': faces,
  'backup and refill import operations/copy/index.ts, and no file of the mirror': procedures,
  'a face says what it is': faceHeaders,
  'no file imports itself through others': cycles,
  'nothing that bench/ imports imports bench/': benchImports,
  'effects go through the platform': effects,
  'gRPC and Level each stay in their place': confinedPackages,
  'files are removed through one guard': removals,
  'replicas have one owner, and records one way out': owners,
  'one function puts values into suggested commands': suggestedCommands,
  'no name has a retired word': retiredWords,
  'no file is too long': longFiles,
  'no file is dead': deadFiles,
  'nothing is left from debugging': leftovers,
}

describe('the source', () => {
  test.each(Object.entries(rules))('%s', (_name, rule) => {
    const { checked, violations } = rule(repository)
    expect(violations).toEqual([])
    expect(checked, 'what the rule looked at').toBeGreaterThan(0)
  })
})

describe('the tiers in test/tiers.ts', () => {
  test('hold every test file exactly once', () => {
    const testFiles = testFilesMatching(['**/*'])
    expect(testFiles).toContain('test/unit/tidy.test.ts')
    expect(Object.values(tiers).flatMap(testFilesOf).sort()).toEqual(testFiles)
  })

  test('keep unit tests in the folders of src/', () => {
    const ownFolders = /^(bench|jepsen|simulation)$/ // the tests of bench/ and of two test harnesses
    const folders = new Set(testFilesMatching(['unit/*/**/*']).map((path) => dirname(path).slice('test/unit/'.length)))
    expect([...folders].filter((name) => !ownFolders.test(name) && !existsSync(join(root, 'src', name)))).toEqual([])
  })

  test.each([
    ['integration', ['cluster']],
    ['simulation', ['cluster', 'simulator', 'main.ts']],
  ])('keep test/%s/ in the parts of src/', (tier, others) => {
    const parts = new Set(repository.flatMap(({ path }) => /^src\/([^/]+)\//.exec(path)?.[1] ?? []))
    const entries = new Set(repository.flatMap(({ path }) => new RegExp(`^test/${tier}/([^/]+)`).exec(path)?.[1] ?? []))
    expect([...entries].filter((name) => !parts.has(name)).sort()).toEqual(others.toSorted())
  })

  test('keep files that start programs or skip tests out of the quick tier', () => {
    const quickFiles = new Set(testFilesOf(tiers.quick))
    const startsPrograms = /child_process$|^test\/support\/(peers|programs|certificates|small-disk|\w+-process)\.ts$/
    const misplaced = repository.filter(
      ({ path, imports, code }) =>
        quickFiles.has(path) &&
        (imports.some(({ target }) => startsPrograms.test(target)) ||
          /\b(test|describe)\.(skip|runIf|todo)/.test(code)),
    )
    expect(misplaced.map(({ path }) => path)).toEqual([])
  })
})

/** What `rule` says of a repository that is only these files. */
function violationsIn(rule: Rule, files: Readonly<Record<string, string>>): readonly string[] {
  return rule(Object.entries(files).map(([path, text]) => sourceFile(path, text))).violations
}

/** `rule` finds something in each of these files, one at a time. */
function expectCaught(rule: Rule, path: string, texts: readonly string[]): void {
  for (const text of texts) expect(violationsIn(rule, { [path]: text }), text).not.toEqual([])
}

function expectAllowed(rule: Rule, path: string, texts: readonly string[]): void {
  for (const text of texts) expect(violationsIn(rule, { [path]: text }), text).toEqual([])
}

describe('the rules', () => {
  test('see nothing in nothing', () => {
    for (const rule of Object.values(rules)) expect(rule([]).checked).toBe(0)
  })

  test('catch an import that points up or sideways, in each of its forms', () => {
    expectCaught(layering, 'src/storage/log/partition-log.ts', [
      "import { a } from '../../broker/node/index.ts'",
      "import type { A } from '../../control-plane/raft/index.ts'",
      "import { a,\n  b } from '../../broker/api/index.ts'",
      "import '../../broker/api/index.ts'",
      "export { a } from '../../control-plane/controller/index.ts'",
      "const a = await import('../../broker/api/index.ts')",
      "type A = typeof import('../../broker/api/index.ts')",
      "const a = require('../../broker/api/index.ts')",
      "import { a } from '../../../test/support/a.ts'",
    ])
    expectCaught(layering, 'src/storage/log/a.ts', ["import { a } from '../tiered/index.ts'"])
    expectCaught(layering, 'src/client/engine/a.ts', ["import { a } from '../../control-plane/metadata/index.ts'"])
    expectCaught(layering, 'src/broker/coordinators/group/a.ts', ["import { a } from '../share/index.ts'"])
    expectCaught(layering, 'src/unheard-of/index.ts', ['export const a = 1'])
    expectCaught(layering, 'src/broker/unheard-of/index.ts', ['export const a = 1'])
    expectAllowed(layering, 'src/storage/log/partition-log.ts', [
      "import { a } from '../../foundation/platform/index.ts'",
      "import { a } from './segment.ts'",
      "// import { a } from '../../broker/node/index.ts'",
      "/* import { a } from '../../broker/node/index.ts' */",
      "const text = '/*'; import { a } from '../../foundation/base/index.ts'; const more = '*/'",
    ])
  })

  test('catch an import past a face', () => {
    expectCaught(faces, 'src/storage/log/partition-log.ts', ["import { a } from '../../foundation/base/ids.ts'"])
    expectAllowed(faces, 'src/storage/log/partition-log.ts', [
      "import { a } from '../../foundation/base/index.ts'",
      "import { a } from '../../foundation/platform/simulated/index.ts'",
      "import { a } from './segment.ts'",
    ])
  })

  test('catch a backup that imports the mirror, or an inner file of the shared code', () => {
    expectCaught(procedures, 'src/operations/backup/restore.ts', [
      "import { a } from '../mirror/index.ts'",
      "import type { A } from '../copy/target-log.ts'",
    ])
    expectAllowed(procedures, 'src/operations/backup/restore.ts', ["import { a } from '../copy/index.ts'"])
  })

  test('catch a face without a header, or with nameless exports', () => {
    const header = '/**\n * log: segments.\n */\n'
    expectCaught(faceHeaders, 'src/storage/log/index.ts', [
      'export const a = 1',
      '/** log */',
      `${header}export * from './a.ts'`,
    ])
    expectAllowed(faceHeaders, 'src/storage/log/index.ts', [`${header}export { a } from './a.ts'`])
    expectCaught(faceHeaders, 'src/index.ts', ['export const a = 1'])
  })

  test('catch files that import each other', () => {
    const two = (kind: string) => ({
      'src/storage/log/a.ts': `import { b } from './b.ts'`,
      'src/storage/log/b.ts': `import ${kind}{ c } from './c.ts'`,
      'src/storage/log/c.ts': `import { a } from './a.ts'`,
    })
    expect(violationsIn(cycles, two(''))).toEqual([
      'src/storage/log/a.ts: imports itself: src/storage/log/a.ts -> src/storage/log/b.ts -> src/storage/log/c.ts -> src/storage/log/a.ts',
    ])
    expect(violationsIn(cycles, two('type '))).toHaveLength(1)
  })

  test('catch a helper of bench/ that imports bench/, but not a test of it', () => {
    const files = {
      'bench/a.ts': "import '../test/support/b.ts'",
      'test/support/b.ts': "import './c.ts'",
      'test/support/c.ts': "import type { D } from '../../bench/d.ts'",
      'test/unit/a.test.ts': "import '../../bench/a.ts'",
    }
    expect(violationsIn(benchImports, files)).toEqual([
      'test/support/c.ts: imports bench/d.ts, although bench/ depends on it',
    ])
  })

  test('catch a file of more than 1,100 lines', () => {
    expectCaught(longFiles, 'src/storage/log/a.ts', ['a\n'.repeat(1101)])
    expectCaught(longFiles, 'src/control-plane/raft/core/a.ts', ['a\n'.repeat(1101)])
    expectAllowed(longFiles, 'src/storage/log/a.ts', ['a\n'.repeat(1100)])
  })

  test('catch effects, but not where they belong', () => {
    const planted = [
      'const now = Date.now()',
      'const now = Date\n  .now()',
      'const { now } = { now: Date.now }',
      'const now = new Date()',
      'const now = new Date',
      'performance.now()',
      'process.hrtime.bigint()',
      'process.env.LAG',
      'Math.random()',
      "import { randomUUID } from 'node:crypto'",
      'crypto.getRandomValues(bytes)',
      'setTimeout(run, 5)',
      'setInterval(run, 5)',
      'setImmediate(run)',
      'AbortSignal.timeout(5)',
      "await fetch('https://example.org')",
      "import { readFileSync } from 'node:fs'",
      "import { readFile } from 'fs/promises'",
      "import net from 'node:net'",
      "import tls from 'node:tls'",
      "import dns from 'node:dns'",
      "import { Worker } from 'node:worker_threads'",
      "const fs = await import('node:fs')",
      "process.getBuiltinModule('node:fs')",
      "import { gzip } from 'node:zlib'",
      "import zlib from 'node:zlib'\nzlib.createGzip()",
    ]
    expectCaught(effects, 'src/storage/log/partition-log.ts', planted)
    for (const path of ['src/foundation/platform/real/a.ts', 'src/cli/main.ts', 'src/control-plane/rpc/a.ts'])
      expectAllowed(effects, path, planted)
    expectAllowed(effects, 'src/storage/log/partition-log.ts', [
      '// setTimeout is not for us, nor is Date.now',
      '/** Not Math.random. */',
      'const shown = new Date(timestampMs)',
      "import { gunzipSync, constants, crc32 } from 'node:zlib'",
      "import type { Stats } from 'node:fs'",
      'log.fetch(request)',
      'this.clock.now()',
    ])
  })

  test('catch code that removes, renames or truncates files without the file ownership check', () => {
    expectCaught(removals, 'src/storage/log/log-manager.ts', [
      'await files.remove(path)',
      'await this.#files.removeTree(path)',
      'platform.files\n  .rename(from, to)',
      'await handle.truncate(0)',
    ])
    expectCaught(removals, 'src/cli/commands/a.ts', [
      "import { rm } from 'node:fs/promises'\nawait rm(path)",
      "import fs from 'node:fs'\nfs.writeFileSync(path, text)",
    ])
    expectAllowed(removals, 'src/storage/log/own-files.ts', ['await files.remove(path)'])
    expectAllowed(removals, 'src/storage/log/log-manager.ts', [
      'await removeOwnFile(environment, path)',
      'group.remove(member)',
    ])
  })

  test("catch code that changes a replica's state or removes records outside their folders", () => {
    const changes = ['directory.marks.clearDoubt(name)', 'await notes.set(name, undefined)', 'replica.damage = error']
    const removes = ['await this.#store.removeFirst(1, 0)', 'store.truncateTo(cut, end)', 'cutPartition(a, b)']
    const others = ['await segment.remove()', 'await removeOwnDirectory(environment, path)']
    expectCaught(owners, 'src/storage/log/log-manager.ts', [...changes, ...removes, ...others])
    expectCaught(owners, 'src/storage/log/directory/placement.ts', removes)
    expectCaught(owners, 'src/storage/tiered/catalog.ts', ['await store.delete(key)'])
    expectAllowed(owners, 'src/storage/log/directory/placement.ts', changes)
    expectAllowed(owners, 'src/storage/log/removal/log-remover.ts', removes)
    expectAllowed(owners, 'src/storage/log/log-manager.ts', ['marks.get(name)', 'replica.damage === error'])
  })

  test('catch gRPC and Level outside their places', () => {
    expectCaught(confinedPackages, 'src/control-plane/raft/driver.ts', [
      "import { Level } from 'level'",
      "import { ClassicLevel } from 'classic-level'",
      "import { Server } from '@grpc/grpc-js'",
      "const grpc = await import('@grpc/grpc-js')",
    ])
    expectAllowed(confinedPackages, 'src/foundation/platform/real/disk/level-binding.ts', [
      "import { Level } from 'level'",
    ])
    expectAllowed(confinedPackages, 'src/control-plane/rpc/server.ts', ["import { Server } from '@grpc/grpc-js'"])
  })

  test('catch a file that nothing imports', () => {
    const files = {
      'src/index.ts': "import './a.ts'",
      'src/a.ts': "new URL('./worker.ts', import.meta.url)",
      'src/worker.ts': 'new URL(`./other${extension}`, import.meta.url)',
      'src/other.ts': '',
      'src/dead.ts': "import './deader.ts'",
      'src/deader.ts': '',
      'src/tested.ts': '',
      'test/unit/tested.test.ts': "import '../../src/tested.ts'",
    }
    expect(violationsIn(deadFiles, files)).toEqual([
      'src/dead.ts: nothing imports it',
      'src/deader.ts: nothing imports it',
    ])
  })

  test('catch a value in a suggested command', () => {
    expectCaught(suggestedCommands, 'src/cli/a.ts', [
      '`Run rookery groups delete ${id}`',
      "`rookery acls add --user '${id}'`",
      '`rookery topics alter a --config retention.ms=${value}`',
      "'rookery groups delete ' + id",
    ])
    expectAllowed(suggestedCommands, 'src/cli/a.ts', [
      'suggested`rookery groups delete ${id}`',
      '`See rookery groups. ${id}`',
    ])
  })

  test('catch a retired word in a name, but not in text or in its proper meaning', () => {
    expectCaught(retiredWords, 'src/broker/replication/a.ts', [
      'const lastAnswer = 1',
      'class A { #onFault() {} }',
      'interface ReplicaProbe {}',
      'class SpreadLeaders {}',
      'function a(folder: string) {}',
      'const text = `${keptRecords}`',
    ])
    expectAllowed(retiredWords, 'src/broker/replication/a.ts', ["const a = 'no answer'", 'const byDefault = 1'])
    expectAllowed(retiredWords, 'src/storage/log/a.ts', ['const isDiskFault = 1', 'log({ folders: paths })'])
  })

  test('catch what is left from debugging', () => {
    expectCaught(leftovers, 'src/storage/log/a.ts', ["console.log('here')", 'debugger', '// TODO later', '/* FIXME */'])
    expectCaught(leftovers, 'test/unit/a.test.ts', ["test.only('a', () => {})", "describe.only('a', () => {})"])
    expectAllowed(leftovers, 'src/cli/main.ts', ["console.log('table')"])
    expectAllowed(leftovers, 'test/unit/a.test.ts', ["console.log('skipped')", "test('.only', () => {})"])
  })
})
