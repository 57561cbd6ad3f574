// Builds dist/, and the small package in dist-client/. Plain JavaScript, because an install from git runs it on the user's Node.
import { execFileSync } from 'node:child_process'
import { chmodSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { assembleClientPackage, reachableDeclarations } from './client-package.mjs'

process.chdir(join(import.meta.dirname, '..'))
rmSync('dist', { recursive: true, force: true })
run('rolldown', 'rolldown', ['--config'])
// npm does this only when it links the program, so after another build the linked command would fail with "Permission denied".
chmodSync('dist/cli/main.js', 0o755)
run('typescript', 'tsc', ['--project', 'tsconfig.build.json'])

// tsc declares every module that the code imports, but the public types need only some.
const needed = reachableDeclarations(['index', 'client', 'queue', 'vitest'].map((name) => `dist/types/${name}.d.ts`))
for (const name of readdirSync('dist/types', { recursive: true })) {
  const path = join('dist/types', name)
  if (path.endsWith('.d.ts') && !needed.has(path)) rmSync(path)
}

// The declarations are marked as CommonJS, which both kinds of module can import. So one copy serves both.
writeFileSync('dist/types/package.json', '{ "type": "commonjs" }\n')
writeFileSync('dist/index.cjs', "module.exports = require('./chunks/index.cjs')\n")
for (const name of ['index', 'client', 'queue']) {
  // The references bring Buffer, AsyncDisposable and PromiseWithResolvers, whatever the user's `types` and `lib` say.
  const entry = `/// <reference types="node" />
/// <reference lib="es2024.promise" />
/// <reference lib="esnext.disposable" />
export * from './types/${name}.js'
`
  writeFileSync(`dist/${name}.d.ts`, entry)
  writeFileSync(`dist/${name}.d.cts`, entry)
}
// vitest loads only ES modules.
renameSync('dist/types/vitest.d.ts', 'dist/vitest.d.ts')
assembleClientPackage('dist-client')

function run(packageName, program, args) {
  const folder = join('node_modules', packageName)
  const { bin } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  // The output is captured, and shown only on failure: `npm pack --json` needs standard output for itself.
  execFileSync(process.execPath, [join(folder, bin[program]), ...args], { encoding: 'utf8' })
}
