import type { ParsedConfig } from './broker-config.ts'
import type { ConfigEntry } from './config-entry.ts'
import { brokerKeyByName } from './keys/broker-keys.ts'
import type { Login } from './security/sasl.ts'

/** The settings of a data thread as plain data. Those of the quorum, and the entries of single listeners, are left out. */
export interface SentConfig extends Omit<ParsedConfig, 'entries' | 'interBrokerLogin'> {
  readonly entries: ReadonlyMap<string, Omit<ConfigEntry, 'key'>>
  readonly interBrokerLogin: Exclude<Login, { mechanism: 'OAUTHBEARER' }> | 'token' | undefined
}

export function sentConfig(config: ParsedConfig): SentConfig {
  const { entries, interBrokerLogin: login } = config
  const declared = [...entries].filter(([name]) => brokerKeyByName.has(name))
  return {
    ...config,
    controllerLogin: undefined,
    controllerPeers: undefined,
    zookeeper: undefined,
    entries: new Map(declared.map(([name, { key: _key, ...texts }]) => [name, texts])),
    interBrokerLogin: login?.mechanism === 'OAUTHBEARER' ? 'token' : login,
  }
}

/** `token` gets the broker's OAuth token from the thread that has its source. */
export function receivedConfig(sent: SentConfig, token: () => Promise<string>): ParsedConfig {
  const { entries, interBrokerLogin: login } = sent
  return {
    ...sent,
    entries: new Map([...entries].map(([name, texts]) => [name, { ...texts, key: brokerKeyByName.get(name)! }])),
    interBrokerLogin: login === 'token' ? { mechanism: 'OAUTHBEARER', token } : login,
  }
}
