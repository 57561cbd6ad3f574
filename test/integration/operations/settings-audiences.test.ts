/** How each kind of client is shown the topic keys that Kafka lacks. */
import { join } from 'node:path'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { KafkaClient } from '../../../src/foundation/network/index.ts'
import { createRealPlatform } from '../../../src/foundation/platform/index.ts'
import { apis } from '../../../src/foundation/protocol/index.ts'
import { type Broker, startBroker } from '../../../src/index.ts'
import { startProgram } from '../../support/processes/programs.ts'
import { releasedCheckout } from '../../support/processes/released.ts'
import { clientOf, listedSettings } from '../../support/storage/mirrors.ts'

const settings = { 'schedule.target': 'jobs', 'confluent.value.schema.validation': 'false' }
const stateOf = (state: string) => ({ 'mirror.source': 'a/b', 'mirror.state': state, 'mirror.copied': 't1' })

let broker: Broker
beforeAll(async () => {
  const topics = ['following', 'promoted'].map((name) => ({ name, configs: { ...settings, ...stateOf(name) } }))
  broker = await startBroker({ topics: ['jobs', ...topics] })
})
afterAll(() => broker.stop())

type Handshakes = readonly (readonly [version: number, softwareName?: string, softwareVersion?: string])[]

async function connect(handshakes: Handshakes, clientId = 'tool') {
  const [host = '', port] = broker.bootstrapServers.split(':')
  const platform = createRealPlatform()
  const client = await KafkaClient.connect({ platform, host, port: Number(port), clientId, timeoutMs: 60_000 })
  onTestFinished(() => client.close())
  for (const [version, clientSoftwareName = '', clientSoftwareVersion = '1'] of handshakes)
    await client.request(apis.ApiVersions, version, { clientSoftwareName, clientSoftwareVersion })
  const describe = async (resourceName: string, configurationKeys: string[] | null = null) => {
    const resources = [{ resourceType: 2, resourceName, configurationKeys }]
    return (await client.request(apis.DescribeConfigs, 4, { resources, includeSynonyms: true })).results[0]!.configs
  }
  return { client, describe }
}

const mirrorMaker = 'old->new|MirrorSourceConnector|replication-source-admin'
const [own, byDefault] = [1, 5]

test.for<[string, Handshakes, string, boolean, number]>([
  ['kafkajs', [[2]], 'tool', false, byDefault],
  ['a tool with the client id of our commands', [[3, 'sarama']], 'rookery-cli', false, byDefault],
  ['a tool that names itself in a second request', [[0], [3, 'kafka-python']], 'tool', false, byDefault],
  ['MirrorMaker', [[4, 'apache-kafka-java']], mirrorMaker, true, own],
  ['MirrorMaker 3.4', [[3, 'apache-kafka-java', '3.4.1']], 'adminclient-2', true, own],
  ['a tool on Java 3.5', [[3, 'apache-kafka-java', '3.5.0']], 'adminclient-2', false, byDefault],
  ['a command with the client id of MirrorMaker', [[3, 'rookery-client']], mirrorMaker, false, own],
  ['a command of 0.8', [[0]], 'tool', false, own],
  ['a command of 0.8 that has read the features', [[0], [3, 'rookery-cli']], 'tool', false, own],
  ['a client without a handshake', [], 'tool', false, own],
])('%s is shown the settings and the state in its own way', async ([, handshakes, clientId, isLocked, source]) => {
  const { describe } = await connect(handshakes, clientId)
  const shown = async (topic: string, name: string, keys?: string[]) =>
    (await describe(topic, keys)).find((each) => each.name === name)
  for (const name of Object.keys(settings))
    expect(await shown('promoted', name)).toMatchObject({ readOnly: isLocked, configSource: own })
  const state = { value: 'a/b', readOnly: true, configSource: own }
  expect(await shown('promoted', 'mirror.source')).toMatchObject({ ...state, configSource: source })
  expect(await shown('promoted', 'mirror.source', ['mirror.source'])).toMatchObject(state)
  expect(await shown('following', 'mirror.source')).toMatchObject(state)
})

type Entry = { readOnly: boolean; configSource: number }
const isWritable = (entry: Entry) => !entry.readOnly && entry.configSource === own
test.for<[string, (entry: Entry) => boolean, Handshakes]>([
  ["the topic's writable keys", isWritable, [[2]]],
  ['those, and passes for an old MirrorMaker,', isWritable, [[3, 'apache-kafka-java', '2.8.2']]],
  ["the topic's keys", (entry) => entry.configSource === own, [[2]]],
])('a tool that writes back %s removes neither a setting nor the state', async ([, isKept, handshakes]) => {
  const before = await listedSettings(await clientOf(broker), 'promoted')
  const { client, describe } = await connect(handshakes, 'adminclient-1')
  const resources = [
    { resourceType: 2, resourceName: 'promoted', configs: (await describe('promoted')).filter(isKept) },
  ]
  const { responses } = await client.request(apis.AlterConfigs, 1, { resources, validateOnly: false })
  expect(responses).toMatchObject([{ errorCode: 0 }])
  expect(await listedSettings(await clientOf(broker), 'promoted')).toEqual(before)
  expect(before).toMatchObject({ ...settings, ...stateOf('promoted') })
})

test.for(['0.8', '0.9'] as const)("the commands of %s see a promoted topic's state", async (release) => {
  const main = join(await releasedCheckout(release), 'src/cli/main.js')
  const line = `configs describe topic promoted --json -b ${broker.bootstrapServers}`
  const { stdout } = await startProgram(process.execPath, [main, ...line.split(' ')]).ended()
  expect(JSON.parse(stdout)[0].configs).toContainEqual(
    expect.objectContaining({ key: 'mirror.source', source: 'topic' }),
  )
})
