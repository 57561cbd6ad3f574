import { expect, test } from 'vitest'
import { DynamicConfig, parseConfig } from '../../../../../src/foundation/config/index.ts'
import { apis, ErrorCode } from '../../../../../src/foundation/protocol/index.ts'
import { brokerImage, harness } from '../harness.ts'

const [perIp, overrides] = ['max.connections.per.ip', 'max.connections.per.ip.overrides']

/** The sender's address is 10.0.0.9, and broker 2 has 10.0.0.2. */
async function alter(resourceName: string, texts: Record<string, string>, defaults: Record<string, string> = {}) {
  const { ask, coordination } = harness()
  const endpoints = [{ name: 'PLAINTEXT', host: '10.0.0.2', port: 9092, securityProtocol: 'PLAINTEXT' } as const]
  coordination.brokers.push(brokerImage(2, { endpoints }))
  coordination.brokerConfigs.set('', new Map(Object.entries(defaults)))
  const configs = Object.entries(texts).map(([name, value]) => ({ name, value, configOperation: 0 }))
  const request = { resources: [{ resourceType: 4, resourceName, configs }], validateOnly: false }
  return (await ask(apis.IncrementalAlterConfigs, 1, request)).responses[0]!
}

test.each<[string, string, Record<string, string>, Record<string, string>?]>([
  ['10.0.0.9, which sends', '', { [overrides]: '10.0.0.9:0' }],
  ['10.0.0.9, which sends', '1', { [perIp]: '0', [overrides]: '10.0.0.2:5' }],
  ['10.0.0.9, which sends', '1', { [overrides]: '10.0.0.2:5' }, { [perIp]: '0', [overrides]: '10.0.0.9:5' }],
  ['10.0.0.2, the address of broker 2', '', { [overrides]: '10.0.0.2:0' }],
])('a connection limit is refused if it would ban %s: broker %j, %j', async (banned, ...change) => {
  const errorMessage = expect.stringContaining(`would ban ${banned}`)
  expect(await alter(...change)).toMatchObject({ errorCode: ErrorCode.INVALID_REQUEST, errorMessage })
})

test('other addresses can be banned', async () => {
  expect(await alter('', { [overrides]: '10.0.0.7:0' })).toMatchObject({ errorCode: ErrorCode.NONE })
})

test('a static override lifts a stored ban of a loopback address, and of no other', () => {
  const stored = new Map([[overrides, '127.0.0.1:0,10.0.0.7:0']])
  const config = new DynamicConfig(parseConfig({ overrides: { [overrides]: '127.0.0.1:100,10.0.0.7:100' } }))
  const { values, warnings } = config.at({ of: (_type, name) => (name === '' ? stored : new Map()) })
  expect(Object.fromEntries(values.maxConnectionsPerIpOverrides)).toEqual({ '127.0.0.1': 100, '10.0.0.7': 0 })
  expect(warnings).toEqual([expect.stringContaining('127.0.0.1 is banned by a dynamic setting')])
})
