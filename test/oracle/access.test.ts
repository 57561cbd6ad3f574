import { join } from 'node:path'
import { inspect } from 'node:util'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { servedApis } from '../../src/broker/api/index.ts'
import { type Api, apis, buildBatch } from '../../src/foundation/protocol/index.ts'
import { ToolHost } from '../interop/java/tool-host.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runPeer } from '../support/processes/programs.ts'
import { creationOf, quotaEntry } from '../support/security/acls.ts'
import { acceptedDifferences } from './accepted-differences.ts'
import { type SecuredBroker, startSecuredKafka, startSecuredRookery } from './access/brokers.ts'
import { requestsFor } from './access/requests.ts'
import { accessScenarios, prepare, untilApplied } from './access/scenarios.ts'
import { mainUsers, users } from './access/users.ts'
import { someTime } from './batches.ts'
import { describeDifferences, differencesOf } from './differences.ts'
import { normalised } from './normalise.ts'
import { type Exchange, Recorder } from './recorder.ts'
import type { Scenario } from './scenario.ts'
import { versionsOf } from './versions.ts'

/** These APIs refuse nobody: they are public, switched off, or leave out what is hidden. */
const neverRefusing =
  /^(ApiVersions|Sasl.*|(Renew|Expire|Describe)DelegationToken|DescribeCluster|ListGroups|ListTransactions)$/
const authorizationFailed = /rrorCode":(29|30|31|53|65)\b/

