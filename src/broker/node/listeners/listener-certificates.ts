import { CertificateWatch } from '../../../control-plane/security/index.ts'
import { type BrokerCondition, messageOf } from '../../../foundation/base/index.ts'
import {
  ConfigError,
  type ListenerTls,
  listenerOfStoreKey,
  type ParsedConfig,
  schemaRegistryListenerName,
  withDynamicStores,
} from '../../../foundation/config/index.ts'
import type { ClientSecurity } from '../../../foundation/network/index.ts'
import { machineFiles, type Time, type TlsConfig, type TlsIdentity } from '../../../foundation/platform/index.ts'
import { type Logger, type Metrics, silentLogger } from '../../../foundation/telemetry/index.ts'

type Texts = ReadonlyMap<string, string>

/** The TLS identities of a broker's listeners. They follow their files and the broker's dynamic settings. */
export class ListenerCertificates {
  readonly #config: ParsedConfig
  readonly #time: Time
  readonly #logger: Logger
  readonly #watches = new Map<string, CertificateWatch>()
  /** Only for `startProblems`. The control plane has a watch of its own, often on another thread. */
  #controllerWatch: CertificateWatch | undefined
  #dynamicTexts: Texts = new Map()

  constructor(config: ParsedConfig, time: Time, logger: Logger) {
    this.#config = config
    this.#time = time
    this.#logger = logger
  }

  /** Throws `ConfigError`. */
  async start(): Promise<void> {
    const { listeners, listenerTls, interBrokerListenerName, isAlone } = this.#config
    const shared = { files: machineFiles, time: this.#time, logger: this.#logger, listens: true }
    const registry = this.#config.schemaRegistryListeners.some(({ scheme }) => scheme === 'https')
    for (const { name } of registry ? [...listeners, { name: schemaRegistryListenerName }] : listeners) {
      const tls = listenerTls.get(name)
      if (tls === undefined) continue
      const connects = name === interBrokerListenerName && !isAlone
      this.#watches.set(name, await CertificateWatch.start(tls.config, { ...shared, listenerName: name, connects }))
    }
  }

  /** Also watches the files of the controller listener. Throws `ConfigError`. */
  async watchControllerListener(): Promise<void> {
    const { controllerTls, controllerListeners, roles, values, isAlone } = this.#config
    if (controllerTls === undefined || isAlone) return
    const listenerName = controllerListeners[0]?.name ?? values.controllerListenerNames[0]!
    const use = { listenerName, listens: roles.controller, connects: true }
    const shared = { files: machineFiles, time: this.#time, logger: silentLogger }
    this.#controllerWatch = await CertificateWatch.start(controllerTls, { ...use, ...shared })
  }

  /** The certificates with which the node could not start again. */
  startProblems(): BrokerCondition[] {
    return [...this.#watches.values(), this.#controllerWatch].flatMap((watch) => {
      const problem = watch?.startProblem
      if (problem === undefined) return []
      const message = `${problem.message}, so the node could not start again`
      return { kind: 'unusable-certificate', message, detail: problem.detail, isCritical: false }
    })
  }

  /** Undefined for a listener without TLS. */
  identityOf(listenerName: string): (() => TlsIdentity) | undefined {
    return this.#watches.get(listenerName)?.identity
  }

  /** The reason why `texts` cannot become this broker's dynamic settings, if any. Checks the stores that `keys` belong to. */
  async refusalOf(keys: readonly string[], texts: Texts): Promise<string | undefined> {
    for (const name of new Set(keys.flatMap((key) => listenerOfStoreKey(key) ?? []))) {
      const tls = this.#config.listenerTls.get(name)
      const isSet = [...texts.keys()].some((key) => listenerOfStoreKey(key) === name)
      if (tls === undefined && isSet) return `This broker has no listener ${name} with TLS`
      const refusal = tls && (await this.#refusalFor(name, tls, texts))
      if (refusal !== undefined) return refusal
    }
    return undefined
  }

  async #refusalFor(name: string, tls: ListenerTls, texts: Texts): Promise<string | undefined> {
    try {
      const config = withDynamicStores(tls, texts)
      const watch = this.#watches.get(name)
      await watch?.verify(config)
      if (watch !== undefined || valuesOf(config) === valuesOf(tls.config)) return undefined
      // A node needs these stores to get the metadata that holds the dynamic settings.
      return `The key and trust stores of listener ${name} cannot be changed dynamically: replace their files, which are reloaded`
    } catch (error) {
      if (!(error instanceof ConfigError)) throw error
      return error.message
    }
  }

  /** Call with this broker's dynamic settings whenever the metadata changes. */
  applyConfig(texts: Texts): void {
    if (texts === this.#dynamicTexts) return
    this.#dynamicTexts = texts
    void this.reload()
  }

  /** Reads all files now. Never rejects. */
  async reload(): Promise<void> {
    for (const [listener, watch] of this.#watches) {
      try {
        await watch.reload(withDynamicStores(this.#config.listenerTls.get(listener)!, this.#dynamicTexts))
      } catch (error) {
        this.#logger.warn({ listener, reason: messageOf(error) }, 'dynamic TLS settings ignored')
      }
    }
  }

  report(metrics: Metrics): void {
    for (const watch of this.#watches.values()) watch.report(metrics)
  }

  stop(): void {
    for (const watch of this.#watches.values()) watch.stop()
    this.#controllerWatch?.stop()
  }
}

/** Leaves out which key each value came from. */
function valuesOf(config: TlsConfig): string {
  return JSON.stringify(config, (name, value: unknown) => (name === 'key' ? undefined : value))
}

/** The security of every Kafka connection to another broker. As in Kafka, it uses the inter-broker listener's stores. */
export function interBrokerSecurity(config: ParsedConfig, certificates: ListenerCertificates): ClientSecurity {
  return { tls: certificates.identityOf(config.interBrokerListenerName), login: config.interBrokerLogin }
}

/** Loads all certificates and keys as a start does, and drops them. Throws `ConfigError`. */
export async function checkCertificates(config: ParsedConfig, time: Time): Promise<void> {
  const certificates = new ListenerCertificates(config, time, silentLogger)
  await certificates.start().finally(() => certificates.stop())
  if (config.controllerTls === undefined) return
  const use = { listenerName: 'controller', listens: config.roles.controller, connects: true }
  const options = { ...use, files: machineFiles, time, logger: silentLogger }
  const watch = await CertificateWatch.start(config.controllerTls, options)
  watch.stop()
}
