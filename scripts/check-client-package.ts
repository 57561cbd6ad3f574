// `npm run check:client-package`: installs the built small package in an empty project, and uses it with the built broker.
import { execFile } from 'node:child_process'
import { globSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { promisify } from 'node:util'

/** This is to catch a part of the broker that gets into the package by mistake, so it leaves room for ordinary fixes. */
const maxInstalledBytes = 2_000_000

const program = `async function main(bootstrapServers, topic) {
  for (const compression of ['none', 'gzip', 'snappy', 'lz4', 'zstd']) {
    const kafka = await connect({ bootstrapServers, compression })
    await kafka.transaction(({ send }) => send(topic, { value: compression }))
    await kafka.close()
  }
  const [left, done] = [new Set(['none', 'gzip', 'snappy', 'lz4', 'zstd']), Promise.withResolvers()]
  const worker = await work({ bootstrapServers, topic, from: 'earliest', onError: done.reject }, (job) => {
    if (left.delete(job.json()) && left.size === 0) done.resolve()
  })
  await done.promise.finally(() => worker.stop())
}
main(...process.argv.slice(2))
`
const programs = {
  'esm.mjs': `import { connect } from 'rookery-client'\nimport { work } from 'rookery-client/queue'\n${program}`,
  'cjs.cjs': `const { connect } = require('rookery-client')\nconst { work } = require('rookery-client/queue')\n${program}`,
}

const project = mkdtempSync(join(tmpdir(), 'rookery-client-'))
try {
  const sizeBytes = await install()
  await runPrograms()
  console.log(`rookery-client works, and has ${Math.round(sizeBytes / 1000)} kB`)
} catch (error) {
  console.error(`The small package is not fit: ${(error as Error).message}`)
  process.exitCode = 1
} finally {
  rmSync(project, { recursive: true, force: true })
}

/** Returns the installed size. */
async function install(): Promise<number> {
  const manifest = JSON.parse(readFileSync('dist-client/package.json', 'utf8')) as Record<string, unknown>
  const unwanted = Object.keys(manifest).filter((field) => /dependencies|scripts/i.test(field))
  if (unwanted.length > 0) throw new Error(`Its package.json has ${unwanted.join(', ')}`)
  writeFileSync(join(project, 'package.json'), '{ "private": true }')
  await run('npm', 'pack', resolve('dist-client'))
  await run('npm', 'install', '--offline', '--no-audit', `./${manifest.name}-${manifest.version}.tgz`)
  const files = globSync('node_modules/**/*.*', { cwd: project }).map((path) => join(project, path))
  for (const path of files.filter((each) => /\.c?js$/.test(each))) {
    // A bundler cannot follow these, and the first would also be a dependency.
    const found = /(?:from |import\(|require\()"(?!node:|\.)[^"]+"|import\.meta|createRequire|__filename/.exec(
      readFileSync(path, 'utf8'),
    )
    if (found !== null) throw new Error(`${path} has ${found[0]}`)
  }
  const sizeBytes = files.reduce((sum, path) => sum + statSync(path).size, 0)
  if (sizeBytes > maxInstalledBytes) throw new Error(`It has ${sizeBytes} bytes; the limit is ${maxInstalledBytes}`)
  return sizeBytes
}

async function runPrograms(): Promise<void> {
  const { startBroker }: typeof import('../src/index.ts') = await import(pathToFileURL('dist/index.js').href)
  const broker = await startBroker()
  try {
    for (const [name, code] of Object.entries(programs)) {
      writeFileSync(join(project, name), code)
      // The flag makes `require` load the CommonJS build.
      await run(process.execPath, '--no-experimental-require-module', name, broker.bootstrapServers, name)
    }
  } finally {
    await broker.stop()
  }
}

async function run(command: string, ...args: string[]): Promise<void> {
  const shell = command === 'npm' && process.platform === 'win32'
  await promisify(execFile)(command, args, { cwd: project, timeout: 120_000, shell })
}
