import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join, resolve } from 'node:path'
import { deflateSync } from 'node:zlib'
import type { BuildOptions, ChunkingContext, Plugin } from 'rolldown'

// Bundles the package's JavaScript. Loading a hundred small files would double the time of a short command.

/** Workers look up their tasks by export name, and only an entry keeps all its exports. */
const workerTasks = {
  'chunks/recode-task': 'src/foundation/protocol/compression/recode.ts',
  'chunks/walk-task': 'src/foundation/protocol/compression/compressed-walk.ts',
  'chunks/schema-task': 'src/foundation/schemas/tasks.ts',
}

/**
 * Each of these modules gets one chunk for everything that it imports and no earlier one does. So these chunks have no
 * cycles. Rolldown alone makes a chunk for each set of importers, and Node resolves each import between them.
 */
const layers = {
  base: 'src/foundation/base/index.ts',
  platform: 'src/foundation/platform/index.ts',
  records: 'src/foundation/protocol/batches/records.ts',
  'unpack-limits': 'src/foundation/protocol/compression/unpack-limits.ts',
  walk: 'src/foundation/protocol/compression/compressed-walk.ts',
  protocol: 'src/foundation/protocol/index.ts',
  telemetry: 'src/foundation/telemetry/index.ts',
  'kafka-client': 'src/foundation/network/kafka-client.ts',
  network: 'src/foundation/network/index.ts',
  config: 'src/foundation/config/index.ts',
  metadata: 'src/control-plane/metadata/index.ts',
  security: 'src/control-plane/security/index.ts',
  log: 'src/storage/log/index.ts',
  'control-plane': 'src/control-plane/coordination/thread/control-program.ts',
  transaction: 'src/broker/coordinators/transaction/index.ts',
  group: 'src/broker/coordinators/group/index.ts',
  node: 'src/broker/node/index.ts',
}

let layerOfModule: Map<string, string> | undefined

/** Null leaves the module to Rolldown. An entry must stay in its own file, where workers look for it. */
function layerOf(id: string, context: ChunkingContext): string | null {
  layerOfModule ??= assignLayers(context)
  return context.getModuleInfo(id)?.isEntry ? null : (layerOfModule.get(id) ?? null)
}

function assignLayers(context: ChunkingContext): Map<string, string> {
  const assigned = new Map<string, string>()
  const visit = (id: string, layer: string) => {
    if (assigned.has(id)) return
    assigned.set(id, layer)
    for (const imported of context.getModuleInfo(id)?.importedIds ?? []) visit(imported, layer)
  }
  for (const [layer, path] of Object.entries(layers)) visit(resolve(path), layer)
  return assigned
}

/** Dependencies are not bundled: some are native, and users update them on their own. */
const external = /^[^./]/

function licenseComment(title: string, name: string): string {
  const folder = dirname(createRequire(import.meta.url).resolve(`${name}/package.json`))
  return `/*! ${title}: ${readFileSync(join(folder, 'LICENSE'), 'utf8')}*/`
}

/** The console's page, with Preact and jsdiff inside. */
export const consolePage = {
  input: 'src/http/console/page/main.tsx',
  platform: 'browser',
  // The image is built without the root's tsconfig.json.
  tsconfig: false,
  transform: { jsx: { runtime: 'automatic', importSource: 'preact' } },
  output: {
    dir: 'dist/console',
    minify: true,
    postBanner: licenseComment('Preact', 'preact') + licenseComment('jsdiff', 'diff'),
  },
  plugins: [
    {
      name: 'static-files',
      generateBundle() {
        for (const fileName of ['index.html', 'style.css', 'icon.svg']) {
          this.emitFile({ type: 'asset', fileName, source: readFileSync(`src/http/console/page/${fileName}`) })
        }
      },
    },
  ],
} satisfies BuildOptions

/** Makes the client's code independent of node_modules and of its own place on the disk, so that any bundler can take it. */
const selfContained: Plugin = {
  name: 'self-contained',
  load(id) {
    // Key stores are read only from files, and the client takes PEM text.
    if (/real[\\/]certificates[\\/](jks|pkcs12)\.ts$/.test(id)) return 'export {}'
    if (!/compression[\\/]codec-libraries\.ts$/.test(id)) return null
    const entry = createRequire(import.meta.url).resolve('@platformatic/wasm-utils')
    // Deflated, because the small package has it twice: as an ES module and as CommonJS.
    const base64 = deflateSync(readFileSync(join(dirname(entry), 'native.wasm'))).toString('base64')
    return `/*! Contains WebAssembly from @platformatic/wasm-utils. THIRD-PARTY-NOTICES.md has the licences. */
import { wasmCodecs } from './wasm-codecs.ts'
export const codecLibraries = wasmCodecs(() =>
  process.getBuiltinModule('node:zlib').inflateSync(Buffer.from('${base64}', 'base64')))`
  },
}

