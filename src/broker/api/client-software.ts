import { brokerSoftwareName } from '../../foundation/network/index.ts'
import type { Metrics } from '../../foundation/telemetry/index.ts'
import type { Session } from './session.ts'

/** Clients choose these texts, so their number and length are limited. */
const maxKinds = 100
const plainText = /^[a-zA-Z0-9.-]{1,64}$/
/** Programs may give librdkafka their own name. */
const librdkafkaNames = /rdkafka|^confluent-kafka|^kcat|karafka|^ClickHouse/

/** Counts open connections by the software that they named in ApiVersions (KIP-511). */
export class ClientSoftware {
  readonly #metrics: Metrics
  readonly #keys = new Set<string>()
  readonly #keyOfSession = new WeakMap<Session, string>()

  constructor(metrics: Metrics) {
    this.#metrics = metrics
  }

  open(session: Session): void {
    this.#add(session, keyOf(session, 'unknown', 'unknown'))
  }

  identify(session: Session, name: string, version: string): void {
    session.isLibrdkafka ||= librdkafkaNames.test(name) || librdkafkaNames.test(version)
    session.isCurrentBroker ||= name === brokerSoftwareName
    session.isJava ||= name === 'apache-kafka-java'
    session.isFranzGo ||= name === 'kgo'
    if (!this.#keyOfSession.has(session) || !plainText.test(name) || !plainText.test(version)) return
    session.connection.loop.software = `${name} ${version}`
    this.close(session)
    const key = keyOf(session, name, version)
    this.#add(session, this.#keys.size < maxKinds || this.#keys.has(key) ? key : keyOf(session, 'other', 'other'))
  }

  close(session: Session): void {
    const key = this.#keyOfSession.get(session)
    this.#keyOfSession.delete(session)
    if (key === undefined || --this.#metrics.gauge(key).value > 0) return
    this.#keys.delete(key)
    this.#metrics.remove(key)
  }

  #add(session: Session, key: string): void {
    this.#keys.add(key)
    this.#keyOfSession.set(session, key)
    this.#metrics.gauge(key).value++
  }
}

function keyOf({ connection }: Session, name: string, version: string): string {
  return `connections,listener=${connection.listenerName},clientSoftwareName=${name},clientSoftwareVersion=${version}`
}
