import { expect, test, vi } from 'vitest'
import { logSettings, warnOfOpenListeners } from '../../../../src/cli/start/settings.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'

function warningsOf(...overrides: string[]): string {
  const warn = vi.fn()
  const common = [
    'ssl.keystore.location=node.pem',
    'ssl.truststore.location=ca.pem',
    'sasl.enabled.mechanisms=SCRAM-SHA-512',
  ]
  const config = parseConfig({ overrides: [...common, ...overrides], hostName: 'kafka-1' })
  for (const log of [logSettings, warnOfOpenListeners]) log(config, { ...silentLogger, warn }, 'json')
  return JSON.stringify(warn.mock.calls)
}

test.each([
  ['PLAINTEXT://:9092', 'none', true],
  ['SSL://kafka-1:9092', 'requested', true],
  ['SSL://kafka-1:9092', 'required', false],
  ['SASL_SSL://:9092', 'none', false],
  ['PLAINTEXT://127.0.0.2:9092', 'none', false],
])('%s with ssl.client.auth=%s is logged as open to other machines: %s', (listener, clientAuth, isOpen) => {
  expect(warningsOf(`listeners=${listener}`, `ssl.client.auth=${clientAuth}`).includes('without a login')).toBe(isOpen)
})

test.each([
  ['required', 'none', 'a password without a client certificate'],
  ['required', 'required', 'a client certificate without a password'],
  ['none', 'none', undefined],
])(
  'with client.auth %s for Kafka and %s for the registry, the log says that it takes %s',
  (kafka, registry, weaker) => {
    const auth = [
      `listener.name.sasl_ssl.ssl.client.auth=${kafka}`,
      `listener.name.registry.ssl.client.auth=${registry}`,
    ]
    const text = warningsOf('listeners=SASL_SSL://:9092', 'schema.registry.listeners=https://:8081', ...auth)
    expect(/the registry takes ([^"]*)/.exec(text)?.[1]).toBe(weaker)
  },
)
