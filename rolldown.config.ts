import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'
import type { BuildOptions } from 'rolldown'

// Bundles the package's JavaScript. Loading a hundred small files would double the time of a short command.

/** Workers look up their tasks by export name, and only an entry keeps all its exports. */
const workerTasks = {
  'chunks/compression-task': 'src/protocol/compression.ts',
  'chunks/repack-task': 'src/log/repack.ts',
  'chunks/schema-task': 'src/schemas/tasks.ts',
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

export default [
  consolePage,
  {
    input: {
      index: 'src/index.ts',
      queue: 'src/queue.ts',
      vitest: 'src/vitest.ts',
      'cli/main': 'src/cli/main.ts',
      // Beside the chunks that start them, as their sources are. The CommonJS build starts the same files.
      'chunks/offload-worker': 'src/platform/real/offload-worker.ts',
      'chunks/thread-main': 'src/platform/real/thread-main.ts',
      'chunks/control-program': 'src/control-plane/thread/control-program.ts',
      'chunks/data-program': 'src/node/threads/data-program.ts',
      ...workerTasks,
    },
    platform: 'node',
    external,
    output: {
      dir: 'dist',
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
    input: { 'chunks/index': 'src/index.ts', 'chunks/queue': 'src/queue.ts', ...workerTasks },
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
