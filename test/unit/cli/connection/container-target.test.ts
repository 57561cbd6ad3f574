import { expect, test } from 'vitest'
import { containerTarget } from '../../../../src/cli/connection/container-target.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import type { Network } from '../../../../src/foundation/platform/index.ts'

const network = {
  connect: async ({ host, port }: { host: string; port: number }) => `${host}:${port}`,
} as unknown as Network
const targetOf = (env: Record<string, string>) =>
  containerTarget(network, parseConfig({ env: { ROOKERY_IMAGE_LOG_DIRS: '/data', ...env } }))

const ofThree = (hostProtocol: string) => ({
  ROOKERY_PROCESS_ROLES: 'broker',
  ROOKERY_NODE_ID: '2',
  ROOKERY_CONTROLLER_QUORUM_VOTERS: '1@one:9093',
  ROOKERY_CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
  ROOKERY_LISTENERS: 'INTERNAL://0.0.0.0:19092,HOST://0.0.0.0:9092',
  ROOKERY_ADVERTISED_LISTENERS: 'INTERNAL://two:19092,HOST://localhost:9094',
  ROOKERY_LISTENER_SECURITY_PROTOCOL_MAP: `INTERNAL:PLAINTEXT,HOST:${hostProtocol},CONTROLLER:PLAINTEXT`,
  ROOKERY_INTER_BROKER_LISTENER_NAME: 'INTERNAL',
  ROOKERY_ALLOW_OPEN_CONTROLLER_LISTENER: 'true',
  ROOKERY_SASL_ENABLED_MECHANISMS: 'SCRAM-SHA-512',
})

test("a command in a cluster's container uses the listener between brokers, if it has the protocol of port 9092", () => {
  expect(targetOf(ofThree('PLAINTEXT'))?.bootstrapServers).toBe('localhost:19092')
  expect(targetOf(ofThree('SASL_PLAINTEXT'))?.bootstrapServers).toBe('localhost:9092')
})

test('a command in the container of a single node reaches it although it advertises a published port', async () => {
  const target = targetOf({ ROOKERY_ADVERTISED_LISTENERS: 'PLAINTEXT://localhost:29092' })!
  expect(target.bootstrapServers).toBe('localhost:9092')
  expect(await target.network.connect({ host: 'localhost', port: 29092, timeoutMs: 1 })).toBe('localhost:9092')
  expect(await target.network.connect({ host: 'other', port: 29092, timeoutMs: 1 })).toBe('other:29092')
})
