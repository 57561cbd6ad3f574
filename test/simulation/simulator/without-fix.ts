/**
 * Takes one fix out of the sources as they are loaded, to show that a simulation would find its fault:
 *
 *     ROOKERY_WITHOUT_FIX=cron node --import ./test/simulation/simulator/without-fix.ts test/simulation/main.ts --procedures
 */
import { registerHooks } from 'node:module'
import { costlyFixes } from '../../integration/broker/limits/fixes.ts'
import { refusalFixes } from '../../oracle/refusals/fixes.ts'
import { fixes } from '../operations/procedures/fixes.ts'
import { directoryFixes } from './swarm/directories/fixes.ts'
import { staleFixes } from './swarm/stale/fixes.ts'

// `rookery start` would take the variable for a setting, so a node's process gets the name as `without-fix.ts?fix=NAME`.
const name = new URL(import.meta.url).searchParams.get('fix') ?? process.env.ROOKERY_WITHOUT_FIX ?? ''
const others = { ...staleFixes, ...costlyFixes, ...directoryFixes, ...refusalFixes }
const edits = name in fixes ? [fixes[name]!] : others[name]?.edits
if (edits === undefined)
  throw new Error(
    `ROOKERY_WITHOUT_FIX is "${name}", but must be one of ${Object.keys({ ...fixes, ...others }).join(', ')}`,
  )

registerHooks({
  load(url, context, next) {
    let loaded = next(url, context)
    for (const { file, text, without } of edits)
      if (url.endsWith(`/${file}`)) loaded = { ...loaded, source: `${loaded.source}`.replace(text, without) }
    return loaded
  },
})
