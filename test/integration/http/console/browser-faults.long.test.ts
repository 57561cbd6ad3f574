import { rename, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { alterReassignments } from '../../../../src/client/engine/index.ts'
import { startBroker, startCluster } from '../../../../src/index.ts'
import { openQueue, work } from '../../../../src/queue.ts'
import { callConsole, commit, withClient, write } from '../../../support/http/console.ts'
import {
  button,
  dialog,
  field,
  inspect,
  link,
  longWait,
  page,
  shows,
  table,
  useBrowser,
} from '../../../support/http/console-page.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { createIssuer, loginSettings } from '../../../support/security/logins.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

describeWithPeer('chromium', 'the console in a browser while parts fail', () => {
  useBrowser()

  test('a tail and a dialog go on when their leader is killed, and show each message once', async () => {
    await using cluster = await startCluster({ nodes: 3, topics: ['orders'] })
    await cluster.waitForInSync({ timeoutMs: longWait.timeout })
    await cluster.produce('orders', [{ value: 'before' }])
    await page.goto(`${await cluster.console()}#/messages?topic=orders`)
    await shows('1 message,')
    await button('Live tail').click()
    await button('New message').click()
    await field('Value').fill('during')
    const leader = await cluster.waitForLeader('orders', 0, { timeoutMs: longWait.timeout })
    await leader.kill()
    await cluster.produce('orders', [{ value: 'after' }])
    await button('Send').click()
    await shows(/3 messages.* 2 0 .* during .* 1 0 .* after .* 0 0 .* before/)
    await shows(`Node ${leader.id} is down`, page.getByRole('alert'))
  })

  test('a move whose only full copy is down names that node, and has no size', async () => {
    await using cluster = await startCluster({ topics: [{ name: 'orders', replicationFactor: 1 }] })
    const source = await cluster.waitForLeader('orders', 0)
    await page.goto(`${await cluster.console()}#/reassignments`)
    await source.kill()
    const replicas = [1, 2, 3].filter((id) => id !== source.id)
    await expect.poll(() => cluster.leaderOf('orders', 0), longWait).toBeUndefined()
    await withClient(
      cluster,
      async (client) => void (await alterReassignments(client, [{ topic: 'orders', partition: 0, replicas }])),
    )
    await shows(new RegExp(`Left to copy Unknown .* Unknown Node ${source.id} is down rookery reassign cancel --all`))
    await inspect('blocked-move')
  })

  test('when the node of the page is killed, it names the other consoles, and shows no node as up', async () => {
    await using cluster = await ClusterProcesses.prepare({
      config: {
        'default.replication.factor': 3,
        'offsets.topic.num.partitions': 3,
        'share.coordinator.state.topic.num.partitions': 3,
      },
    })
    const ports = await freePorts(3)
    await Promise.all(ports.map((port, index) => cluster.launch(index + 1, { 'http.port': port }).whenServing()))
    const url = `http://localhost:${ports[0]}/`
    await callConsole(url, 'createTopic', { topic: 'orders', partitions: 3 })
    await callConsole(url, 'createTopic', { topic: 'emails' })
    await write(
      cluster,
      'orders',
      [0, 1, 2].map((partition) => ({ partition, value: { order: partition } })),
    )
    await commit(cluster, ['billing'], 'orders', [1, 0, 0])
    const target = { bootstrapServers: cluster.bootstrapServers, topic: 'emails' }
    {
      await using queue = await openQueue(target)
      await queue.add({ to: 'anna' }, { id: 'welcome-anna' })
      await using _worker = await work({ ...target, group: 'mailers' }, (job) => job.reject('No such mailbox'))
      await expect.poll(() => queue.counts(), longWait).toMatchObject({ failed: 1 })
    }
    await cluster.untilInSync(['orders', 'emails', '__consumer_offsets', '__share_group_state'])
    await Promise.all([page.waitForResponse('**/api/consoles'), page.goto(`${url}#/cluster`)])
    await shows('Brokers up 3')

    await cluster.node(1).kill()
    await shows(
      /does not respond\. The other brokers have consoles too: node 2 at .* node 3 at .* Brokers up – .* Node 1 \S+ Unknown/,
    )
    await shows(/^(?!.* Up )/, table('Nodes'))
    await inspect('own-node-down')
    await link('Home').click()
    await page.getByRole('link', { name: `:${ports[1]}` }).click()
    await shows(/^Home Node 1 is down/)
    for (const [screen, text] of [
      ['home', /Brokers up 2 of 3 .* mailers emails 1 failed .* billing 2/],
      ['topics', /orders 3 out of sync .* 3 3 3 /],
      ['messages?topic=orders', /3 messages/],
      ['overview?topic=orders', /Messages 3 /],
      ['partitions?topic=orders', /Partition 2 Node [23] .*1: out of sync/],
      ['readers?topic=orders', /billing Empty orders .*2/],
      ['settings?topic=orders', /retention\.ms/],
      ['group?group=billing', /Lag 2 /],
      ['queues', /mailers emails 1 failed/],
      ['queue?group=mailers', /welcome-anna No such mailbox/],
      ['transactions', /No transaction is open/],
      ['cluster', /Brokers up 2 .* Node 1 \S+ Down/],
      ['clients', /The brokers and their consoles – 2, 3/],
    ] as const) {
      await page.goto(`http://localhost:${ports[1]}/#/${screen}`)
      await shows(text)
      await inspect(`one-down-${screen.split('?')[0]}`)
    }
    await cluster.node(3).kill()
    await link('Home').click()
    await shows(/^No majority/, page.getByRole('article').first())
  }, 300_000)

  test('a stalled disk and a failed log directory each get a card', async () => {
    {
      await using cluster = await startCluster({ nodes: 3, topics: [{ name: 'orders', partitions: 3 }] })
      await cluster.waitForInSync({ timeoutMs: longWait.timeout })
      const url = await cluster.console()
      const { nodeId } = await callConsole(url, 'status')
      const stalled = cluster.nodes.find(({ id }) => id !== nodeId && id !== cluster.controllerId)!
      await page.goto(url)
      await shows('The cluster is healthy')
      stalled.stallDisk()
      await cluster.produce(
        'orders',
        [0, 1, 2].map((partition) => ({ partition, value: 'waits for a sync' })),
      )
      await shows(
        new RegExp(`Node ${stalled.id}: A disk has stalled.* Check the node's disks`),
        page.getByRole('article'),
      )
      await inspect('stalled-disk')
      stalled.healDisk()
      await shows('The cluster is healthy')
    }
    await using folder = await temporaryFolder()
    const directories = ['a', 'b'].map((name) => join(folder.path, name))
    const [port] = await freePorts(1)
    const url = `http://localhost:${port}/`
    const config = { 'log.dirs': directories.join(), 'http.port': port! }
    await using cluster = await ClusterProcesses.start({ nodeCount: 1, config })
    await callConsole(url, 'createTopic', { topic: 'orders', partitions: 4 })
    await cluster.node(1).stop()
    await rename(directories[1]!, `${directories[1]}.away`)
    await writeFile(directories[1]!, 'not a directory')
    await cluster.launch(1).whenServing()
    await page.goto(url)
    await shows(/director.* affected topic/, page.getByRole('article'))
    await shows('Offline', table('Nodes'))
    await inspect('failed-directory')
  })

  test("a token changes an ACL with its subject's rights", async () => {
    await using folder = await temporaryFolder()
    const issuer = await createIssuer()
    await using broker = await startBroker({
      config: {
        ...loginSettings('SASL_PLAINTEXT', await issuer.writeKeys(folder.path)),
        listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:ops',
      },
    })
    onTestFinished(() => page.goto('about:blank').then(() => undefined))
    await page.goto(`${await broker.console()}#/acls`)
    await button('New ACL').click()
    await field('User').fill('anna')
    await field('Name').fill('orders')
    for (const [claims, result] of [
      [{ sub: 'ops', exp: 1 }, 'The token is invalid'],
      [{ sub: 'app' }, 'User:app needs Alter on the cluster'],
      [{ sub: 'ops' }, 'Added 1 ACL'],
    ] as const) {
      await page.getByLabel('Your password or token').fill(`${await issuer.token(claims)} `)
      await button('Add the ACL').click()
      await shows(result)
    }
    expect(await dialog().count()).toBe(0)
    await shows('User:anna Allow read orders', table('ACLs'))
  })
})
