import { expect, vi } from 'vitest'
import type { ZooKeeperSession } from '../../../src/control-plane/coordination/zookeeper/client/session.ts'
import { apis, resourceTypes } from '../../../src/foundation/protocol/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { patience } from './brokers.ts'

/** The accepted differences, with their reasons. Paths include their children. */
export const onlyInKafka: Readonly<Record<string, string>> = {
  '/brokers/seqid': 'broker ids are not generated',
  '/config/changes': 'brokers get settings from the controller',
  '/config/clients': 'no quotas',
  '/config/ips': 'no quotas',
  '/config/users': 'no quotas or SCRAM users',
  '/consumers': 'only consumers before Kafka 0.9 write there',
  '/feature': 'feature levels are fixed',
  '/isr_change_notification': 'leaders ask the controller',
  '/log_dir_event_notification': 'heartbeats carry failed directories',
}

export const onlyInRookery: Readonly<Record<string, string>> = {
  '/brokers/ids/1#rookery': 'tells a restart and a leftover from another broker with the same id',
  '/controller#rookery': "the controller's gRPC endpoint and epoch",
  '/config/brokers/history': 'the evidence that a broker needs before it deletes a replica',
  '/config/brokers/history-past': 'the same, of earlier controllers',
  '/rookery': 'the layout version, the write counter and the last run of each broker',
}

/** Makes the same changes through Kafka's protocol on any broker with id 1. */
export async function makeChanges(port: number): Promise<void> {
  const client = await connect(`127.0.0.1:${port}`)
  const timeoutMs = 30_000
  const ok = { errorCode: 0 }
  const topic = (name: string, configs: { name: string; value: string }[] = []) => ({
    name,
    numPartitions: 2,
    replicationFactor: 1,
    assignments: [],
    configs,
  })
  const retention = (resourceType: number, resourceName: string, name: string) => ({
    resourceType,
    resourceName,
    configs: [{ name, configOperation: 0, value: '5000000' }],
  })
  try {
    const topics = [topic('orders'), topic('table', [{ name: 'cleanup.policy', value: 'compact' }]), topic('gone')]
    expect(await client.request(apis.CreateTopics, 5, { topics, timeoutMs })).toMatchObject({ topics: [ok, ok, ok] })
    const grown = [{ name: 'orders', count: 3, assignments: null }]
    expect(
      await client.request(apis.CreatePartitions, 2, { topics: grown, timeoutMs, validateOnly: false }),
    ).toMatchObject({ results: [ok] })
    const resources = [
      retention(resourceTypes.topic, 'orders', 'retention.ms'),
      retention(resourceTypes.broker, '', 'log.retention.ms'),
      retention(resourceTypes.broker, '1', 'log.retention.ms'),
    ]
    expect(await client.request(apis.IncrementalAlterConfigs, 1, { resources, validateOnly: false })).toMatchObject({
      responses: [ok, ok, ok],
    })
    expect(await client.request(apis.DeleteTopics, 4, { topicNames: ['gone'], timeoutMs })).toMatchObject({
      responses: [ok],
    })
    await vi.waitFor(async () => {
      expect(
        await client.request(apis.InitProducerId, 2, { transactionalId: null, transactionTimeoutMs: timeoutMs }),
      ).toMatchObject(ok)
    }, patience)
  } finally {
    client.close()
  }
}

type Tree = Record<string, unknown>

/** Every znode by path, and every JSON field as `path#field`. Times, random ids and the broker's port are masked. */
export async function readTree(session: ZooKeeperSession, port: number, parent = ''): Promise<Tree> {
  const tree: Tree = {}
  for (const name of (await session.getChildren(parent || '/')) ?? []) {
    const path = `${parent}/${name}`
    const { data, stat } = (await session.getData(path))!
    const text = (data?.toString() ?? '')
      .replace(/"timestamp":"\d{13}"/, '"timestamp":"TIME"')
      .replace(/id":"[\w-]{22}"/, 'id":"ID"')
      .replace(new RegExp(`:${port}\\b`, 'g'), ':9092')
    const isObject = text.startsWith('{')
    const version = name === 'state' || name === 'controller_epoch' ? stat.version : undefined
    tree[path] = { isEphemeral: stat.ephemeralOwner !== 0n, version, text: isObject ? 'JSON' : text }
    for (const [field, value] of Object.entries(isObject ? JSON.parse(text) : {})) tree[`${path}#${field}`] = value
    Object.assign(tree, await readTree(session, port, path))
  }
  return tree
}

/** Fails if a listed difference does not occur. */
export function without(tree: Tree, differences: Readonly<Record<string, string>>): Tree {
  const names = Object.keys(differences)
  expect(Object.keys(tree)).toEqual(expect.arrayContaining(names))
  return Object.fromEntries(Object.entries(tree).filter(([key]) => !names.some((name) => key.startsWith(name))))
}
