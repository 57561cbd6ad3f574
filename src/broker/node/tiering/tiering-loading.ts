import { hasTieredStorage } from '../../../foundation/config/index.ts'
import type { ThreadTiering, TieringOptions } from './thread-tiering.ts'

let loading: Promise<typeof import('./thread-tiering.ts')> | undefined

/** A simulation awaits this before it runs, because an import takes real time. */
export function loadTiering(): Promise<typeof import('./thread-tiering.ts')> {
  loading ??= import('./thread-tiering.ts')
  return loading
}

/** The tiered storage of one thread; undefined for a node without a store, which loads none of it. Throws `ConfigError`. */
export async function openTiering(options: TieringOptions): Promise<ThreadTiering | undefined> {
  const { roles, values } = options.config
  if (!roles.broker || !hasTieredStorage(values)) return undefined
  return await (await loadTiering()).ThreadTiering.open(options)
}