/** An ES module that imports node:util runs all its lazy getters, which load worker_threads and more. That takes 2 to 4 ms. */
const lazyUtil: Plugin = {
  name: 'lazy-util',
  resolveId: (id) => (id === 'node:util' ? { id, external: false } : null),
  load: (id) => (id === 'node:util' ? "export const { inspect, types } = process.getBuiltinModule('node:util')" : null),
}

/** The small package has the code twice, so the CommonJS names only the folder that each part comes from. */
const shortMarks: Plugin = {
  name: 'short-marks',
  generateBundle({ format }, bundle) {
    if (format !== 'cjs') return
    for (const file of Object.values(bundle)) {
      if (file.type === 'chunk') file.code = file.code.replace(/^(\/\/(?:#region)? src\/[\w-]+\/[\w-]+\/).*/gm, '$1')
    }
  },
}

/** `rookery/client` and `rookery/queue`. The main package and the small one get the same files. */
function clientBundle(format: 'esm' | 'cjs') {
  const extension = format === 'esm' ? 'js' : 'cjs'
  return {
    input: { client: 'src/client.ts', queue: 'src/queue.ts' },
    platform: 'node',
    external: (id) => id !== 'node:util' && external.test(id),
    plugins: [selfContained, lazyUtil, shortMarks],
    treeshake: { moduleSideEffects: false },
    output: {
      dir: 'dist',
      ...(format === 'cjs' && { format, strict: true, dynamicImportInCjs: false }),
      entryFileNames: `[name].${extension}`,
      chunkFileNames: `client-chunks/[name]-[hash].${extension}`,
      minifyInternalExports: false,
      comments: { legal: true, jsdoc: false, annotation: false },
    },
  } satisfies BuildOptions
}

/** The agent lies outside of any package. It finds a release's dependencies by NODE_PATH, which only `require` reads. */
const requiredDependencies: Plugin = {
  name: 'required-dependencies',
  resolveId: (id, importer) => (importer && external.test(id) && !id.startsWith('node:') ? `\0required:${id}` : null),
  load(id) {
    if (/real[\\/]disk[\\/]level-binding\.ts$/.test(id)) return 'export {}' // it opens no metadata log
    const [, name] = id.split('\0required:')
    return name && `export default process.getBuiltinModule('node:module').createRequire(import.meta.url)('${name}')`
  },
}

/** `rookery deploy` sends this file and host.sh to each host. Both lie beside the chunk that reads them. */
export const deployAgent = {
  input: { 'chunks/deploy-agent': 'src/cli/deploy/agent/main.ts' },
  platform: 'node',
  treeshake: { moduleSideEffects: false },
  output: { dir: 'dist', codeSplitting: false, comments: false },
  plugins: [
    requiredDependencies,
    {
      name: 'host-script',
      generateBundle() {
        this.emitFile({ type: 'asset', fileName: 'chunks/host.sh', source: readFileSync('src/cli/deploy/host.sh') })
      },
    },
  ],
} satisfies BuildOptions

export default [
  consolePage,
  deployAgent,
  clientBundle('esm'),
  clientBundle('cjs'),
  {
    input: {
      index: 'src/index.ts',
      vitest: 'src/vitest.ts',
      'cli/main': 'src/cli/main.ts',
      // Beside the chunks that start them, as their sources are. The CommonJS build starts the same files.
      'chunks/offload-worker': 'src/foundation/platform/real/threads/offload-worker.ts',
      'chunks/thread-main': 'src/foundation/platform/real/threads/thread-main.ts',
      'chunks/control-program': 'src/control-plane/coordination/thread/control-program.ts',
      'chunks/data-program': 'src/broker/node/threads/data-program.ts',
      ...workerTasks,
    },
    platform: 'node',
    external,
    preserveEntrySignatures: 'allow-extension', // the groups require it
    // A command that only calls brokers then loads no server, no consumer, and no check of compressed batches.
    treeshake: {
      moduleSideEffects: [
        { test: /src[\\/](?:foundation[\\/](?:network|protocol)|client[\\/]engine)[\\/]/, sideEffects: false },
      ],
    },
    output: {
      dir: 'dist',
      codeSplitting: { includeDependenciesRecursively: false, groups: [{ name: layerOf, debugName: 'layers' }] },
      chunkFileNames: 'chunks/[name]-[hash].js', // one folder deep, as cli/program.ts is: it looks for package.json
      minifyInternalExports: false,
      comments: false,
      sourcemap: true,
      sourcemapExcludeSources: true, // stack traces need only positions
    },
  },
  // For loaders such as Jest's, which can neither require an ES module nor run import().
  {
    // An entry in chunks/ keeps the relative paths to workers and to proto/ valid for all code.
    input: {
      'chunks/index': 'src/index.ts',
      ...workerTasks,
    },
    platform: 'node',
    external: (id) => id !== 'jose' && external.test(id), // jose is only an ES module
    output: {
      dir: 'dist',
      format: 'cjs',
      strict: true,
      dynamicImportInCjs: false,
      entryFileNames: '[name].cjs',
      chunkFileNames: 'chunks/[name]-[hash].cjs',
      minifyInternalExports: false,
      comments: false,
    },
  },
] satisfies BuildOptions[]
