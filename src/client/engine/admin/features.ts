import { apis } from '../../../foundation/protocol/index.ts'
import type { Cluster } from '../cluster.ts'
import { type BrokerConnection, clientSoftware } from '../connection.ts'
import { expectNoError } from '../errors.ts'

export interface Feature {
  readonly name: string
  /** The level in use; 0 is off. */
  readonly level: number
  /** The highest level that all running brokers support. */
  readonly maxLevel: number
}

/** Sorted by name. */
export async function listFeatures(cluster: Cluster): Promise<readonly Feature[]> {
  const brokers = await Promise.all((await cluster.brokers()).map(featuresOf))
  const names = new Set(brokers.flatMap(({ supported }) => [...supported.keys()]))
  return [...names].sort().map((name) => ({
    name,
    level: Math.max(...brokers.map(({ finalized }) => finalized.get(name) ?? 0)),
    maxLevel: Math.min(...brokers.map(({ supported }) => supported.get(name) ?? 0)),
  }))
}

/** The highest level that any running broker supports; at least 1. */
export async function highestKnownLevel(cluster: Cluster, name: string): Promise<number> {
  const brokers = await Promise.all((await cluster.brokers()).map(featuresOf))
  return Math.max(1, ...brokers.map(({ supported }) => supported.get(name) ?? 0))
}

/** One broker's levels in use and highest supported levels, by feature. */
export async function featuresOf(
  connection: BrokerConnection,
): Promise<Record<'finalized' | 'supported', ReadonlyMap<string, number>>> {
  const { errorCode, finalizedFeatures, supportedFeatures } = await connection.call(apis.ApiVersions, clientSoftware)
  expectNoError('Features', errorCode)
  return {
    finalized: new Map(finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel])),
    supported: new Map(supportedFeatures.map(({ name, maxVersion }) => [name, maxVersion])),
  }
}

/** Throws `RequestRefusedError`, for example if a registered node does not support the level. */
export async function upgradeFeature(
  cluster: Cluster,
  feature: string,
  level: number,
  validateOnly: boolean,
): Promise<void> {
  const connection = await cluster.controller()
  const { timeoutMs } = cluster
  const request = { timeoutMs, featureUpdates: [{ feature, maxVersionLevel: level }], validateOnly }
  const response = await connection.call(apis.UpdateFeatures, request, { timeoutMs: timeoutMs + 1000 })
  for (const { errorCode, errorMessage } of [response, ...response.results])
    expectNoError(`Feature ${feature}`, errorCode, errorMessage)
}
