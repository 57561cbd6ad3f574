import {
  ConfigError,
  type ParsedConfig,
  schemaRegistryListenerBeside,
  schemaRegistryListenersKey,
} from '../../foundation/config/index.ts'

const defaultPort = 8081

/** The override that `--schema-registry` stands for. Without a port, the flag leaves a configured registry as it is. */
export function schemaRegistryOverrides(config: ParsedConfig, flag: number | true | undefined): string[] {
  if (flag === undefined || (flag === true && config.schemaRegistryListeners.length > 0)) return []
  if (!config.roles.broker) {
    const message = '--schema-registry cannot be used with process.roles=controller: only brokers serve the registry'
    throw new ConfigError([{ key: 'process.roles', message }])
  }
  const listener = schemaRegistryListenerBeside(config.listeners, flag === true ? defaultPort : flag)
  return [`${schemaRegistryListenersKey}=${listener}`]
}

export function schemaRegistryBannerLines(urls: readonly (string | undefined)[]): string[] {
  return urls[0] === undefined ? [] : [`  Schemas  ${urls.join(',')}`]
}
