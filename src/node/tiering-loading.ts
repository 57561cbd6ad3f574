import { hasTieredStorage } from '../config/index.ts'
import type { ThreadTiering, TieringOptions } from './tiering/thread-tiering.ts'

/** The tiered storage of one thread; undefined for a node without a store, which loads none of it. Throws `ConfigError`. */
export async function openTiering(options: TieringOptions): Promise<ThreadTiering | undefined> {
  const { roles, values } = options.config
  if (!roles.broker || !hasTieredStorage(values)) return undefined
  return await (await import('./tiering/thread-tiering.ts')).ThreadTiering.open(options)
}
