import { expect, onTestFinished, test } from 'vitest'
import { loadGrpcNetwork } from '../../../src/control-plane/rpc/index.ts'
import { apis, ErrorCode } from '../../../src/foundation/protocol/index.ts'
import { connect } from '../../support/clients/kafka-connection.ts'
import { produceBatch } from '../../support/clients/producing.ts'
import { until } from '../../support/condition.ts'
import type { BrokerProcess } from '../../support/processes/broker-process.ts'
import { ClusterProcesses } from '../../support/processes/cluster-processes.ts'
import { describeWithPeer } from '../../support/processes/peers.ts'
import { type Authority, createAuthority, type Issued, tlsOf } from '../../support/security/certificates.ts'
import { ClusterWorkload } from '../../support/workloads/cluster-workload.ts'

const topic = 'orders'
const partitionCount = 3
const withTls = 'PLAINTEXT:PLAINTEXT,CONTROLLER:SSL'

/** What a node needs that shows such a certificate, trusts the CA, and asks others for theirs. */
function tlsSettings(trusted: Authority, own: Issued): Record<string, string> {
  return {
    'listener.security.protocol.map': withTls,
    'listener.name.controller.ssl.keystore.type': 'PEM',
    'listener.name.controller.ssl.keystore.location': own.keyStoreFile,
    'ssl.truststore.type': 'PEM',
    'ssl.truststore.location': trusted.file,
    'ssl.client.auth': 'required',
  }
}

async function createTopic(cluster: ClusterProcesses): Promise<void> {
  const { topics } = await cluster.with(cluster.brokerIds[0]!, (client) =>
    client.request(apis.CreateTopics, 7, {
      topics: [{ name: topic, numPartitions: partitionCount, replicationFactor: 2, assignments: [], configs: [] }],
      timeoutMs: 10_000,
    }),
  )
  expect(topics.map(({ errorCode, errorMessage }) => [errorCode, errorMessage])).toEqual([[0, null]])
}

function startWorkload(cluster: ClusterProcesses): Promise<ClusterWorkload> {
  const addresses = cluster.brokerIds.map((id) => cluster.address(id))
  return ClusterWorkload.start({ addresses, topic, partitionCount, groupId: 'followers' })
}

/** Waits for a line of the node's log with this message whose reason says `text`. */
async function untilTells(node: BrokerProcess, msg: string, text: RegExp): Promise<void> {
  const tells = () => node.logLines().some((line) => line.msg === msg && text.test(String(line.reason)))
  await until(tells, `${msg}: ${text}`).catch((error: unknown) => {
    throw new Error(`${(error as Error).message}:\n${node.program.stdout}\n${node.program.stderr}`)
  })
}

