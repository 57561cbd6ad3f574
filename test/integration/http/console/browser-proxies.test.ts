/** The browser uses names under `.test`: over plain HTTP it sends no Sec-Fetch-Site to them, as in a company's network. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { callConsole } from '../../../support/http/console.ts'
import { button, field, link, page, shows, signIn, useBrowser } from '../../../support/http/console-page.ts'
import { startNginx } from '../../../support/http/nginx.ts'
import { readmeExample } from '../../../support/manual/readme.ts'
import { ClusterProcesses } from '../../../support/processes/cluster-processes.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { describeWithPeer } from '../../../support/processes/peers.ts'
import { createAuthority } from '../../../support/security/certificates.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

const password = 'sesame'
let cluster: ClusterProcesses
let httpPorts: number[]

/** Balances connections as kube-proxy does. With affinity, a client's address stays with the node that it got first. */
async function serveBalancer(hasAffinity: boolean, turn: number): Promise<string> {
  const portsByClient = new Map<string | undefined, number>()
  const sockets = new Set<Socket>()
  let next = turn
  const server = createServer((socket) => {
    const port = portsByClient.get(socket.remoteAddress) ?? httpPorts[next++ % httpPorts.length]!
    if (hasAffinity) portsByClient.set(socket.remoteAddress, port)
    const peer = connect(port, '127.0.0.1')
    for (const each of [socket, peer]) sockets.add(each.on('error', () => socket.destroy()))
    socket.pipe(peer).pipe(socket)
  }).listen(0, '127.0.0.1')
  await once(server, 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return `http://rookery-console.test:${(server.address() as AddressInfo).port}/`
}

/** Signs in, creates a topic and writes to it, runs `meanwhile`, and signs out. */
async function visit(url: string, topic: string, meanwhile?: () => Promise<void>): Promise<void> {
  await page.goto(`${url}#/topics`)
  await signIn(password)
  await button('New topic').click()
  await field('Name').fill(topic)
  await button('Create').click()
  await link(topic).click()
  await button('New message').click()
  await field('Value').fill('hello')
  await button('Send').click()
  await shows('null hello')
  await meanwhile?.()
  await page.reload()
  await shows('null hello')
  await Promise.all([
    page.waitForResponse((each) => each.url().endsWith('signOut') && each.ok()),
    button('Sign out').click(),
  ])
  await page.reload()
  await shows(/^Sign in to Rookery Password/)
}

/** A page of another origin calls the console with the browser's cookies, and is even given the page's half of the session. */
async function expectNoUseFrom(otherUrl: string, url: string, topic: string): Promise<void> {
  const token = await page.evaluate<string>(`localStorage.getItem('rookery-session ' + location.pathname)`)
  const other = await page.context().newPage()
  await other.goto(otherUrl)
  const headers = { 'content-type': 'application/json', 'x-rookery-session': token }
  for (const name of ['deleteTopic', 'signOut']) {
    for (const options of [{ headers }, { mode: 'no-cors' }]) {
      const request = JSON.stringify({
        method: 'POST',
        credentials: 'include',
        body: JSON.stringify({ topic }),
        ...options,
      })
      expect(await other.evaluate(`fetch('${url}api/${name}', ${request}).then(({ ok }) => ok, () => false)`)).toBe(
        false,
      )
    }
  }
  await other.close()
}

describeWithPeer('chromium', 'the console of three nodes behind a balancer or a proxy', () => {
  useBrowser()
  beforeAll(async () => {
    cluster = await ClusterProcesses.prepare({ config: { 'http.password': password, 'http.host': '127.0.0.1' } })
    httpPorts = await freePorts(3)
    await Promise.all(httpPorts.map((port, index) => cluster.launch(index + 1, { 'http.port': port }).whenServing()))
  })
  afterAll(() => cluster?.[Symbol.asyncDispose]())

  test("a balancer with affinity, as the chart's Service is, keeps a visitor signed in", async () => {
    await visit(await serveBalancer(true, 1), 'balanced')
  })

  test('behind a balancer without affinity, the page names the cause', { tags: 'long' }, async () => {
    await page.goto(await serveBalancer(false, 0))
    await page.getByLabel('Password').fill(password)
    await page.keyboard.press('Enter')
    await shows('make sure that a load balancer keeps you with one node')
  })

  describeWithPeer('nginx', 'nginx', (nginx) => {
    test.each(['http', 'https'])(
      "the manual's lines work with %s, and no other site can use the session",
      async (scheme) => {
        await using folder = await temporaryFolder()
        const [port, otherPort] = await freePorts(2)
        const { certificateFile, keyFile } = createAuthority(folder.path, 'ca').issue('proxy', {
          names: 'DNS:kafka.test',
        })
        const listen = (own?: number) => `listen 127.0.0.1:${own} ${scheme === 'https' ? 'ssl' : ''};`
        await startNginx(
          nginx,
          folder.path,
          `ssl_certificate ${certificateFile}; ssl_certificate_key ${keyFile};
        upstream nodes { ip_hash; ${httpPorts.map((each) => `server 127.0.0.1:${each};`).join(' ')} }
        server { ${listen(port)} ${readmeExample('console-nginx', '').replace('127.0.0.1:9644', 'nodes')} }
        server { ${listen(otherPort)} return 200 'Another site'; }`,
        )
        const url = `${scheme}://kafka.test:${port}/kafka/`
        await visit(url, scheme, async () => {
          const cookies = await page.context().cookies(`${url}api/status`)
          expect(cookies).toMatchObject([{ path: '/kafka/api', httpOnly: true, secure: scheme === 'https' }])
          for (const host of ['kafka.test', 'other.test'])
            await expectNoUseFrom(`${scheme}://${host}:${otherPort}/`, url, scheme)
        })
      },
    )

    test('with proxy_pass alone, the page names Origin and Host, and a sign-in is refused', async () => {
      await using folder = await temporaryFolder()
      const [port] = await freePorts(1)
      const node = `127.0.0.1:${httpPorts[0]}`
      await startNginx(
        nginx,
        folder.path,
        `server { listen 127.0.0.1:${port}; location / { proxy_pass http://${node}; } }`,
      )
      const origin = `http://kafka.test:${port}`
      await page.goto(origin)
      await shows(`Host is ${node}, but Origin is ${origin}. Cross-site requests are rejected, so a proxy must pass on`)
      for (const name of ['signIn', 'signOut']) {
        await expect(callConsole(`http://${node}/`, name as never, { password }, { origin })).rejects.toThrow(
          '403 Host is',
        )
      }
    })
  })
})
