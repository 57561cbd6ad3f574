import { createRequire } from 'node:module'
import { constants } from 'node:os'
import { isMainThread } from 'node:worker_threads'

export { Level } from 'level'

/**
 * `RTLD_NODELETE` of dlopen(3), which keeps a library loaded after it is closed. Node has no constant for it. Other
 * systems keep libraries loaded anyway, or lack the flag.
 */
const stayLoaded: Partial<Record<NodeJS.Platform, number>> = { linux: 0x1000, freebsd: 0x1000, darwin: 0x80 }

if (!isMainThread) keepLevelLoaded()

/**
 * LevelDB's compaction thread never exits. Node unloads a native module when the last worker that uses it ends, which
 * would crash that thread with SIGSEGV. Modules of the main thread are never unloaded.
 */
function keepLevelLoaded(): void {
  const flag = stayLoaded[process.platform]
  if (flag === undefined) return
  for (const file of Object.keys(createRequire(import.meta.url).cache)) {
    if (file.includes('classic-level') && file.endsWith('.node')) {
      process.dlopen({ exports: {} }, file, constants.dlopen.RTLD_LAZY | flag)
    }
  }
}
