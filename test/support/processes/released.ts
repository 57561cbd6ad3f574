/**
 * Released versions of Rookery, taken from git history, for tests of upgrades.
 *
 *   const checkout = await releasedCheckout('240ef3c')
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

export type Release =
  | 'f5bf749'
  | '240ef3c'
  | '01d13cab'
  | 'df0724bb'
  | '2d1f5ea4'
  | '73794730'
  | '38307d28'
  | '9f8846fd'
  | '207053eb'
  | 'fb1dee3a'
  | 'c19591f3'
  | 'd178a4e9'

const root = join(import.meta.dirname, '../../..')
const cache = join(root, 'node_modules/.cache/released')

/** Returns the directory of a runnable copy of the release. The first call makes it; that needs git and tar. */
export async function releasedCheckout(commit: Release): Promise<string> {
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

function archiveOf(commit: Release): Buffer {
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
    const code = stripTypeScriptTypes(await readFile(path, 'utf8')).replace(/('\.\.?\/[^']+)\.ts'/g, "$1.js'")
    await writeFile(path.replace(/\.ts$/, '.js'), code)
    await rm(path)
  }
}
