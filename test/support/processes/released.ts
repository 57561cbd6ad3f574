/**
 * Released versions of Rookery, taken from git history, for tests of upgrades.
 *
 *   const checkout = await releasedCheckout('0.15')
 *   await using cluster = await ClusterProcesses.start({ checkout })
 *   await cluster.upgrade(1) // stops node 1 and starts it from this checkout
 *
 * `BrokerProcess` takes `checkout` too. A release runs on the dependencies that are installed for this checkout.
 */
import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'

/** The commit of each release. */
export const releaseCommits = {
  '0.1': 'f5bf749',
  '0.2': '240ef3c',
  '0.3': '01d13cab',
  '0.4': '2d1f5ea4',
  '0.5': '73794730',
  '0.6': '38307d28',
  '0.7': '9f8846fd',
  '0.8': '207053eb',
  '0.9': 'fb1dee3a',
  '0.10': 'c19591f3',
  '0.11': 'd178a4e9',
  '0.12': '3e3edac4',
  '0.13': '0bc438c3',
  '0.14': 'cc9b4124',
  '0.15': 'aabd8b5c',
} as const

export type Release = keyof typeof releaseCommits

const root = join(import.meta.dirname, '../../..')
const cache = join(root, 'node_modules/.cache/released')

/** Returns the directory of a runnable copy of the release. The first call makes it; that needs git and tar. */
export async function releasedCheckout(release: Release): Promise<string> {
  const commit = releaseCommits[release]
  const checkout = join(cache, commit)
  if (existsSync(checkout)) return checkout
  await mkdir(cache, { recursive: true })
  const draft = await mkdtemp(`${checkout}-`)
  try {
    execFileSync('tar', ['-x', '-C', draft], { input: archiveOf(commit) })
    await convertToJavaScript(join(draft, 'src'))
    await rename(draft, checkout)
  } catch (error) {
    // Another test process may have finished its copy first.
    if (!existsSync(checkout)) throw error
  } finally {
    await rm(draft, { recursive: true, force: true })
  }
  return checkout
}

function archiveOf(commit: string): Buffer {
  try {
    const args = ['archive', commit, 'package.json', 'proto', 'src']
    return execFileSync('git', args, { cwd: root, maxBuffer: 1 << 28, stdio: 'pipe' })
  } catch (cause) {
    throw new Error(`Commit ${commit} is not in this clone's history; \`git fetch --unshallow\` fetches it`, { cause })
  }
}

/** Node refuses to run TypeScript under node_modules. */
async function convertToJavaScript(directory: string): Promise<void> {
  for (const name of await readdir(directory, { recursive: true })) {
    if (!name.endsWith('.ts') || name.endsWith('.d.ts')) continue
    const path = join(directory, name)
    const code = stripTypeScriptTypes(await readFile(path, 'utf8'))
      .replace(/('\.\.?\/[^']+)\.ts'/g, "$1.js'")
      // From 0.12 on, the extension tells whether a file is in the bundle, from where the package's other files are nearer.
      .replaceAll("import.meta.url.endsWith('.ts') ? '../", "true ? '../")
    await writeFile(path.replace(/\.ts$/, '.js'), code)
    await rm(path)
  }
}
