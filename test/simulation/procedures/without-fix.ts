/**
 * Takes one fix out of the sources as they are loaded, to show that the simulation would find its fault:
 *
 *     ROOKERY_WITHOUT_FIX=cron node --import ./test/simulation/procedures/without-fix.ts test/simulation/main.ts --procedures
 */
import { registerHooks } from 'node:module'
import { fixes } from './fixes.ts'

const name = process.env.ROOKERY_WITHOUT_FIX ?? ''
const fix = fixes[name]
if (fix === undefined)
  throw new Error(`ROOKERY_WITHOUT_FIX is "${name}", but must be one of ${Object.keys(fixes).join(', ')}`)

registerHooks({
  load(url, context, next) {
    const loaded = next(url, context)
    return url.endsWith(`/${fix.file}`)
      ? { ...loaded, source: `${loaded.source}`.replace(fix.text, fix.without) }
      : loaded
  },
})
