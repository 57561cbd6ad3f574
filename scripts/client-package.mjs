// Assembles the package `rookery-client` from dist/. It has the main package's files for `rookery/client` and `rookery/queue`.
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'

const entries = ['client', 'queue']
const sharedFields = ['version', 'license', 'type', 'engines', 'repository', 'homepage', 'bugs']

export function assembleClientPackage(folder) {
  rmSync(folder, { recursive: true, force: true })
  const code = entries.flatMap((name) => ['js', 'cjs', 'd.ts', 'd.cts'].map((extension) => `dist/${name}.${extension}`))
  const declarations = reachableDeclarations(entries.map((name) => `dist/types/${name}.d.ts`))
  const paths = [...code, 'dist/client-chunks', 'dist/types/package.json', ...declarations]
  for (const path of [...paths, 'LICENSE', 'THIRD-PARTY-NOTICES.md'])
    cpSync(path, join(folder, path), { recursive: true })
  cpSync('scripts/client-readme.md', join(folder, 'README.md'))
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify(manifest(), null, 2)}\n`)
}

function manifest() {
  const main = JSON.parse(readFileSync('package.json', 'utf8'))
  return {
    name: `${main.name}-client`,
    description: 'A Kafka client and job queue for Node, without dependencies or native code',
    keywords: ['kafka', 'client', 'producer', 'consumer', 'transactions', 'queue'],
    ...Object.fromEntries(sharedFields.map((field) => [field, main[field]])),
    main: './dist/client.cjs',
    types: './dist/client.d.cts',
    typesVersions: { '*': { client: main.typesVersions['*'].client, queue: main.typesVersions['*'].queue } },
    // With `./client`, a program changes packages by an alias, or by replacing one word.
    exports: {
      '.': main.exports['./client'],
      './client': main.exports['./client'],
      './queue': main.exports['./queue'],
      './package.json': './package.json',
    },
  }
}

/** The files, and all that they import. */
export function reachableDeclarations(roots) {
  const found = new Set(roots.map((path) => join(path)))
  for (const path of found) {
    for (const [, target] of readFileSync(path, 'utf8').matchAll(/(?:from |import\()["'](\.[^"']+)\.[jt]s["']/g)) {
      found.add(join(dirname(path), `${target}.d.ts`))
    }
  }
  return found
}