describeWithPeer('kafka-compiled', 'With the same ACLs and quotas, Rookery answers as Apache Kafka does', (peer) => {
  /** Kafka, then Rookery. */
  const brokers: SecuredBroker[] = []
  let recorders: Recorder[] = []
  const options = { prefix: '', startedMs: Date.now(), servedKeys: new Set(servedApis.map(({ api }) => api.key)) }

  beforeAll(async () => {
    brokers.push(await startSecuredKafka(peer))
    brokers.push(await startSecuredRookery())
    recorders = brokers.map(({ port, loginPort }) => new Recorder(port, '', loginPort))
    await compare(prepare)
  })

  afterAll(async () => {
    for (const each of [...recorders, ...brokers]) await each[Symbol.asyncDispose]()
  })

  /** Returns Rookery's exchanges. */
  async function compare(scenario: Scenario): Promise<Exchange[]> {
    const ends = await Promise.allSettled(recorders.map(scenario))
    const [theirs, ours] = recorders.map(({ exchanges }) => normalised(exchanges.splice(0), options))
    const differences = differencesOf('', theirs!, ours!).filter(
      (each) => !acceptedDifferences.some(({ covers }) => covers(each)),
    )
    const clients = new Set(differences.map(({ exchange }) => exchange.client))
    if (clients.size > 0) throw new Error(`${[...clients].join(' ')}: ${describeDifferences(differences)}`)
    expect(
      ends.map(({ status }) => status),
      inspect(ends),
    ).toEqual(['fulfilled', 'fulfilled'])
    return ours!
  }

  test('every served API has requests', () => {
    expect(Object.keys(requestsFor(recorders[0]!, 0)).sort()).toEqual(servedApis.map(({ api }) => api.name).sort())
  })

  test.each(servedApis.map(({ api }): Api => api))('$name: allowed, denied and partly denied', async (api) => {
    const exchanges = await compare(async (broker) => {
      const versions = versionsOf(api)
      for (const version of versions) {
        const requests = requestsFor(broker, version)[api.name]!
        // Version 3 is the last one that clients send.
        const isLatest = version === versions.at(-1) || (api.name === 'AddPartitionsToTxn' && version === 3)
        for (const user of Object.keys(isLatest ? users : mainUsers)) {
          // A new handshake leaves its connection in the middle of a login.
          const client = api.name.startsWith('Sasl') ? `as-${user} ${api.name} ${version}` : `as-${user}`
          for (const request of requests) await broker.attempt(api, version, request as never, { client })
        }
      }
    })
    const isRefused = (user: string) =>
      exchanges.some(
        ({ client, answer }) => client.startsWith(`as-${user}`) && authorizationFailed.test(JSON.stringify(answer)),
      )
    expect([isRefused('everything'), isRefused('nobody')]).toEqual([false, !neverRefusing.test(api.name)])
  })

  test.each(Object.entries(accessScenarios))('%s', async (_title, scenario) => {
    await compare(scenario)
  })

  test.each(['Kafka', 'Rookery'])('%s throttles by the excess over ten seconds of the quota', async (name) => {
    const broker = recorders[name === 'Kafka' ? 0 : 1]!
    await broker.createTopic('limited')
    await broker.ask(apis.CreateAcls, 3, { creations: [creationOf('allow * all topic limited')] })
    const entries = ['producer', 'consumer'].map((user) => quotaEntry({ user }, { [`${user}_byte_rate`]: 1000 }))
    await broker.ask(apis.AlterClientQuotas, 1, { entries, validateOnly: false })
    await untilApplied(broker)
    const records = buildBatch({ records: [{ timestamp: someTime, value: Buffer.alloc(8000) }] })
    const topicData = [{ name: 'limited', partitionData: [{ index: 0, records }] }]
    const produce = () =>
      broker.ask(apis.Produce, 9, { acks: 1, timeoutMs: 20_000, topicData }, { client: 'as-producer' })
    const topics = [{ topic: 'limited', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
    const fetch = (sessionId: number, sessionEpoch: number) =>
      broker.ask(
        apis.Fetch,
        12,
        { maxWaitMs: 0, minBytes: 0, topics, sessionId, sessionEpoch },
        { client: 'as-consumer' },
      )
    const startMs = performance.now()
    const produced = [await produce(), await produce()]
    const first = await fetch(0, 0)
    const second = await fetch(first.sessionId, 1)
    expect(second).toMatchObject({ errorCode: 0, sessionId: first.sessionId, responses: [] })
    for (const [within, above] of [produced, [first, second]]) {
      expect(within!.throttleTimeMs).toBe(0)
      expect(above!.throttleTimeMs).toBeGreaterThan(6100 - (performance.now() - startMs))
      expect(above!.throttleTimeMs).toBeLessThan(6300)
    }
    broker.exchanges.length = 0
  })

  test('kafka-acls.sh and kafka-configs.sh print the same', { tags: 'long' }, async () => {
    await using host = new ToolHost(peer)
    const both = '--entity-type users --entity-name tool --entity-type clients --entity-default'
    for (const [line, expected] of [
      [
        'AclCommand --add --allow-principal User:tool --producer --topic tool --transactional-id tool --idempotent',
        'Adding ACLs',
      ],
      [
        'AclCommand --add --allow-principal User:tool --consumer --topic to --group to --resource-pattern-type prefixed',
        'PREFIXED',
      ],
      ['AclCommand --add --deny-principal User:tool --deny-host 192.0.2.1 --operation Read --topic tool', 'DENY'],
      ['AclCommand --list --topic tool --resource-pattern-type match', 'host=192.0.2.1, operation=READ'],
      ['AclCommand --remove --force --topic tool', ''],
      ['AclCommand --list --principal User:tool', 'IDEMPOTENT_WRITE'],
      [`ConfigCommand --alter ${both} --add-config producer_byte_rate=1024,consumer_byte_rate=2048`, 'Completed'],
      [`ConfigCommand --alter ${both} --delete-config consumer_byte_rate`, 'Completed'],
      [`ConfigCommand --describe ${both}`, 'are producer_byte_rate=1024'],
      ['ConfigCommand --alter --user consumer --add-config consumer_byte_rate=1000', 'Completed'],
      ['ConfigCommand --describe --entity-type users', 'consumer_byte_rate=1000'],
      ['ConfigCommand --alter --ip 192.0.2.1 --add-config connection_creation_rate=5', 'Completed'],
      ['ConfigCommand --describe --entity-type ips', 'connection_creation_rate=5'],
    ] as const) {
      const [tool, ...args] = line.split(' ')
      const printed: string[][] = []
      for (const { port } of brokers) {
        const { exitCode, stdout, output } = await host.run(`org.apache.kafka.tools.${tool}`, [
          '--bootstrap-server',
          `127.0.0.1:${port}`,
          ...args,
        ])
        expect([exitCode, stdout], output).toEqual([0, expect.stringContaining(expected)])
        printed.push(
          stdout
            .split('\n')
            .map((each) => each.trim())
            .sort(),
        )
      }
      expect(printed[1], line).toEqual(printed[0])
      await untilApplied(recorders[0]!)
    }
  })

  test("the calls of kafbat's UI, AKHQ and Kafdrop get the same answers", { tags: 'long' }, async () => {
    const program = join(import.meta.dirname, 'access/ConsoleCalls.java')
    const { exitCode, stdout, output } = await runPeer(peer, [
      program,
      ...brokers.map(({ loginPort }) => String(loginPort)),
    ])
    expect(exitCode, output).toBe(0)
    const [theirs, ours] = brokers.map(({ loginPort }) =>
      stdout
        .split('\n')
        .filter((line) => line.startsWith(`${loginPort} `))
        .map((line) => line.replaceAll(new RegExp(`\\b${loginPort}\\b`, 'g'), 'PORT')),
    )
    expect(ours).toEqual(theirs)
    expect(ours!.length).toBeGreaterThan(30)
  })
})
