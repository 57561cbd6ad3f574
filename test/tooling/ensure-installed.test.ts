import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { writeFiles } from '../package/projects.ts'
import { root } from '../support/manual/readme.ts'
import { runProgram } from '../support/processes/programs.ts'
import { temporaryFolder } from '../support/temporary-folder.ts'

test('a dry run of packing a new clone installs the build tools, without which it would list no dist/', async () => {
  await using folder = await temporaryFolder()
  const script = 'scripts/ensure-installed.cjs'
  const manifest = { name: 'sample', version: '1.0.0', devDependencies: { tool: 'file:tool' } }
  const packages = { '': manifest, 'node_modules/tool': { resolved: 'tool', link: true }, tool: { version: '1.0.0' } }
  await writeFiles(folder.path, {
    [script]: readFileSync(join(root, script), 'utf8'),
    'package.json': JSON.stringify({ ...manifest, scripts: { prepack: `node ${script}` } }),
    'package-lock.json': JSON.stringify({ lockfileVersion: 3, packages }),
    'tool/package.json': '{ "name": "tool", "version": "1.0.0" }',
  })
  const { exitCode, output } = await runProgram('npm', ['pack', '--dry-run', '--offline'], { cwd: folder.path })
  expect(exitCode, output).toBe(0)
  expect(existsSync(join(folder.path, 'node_modules/tool')), output).toBe(true)
})
