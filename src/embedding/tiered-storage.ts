import { resolve } from 'node:path'
import type { NodeOptions } from '../broker/node/index.ts'
import type { ConfigProblem, SettingValue } from '../foundation/config/index.ts'
import { createMemoryFiles, createRealPlatform } from '../foundation/platform/index.ts'
import type { BrokerOptions } from './broker-types.ts'

type Settings = Readonly<Record<string, SettingValue>>

interface TieringPlan {
  /** The user's settings, with those of the option `tieredStorage`. */
  readonly config: Settings
  /** All nodes share it. */
  readonly openTieredStore: NonNullable<NodeOptions['openTieredStore']>
}

const ownKeys = ['system.enable', 'url', 'endpoint', 'region'].map((name) => `remote.log.storage.${name}`)

export function tieredStorageProblems({ tieredStorage, config = {} }: Pick<BrokerOptions, 'tieredStorage' | 'config'>) {
  const problems: ConfigProblem[] = []
  if (tieredStorage === undefined) return problems
  if (typeof tieredStorage !== 'string' || tieredStorage === '' || tieredStorage.includes('://')) {
    const message = 'tieredStorage: expected memory or a directory; for a bucket, set remote.log.storage.url in config'
    problems.push({ key: undefined, message })
  }
  for (const key of ownKeys.filter((each) => each in config)) {
    problems.push({ key, message: `${key} cannot be used with the option tieredStorage: set one of the two` })
  }
  return problems
}

/** A directory is on the real disk, even if the nodes keep their own data in memory. */
export function planTiering(option: BrokerOptions['tieredStorage'], config: Settings): TieringPlan {
  const files = option === 'memory' ? createMemoryFiles() : createRealPlatform().files
  const url = option === 'memory' ? '/tiered-storage' : option && resolve(option)
  const own = url === undefined ? {} : { 'remote.log.storage.system.enable': true, 'remote.log.storage.url': url }
  return { config: { ...config, ...own }, openTieredStore: (open) => open(files) }
}
