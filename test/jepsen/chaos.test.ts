import { describe, expect, onTestFinished, test } from 'vitest'
import { connect } from '../support/clients/kafka-connection.ts'
import { produceBatch } from '../support/clients/producing.ts'
import { until } from '../support/condition.ts'
import { describeWithPeer } from '../support/processes/peers.ts'
import { runPeer, startProgram } from '../support/processes/programs.ts'
import { scaled } from '../support/scale.ts'
import { FaultyCluster, nodeIds } from './cluster.ts'
import { runChaos, topic } from './run.ts'

/** Of all nodes; 10 are what an hour-long run asks for. */
const rolls = scaled(1, 'ROOKERY_ROLLING_RESTARTS')

describeWithPeer('openssl', 'three processes with TLS, logins and ACLs', () => {
  test('lose nothing, double nothing and tell nothing twice differently, under faults of each kind', async () => {
    const faults = ['kill one', 'one hears nobody', 'suspend one', 'stalled disk', 'disk errors', 'kill all']
    const { violations, history, logs } = await runChaos({ seed: 1, isSecured: true, faults, maxFaults: faults.length })
    // A report shows only the message, which would cut the objects short.
    expect(violations, JSON.stringify(violations)).toEqual([])
    // Disks did fail.
    expect([...logs.values()].join()).toContain('injected')
    expect(history.appends.filter(({ outcome }) => outcome === 'ok').length).toBeGreaterThan(500)
    expect(history.logs.length).toBe(12)
    expect(history.ends.length).toBeGreaterThan(100)
    expect(history.transactions.filter(({ outcome }) => outcome === 'committed').length).toBeGreaterThan(20)
  }, 360_000)

  test('lose no connection while their CA is replaced under load, and use the new one afterwards', {
    tags: 'long',
    timeout: 360_000,
  }, async () => {
    await using cluster = await FaultyCluster.start({ isSecured: true })
    await cluster.createTopic(topic, nodeIds.length)
    await until(() => cluster.isInSync([topic]), 'all replicas are in sync')
    // These clients never reconnect, and acks=all needs the followers' connections too.
    const writers = await Promise.all(
      (await cluster.partitions(1, [topic])).map(async ({ leaderId, partition }) => {
        const client = await connect(cluster.addresses.get(leaderId)!, 30_000, cluster.security?.of('app'))
        onTestFinished(() => client.close())
        const records = [{ timestamp: Date.now(), key: null, value: Buffer.alloc(1000) }]
        return () => produceBatch(client, topic, Number(partition.split('-')[1]), { records })
      }),
    )
    const writeAll = () => Promise.all(writers.map((write) => write()))
    await until(() => writeAll().then(Boolean, () => false), 'all leaders take records')
    const logStarts = nodeIds.map((id) => cluster.log(id).length)
    let isReplaced = false
    await Promise.all([
      cluster.replaceCertificates().finally(() => (isReplaced = true)),
      until(() => writeAll().then(() => isReplaced), 'the certificates are replaced'),
    ])
    await writeAll()
    const logged = nodeIds.map((id, index) => cluster.log(id).slice(logStarts[index])).join('')
    expect(logged).not.toMatch(/peer not connected|connection (closed|refused)|leader failed|cannot be reached/)

    // The restarted node knows only the new CA.
    await cluster.kill(2)
    await cluster.launch(2).whenServing()
    await until(() => cluster.isInSync([topic]), 'all replicas are in sync again')
  })
})

describe('three processes', () => {
  test('keep what was acknowledged while votes move and a disk is lost', async () => {
    const faults = ['vote taken and given', 'wiped disk', 'vote taken before the disk is wiped']
    const { violations, logs } = await runChaos({ seed: 4, faults, maxFaults: faults.length })
    expect(violations).toEqual([])
    expect([...logs.values()].join()).toContain('as an observer')
  }, 360_000)

  test('serve kafkajs and our client, which start while a node is cut off for a minute', {
    tags: 'long',
    timeout: 600_000,
  }, async () => {
    const { violations } = await runChaos({ seed: 5, faults: ['cut one off for a minute'], maxFaults: 1 })
    expect(violations).toEqual([])
  })

  test('are seen to lose what a leader that is cut off acknowledges alone', { tags: 'long' }, async () => {
    const { violations } = await runChaos({ seed: 3, faults: ['cut one off'], maxFaults: 2, acks: 1 })
    expect(violations.map(({ property }) => property)).toContain('lost write')
  })

  test('show producers no error while each in turn is restarted', {
    tags: 'long',
    timeout: 360_000 * rolls,
  }, async () => {
    const { violations, history } = await runChaos({ seed: 2, faults: ['rolling restart'], maxFaults: rolls })
    expect(violations).toEqual([])
    expect(history.appends.filter(({ outcome }) => outcome === 'ok').length).toBeGreaterThan(200)
  })
})

describeWithPeer('kcat', 'kcat', (kcat) => {
  test('delivers each record once and in order while each node in turn is restarted', {
    tags: 'long',
    timeout: 360_000 * rolls,
  }, async () => {
    await using cluster = await FaultyCluster.start()
    await cluster.createTopic(topic, 1)
    const servers = ['-b', [...cluster.addresses.values()].join(',')]
    const idempotent = ['-X', 'enable.idempotence=true', '-X', 'acks=all', '-X', 'linger.ms=1']
    // kcat gives up when no broker is connected. By itself it connects to one again only when it has to, and slowly.
    const connected = ['-X', 'enable.sparse.connections=false', '-X', 'reconnect.backoff.max.ms=200']
    const producer = startProgram(kcat.command, [
      ...kcat.args,
      '-P',
      ...servers,
      '-t',
      topic,
      '-p',
      '0',
      ...idempotent,
      ...connected,
    ])
    let written = 0
    const timer = setInterval(() => producer.write(`record ${written++}\n`), 5)
    try {
      for (let roll = 0; roll < rolls; roll++) {
        for (const id of nodeIds) {
          const before = written
          await until(() => written > before + 50, 'records are written')
          await cluster.stop(id)
          await cluster.launch(id).whenServing()
          await until(() => cluster.isInSync([topic]), 'all replicas are in sync')
        }
      }
    } finally {
      clearInterval(timer)
      producer.endInput()
    }
    const { exitCode, output, stderr } = await producer.ended()
    expect(exitCode, output).toBe(0)
    expect(stderr).not.toMatch(/delivery failed/i)
    expect(cluster.endings.filter(({ isExpected }) => !isExpected)).toEqual([])
    const read = await runPeer(kcat, ['-C', ...servers, '-m', '30', '-t', topic, '-o', 'beginning', '-e', '-q'])
    expect(read.stdout.trimEnd().split('\n')).toEqual(Array.from({ length: written }, (_, index) => `record ${index}`))
  })
})
