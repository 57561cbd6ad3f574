import type { NodeOptions } from '../broker/node/index.ts'
import {
  type ConfigProblem,
  type ParsedConfig,
  schemaRegistryListenerBeside,
  schemaRegistryListenersKey,
} from '../foundation/config/index.ts'

/** `true` picks a free port. */
export type SchemaRegistryOption = true | { readonly port: number }

/** A broker or cluster that was started with the option `schemaRegistry`. */
export interface WithSchemaRegistry {
  readonly schemaRegistryUrl: string
}

/** Loads the registry's code only for a node that has one. */
export const openSchemaRegistry: NonNullable<NodeOptions['openSchemaRegistry']> = async (host) =>
  await (await import('../broker/schema-registry/index.ts')).openSchemaRegistry(host)

/** Parses a node's settings, with a registry on `port` if that is given. `parse` adds its argument to the overrides. */
export function withSchemaRegistry(
  port: number | undefined,
  parse: (overrides: Readonly<Record<string, string>>) => ParsedConfig,
): ParsedConfig {
  const parsed = parse({})
  if (port === undefined) return parsed
  return parse({ [schemaRegistryListenersKey]: schemaRegistryListenerBeside(parsed.listeners, port) })
}

export function schemaRegistryProblems(option: unknown, config: object, isCluster: boolean): ConfigProblem[] {
  const key = schemaRegistryListenersKey
  if (key in config && (isCluster || option)) {
    return [{ key, message: `${key}: use only the option schemaRegistry${isCluster ? '' : ', or only this key'}` }]
  }
  if (option === undefined || typeof option === 'boolean') return []
  const { port, ...others } = (option ?? {}) as { readonly port?: unknown }
  const isPort = typeof port === 'number' && Number.isInteger(port) && port >= 0 && port <= 65_535
  if (!isCluster && isPort && Object.keys(others).length === 0) return []
  const allowed = isCluster ? 'true or false' : 'true, false or { port } with a port from 0 to 65535'
  return [{ key: undefined, message: `schemaRegistry must be ${allowed}` }]
}
