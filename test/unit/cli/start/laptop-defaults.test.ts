import { expect, test } from 'vitest'
import { servesOnlyThisMachine } from '../../../../src/cli/start/settings.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'

test.each([
  ['127.0.0.1:9092', true],
  ['localhost:9092', true],
  ['127.0.0.1:19092', false],
  ['kafka.example:9092', false],
])('a node on loopback that advertises %s serves only its machine: %s', (address, expected) => {
  const overrides = { listeners: 'PLAINTEXT://127.0.0.1:9092', 'advertised.listeners': `PLAINTEXT://${address}` }
  expect(servesOnlyThisMachine(parseConfig({ overrides }))).toBe(expected)
})