describeWithPeer('openssl', 'a cluster whose nodes talk over TLS', () => {
  test('replicates and authorizes by certificates, and detects a crash without a failed handshake', async () => {
    await using cluster = await ClusterProcesses.prepare({ controllerCount: 1 })
    const ca = createAuthority(cluster.folder, 'ca')
    const own = ca.issue('node', { subject: '/O=Shop/CN=Node' })
    const settings = {
      ...tlsSettings(ca, own),
      'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:SSL',
      'security.inter.broker.protocol': 'SSL',
      'ssl.keystore.location': own.keyStoreFile,
      'ssl.principal.mapping.rules': 'RULE:^CN=(.*),O=Shop$/$1/L,DEFAULT',
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:node',
      'broker.session.timeout.ms': 120_000,
    }
    await Promise.all(cluster.ids.map((id) => cluster.launch(id, settings).whenServing()))
    const connectAs = async (issued: Issued | string) => {
      const identity = await tlsOf(ca, issued)
      const client = await connect(cluster.address(2), 30_000, { tls: () => identity })
      onTestFinished(() => client.close())
      return client
    }
    const admin = await connectAs(own)
    const assignments = [{ partitionIndex: 0, brokerIds: [2, 3] }]
    const configs = [{ name: 'min.insync.replicas', value: '2' }]
    const topics = [{ name: topic, numPartitions: -1, replicationFactor: -1, assignments, configs }]
    await admin.request(apis.CreateTopics, 7, { topics, timeoutMs: 30_000 })
    const batch = { records: [{ timestamp: Date.now(), key: null, value: null }] }
    await expect.poll(() => produceBatch(admin, topic, 0, batch), { timeout: 60_000 }).toBeGreaterThanOrEqual(0)
    const denied = { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED }
    await expect(produceBatch(await connectAs('app'), topic, 0, batch)).rejects.toMatchObject(denied)
    await untilTells(cluster.node(2), 'access denied', /user CN=app may not/)

    const ofApp = await tlsOf(ca, 'app')
    const { endpoint } = cluster
      .node(1)
      .logLines()
      .find(({ msg }) => msg === 'controller started')!
    const { hostname: host, port } = new URL(`tcp://${endpoint}`)
    const channel = (await loadGrpcNetwork(() => ofApp)).connect({ host, port: Number(port) })
    onTestFinished(() => channel.close())
    await expect(channel.call('Describe', Buffer.alloc(0), 30_000)).rejects.toThrow('User:CN=app is not in super.users')

    await cluster.node(3).kill()
    await until(() => cluster.node(1).program.stdout.includes('broker gone, fencing it'), 'the crash is detected')
    for (const id of cluster.brokerIds) expect(cluster.node(id).program.stdout).not.toContain('TLS handshake failed')
  })

  test('keeps out whom it does not trust, says so at both ends, loses nothing, and takes it back once it is trusted', async () => {
    await using cluster = await ClusterProcesses.prepare({ config: { 'group.initial.rebalance.delay.ms': 0 } })
    const ca = createAuthority(cluster.folder, 'ca')
    const settings = new Map(cluster.ids.map((id) => [id, tlsSettings(ca, ca.issue(`node-${id}`))]))
    for (const id of cluster.ids) cluster.launch(id, settings.get(id))
    await Promise.all(cluster.ids.map((id) => cluster.node(id).whenServing()))
    await createTopic(cluster)
    const workload = await startWorkload(cluster)
    const own = settings.get(3)!
    const stranger = createAuthority(cluster.folder, 'strangers').issue('stranger')
    const elsewhere = ca.issue('elsewhere', { names: 'DNS:elsewhere.example' })
    const keyStore = 'listener.name.controller.ssl.keystore.location'
    const wrongs: readonly (readonly [settings: Record<string, string>, at3: RegExp, at1: RegExp])[] = [
      [
        { 'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT' },
        /this listener has the protocol SSL/,
        /The peer does not use TLS/,
      ],
      [{ ...own, [keyStore]: stranger.keyStoreFile }, /CN=stranger, is not accepted/, /unable to verify|issuer/],
      // Only who connects looks at names: this node reaches the others, and they don't reach it.
      [{ ...own, [keyStore]: elsewhere.keyStoreFile }, /^$/, /does not match certificate's altnames/],
    ]
    for (const [wrong, at3, at1] of wrongs) {
      await cluster.node(3).kill()
      const node = cluster.launch(3, wrong)
      await untilTells(cluster.node(1), 'peer not connected', at1)
      if (at3.source === '^$') await untilTells(node, 'connection refused', /The client ended the handshake/)
      else {
        await untilTells(node, 'peer not connected', at3)
        await untilTells(cluster.node(1), 'connection refused', /./)
      }
      await workload.untilAllProgress()
    }
    await cluster.node(3).kill()
    await cluster.launch(3, own).whenServing()
    await workload.untilAllProgress()
    await workload.stop()
    await workload.verify()
  }, 300_000)

  test('refuses to start with a certificate that cannot be used, and names the key', async () => {
    await using cluster = await ClusterProcesses.prepare({ nodeCount: 1 })
    const ca = createAuthority(cluster.folder, 'ca')
    const late = ca.issue('late', { validFrom: '20200101000000Z', validUntil: '20200201000000Z' })
    const more = { 'controller.quorum.bootstrap.servers': '127.0.0.1:1' }
    const { exitCode, output } = await cluster.launch(1, { ...tlsSettings(ca, late), ...more }).program.ended()
    expect(exitCode, output).toBe(2)
    const key = 'listener.name.controller.ssl.keystore.location'
    expect(output).toContain(`rookery: ${key}=${late.keyStoreFile}: its certificate CN=late has expired, on 2020-02-01`)
  })
})
