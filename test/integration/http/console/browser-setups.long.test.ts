import { expect, test } from 'vitest'
import { startBroker } from '../../../../src/index.ts'
import {
  button,
  dialog,
  field,
  link,
  page,
  shows,
  signIn,
  table,
  useBrowser,
} from '../../../support/http/console-page.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { createAuthority } from '../../../support/security/certificates.ts'
import { tiered } from '../../../support/storage/tiered-topics.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

describeWithPeer('chromium', 'the console in a browser, on clusters with TLS or tiered storage', () => {
  useBrowser()

  test('on three nodes that require certificates, it reads and writes on all, and leaves ACLs to the command', async () => {
    await using folder = await temporaryFolder()
    const authority = createAuthority(folder.path, 'ca')
    await using cluster = await ClusterProcesses.prepare({
      config: {
        'listener.security.protocol.map': 'PLAINTEXT:SSL,CONTROLLER:SSL',
        'ssl.keystore.type': 'PEM',
        'ssl.keystore.location': authority.issue('node').keyStoreFile,
        'ssl.truststore.type': 'PEM',
        'ssl.truststore.location': authority.file,
        'ssl.client.auth': 'required',
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'super.users': 'User:CN=node',
        'http.password': 'sesame',
      },
    })
    const ports = await freePorts(3)
    for (const [index, port] of ports.entries()) cluster.launch(index + 1, { 'http.port': port })
    const isReady = (port: number) =>
      fetch(`http://localhost:${port}/readyz`).then(
        ({ ok }) => ok,
        () => false,
      )
    await expect.poll(() => Promise.all(ports.map(isReady)), { timeout: 60_000 }).toEqual([true, true, true])
    await page.goto(`http://localhost:${ports[0]}/`)
    await signIn('sesame')
    await shows(/The cluster is healthy .* Brokers up 3 of 3/)
    await link('Topics').click()
    await button('New topic').click()
    for (const [name, text] of Object.entries({ Name: 'orders', Partitions: '3', Replicas: '3' }))
      await field(name).fill(text)
    await button('Create').click()
    await link('orders').click()
    for (const partition of [0, 1, 2]) {
      await button('New message').click()
      await field('Partition').fill(`${partition}`)
      await field('Value').fill(`for ${partition}`)
      await button('Send').click()
      await shows(`for ${partition}`, table('Messages'))
    }
    await page.goto(`http://localhost:${ports[0]}/#/acls`)
    await button('New ACL').click()
    await field('User').fill('CN=anna,OU=shop')
    await field('Name').fill('orders')
    await shows('Allow User:CN=anna,OU=shop read on topic orders', dialog())
    await button('Add the ACL').click()
    await shows(/requires client certificates, and the console cannot check yours\. Use rookery acls/, dialog())
    await page.goto('about:blank')
  })

  test('a tiered topic shows both sizes, and its messages in the store are searched and opened', async () => {
    await using folder = await temporaryFolder()
    await using broker = await startBroker({
      tieredStorage: folder.path,
      topics: [{ name: 'orders', configs: tiered }],
    })
    await broker.produce(
      'orders',
      Array.from({ length: 120 }, (_, n) => ({ value: `old ${n}.` })),
    )
    await broker.tier('orders')
    await broker.produce('orders', [{ value: 'new' }])
    const url = await broker.console()
    await page.goto(`${url}#/overview?topic=orders`)
    await shows(/Messages 121 Local size \d+ B Remote size [\d.]+ KiB/)
    await page.goto(`${url}#/messages?topic=orders&text=old`)
    await shows(/50 messages.* Searched 51 of 121 offsets, back to/)
    await field('Text').fill('old 7.')
    await button('Search').click()
    await shows('1 message, newest first · searched all 121 offsets')
    await button('Offset 7 of partition 0').click()
    await shows(/Value .* old 7\./, dialog())
  })
})
