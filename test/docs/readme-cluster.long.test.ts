import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { until } from '../support/condition.ts'
import { openGuideShell } from '../support/manual/guide-shell.ts'
import { inlineCommand, readmeExample } from '../support/manual/readme.ts'
import { portsOfNodes } from '../support/processes/cluster-processes.ts'
import { freePortRange } from '../support/processes/free-ports.ts'
import { describeWithPeer } from '../support/processes/peers.ts'

const address = 'localhost:9092'

test("the manual's three machines form a quorum, and the runbook adds a broker to them", async () => {
  await using example = await prepare([])
  const { run, log } = example
  const ports = await portsOfNodes(4)
  const here = (text: string) =>
    text.replace(/rookery-(\d):(\d+)/g, (_address, id, port) => {
      const { client, controller } = ports[id - 1]!
      return `127.0.0.1:${port === '9092' ? client : controller}`
    })
  const settingsOf = (id: number) =>
    readmeExample('file=node.properties', '')
      .replace('node.id=1', `node.id=${id}`)
      .replaceAll('//rookery-1', `//rookery-${id}`)
      .replace('/var/lib/rookery', `data-${id}`)
  const launch = async (id: number, settings: string) => {
    // The nodes keep the standard error open.
    const start = `rookery start --config ${id}.properties > node-${id}.log & echo $! >> pids`
    await run(`exec 2> errors\necho '${here(settings)}' > ${id}.properties\n${start}`)
  }
  for (const id of [1, 2, 3]) await launch(id, settingsOf(id))
  for (const id of [1, 2, 3]) {
    await until(async () => (await log(`node-${id}`)).includes('node started'), `node ${id}`)
  }
  const status = await run(here(readmeExample('quorum', '')))
  expect(status.exitCode, status.output).toBe(0)
  expect(status.stdout).toMatch(/^Leader [123] in epoch \d+; \d of 3 voters have all \d+ entries$/m)

  const changed = readmeExample('runbook-broker', '')
  const kept = settingsOf(4)
    .split('\n')
    .filter((line) => !`\n${changed}`.includes(`\n${line.split('=')[0]}=`))
  await launch(4, [...kept, changed].join('\n'))
  await until(async () => (await log('node-4')).includes('node started'), 'node 4')
})

test('a separate controller and broker restart, and a second controller gets a vote and loses it', async () => {
  await using example = await prepare(['controller-1.properties', 'broker-11.properties'])
  const { run, here, log, stop } = example
  const launch = async (lines: string) => {
    const launched = await run(`exec 2> errors\n${here(lines)}\njobs -p >> pids`)
    expect(launched.exitCode, launched.output).toBe(0)
    await until(async () => (await log('broker-11')).includes('node started'), 'the broker')
  }
  await launch(readmeExample('roles', ''))
  await stop()
  await launch(readmeExample('roles', '') + readmeExample('second', ''))
  await until(async () => (await log('controller-2')).includes('controller registered'), 'the second controller')
  const added = await run(here(readmeExample('vote', '')))
  expect(added.exitCode, added.output).toBe(0)
  expect(added.stdout).toContain('Voter 2 added')
  const removed = await run(here(`${inlineCommand('rookery quorum remove-voter 2')} -b 127.0.0.1:9092`))
  expect(removed.stdout, removed.output).toContain('Voter 2 removed')
})

describeWithPeer('openssl', 'the page about security', () => {
  test.each([
    ['login.properties', readmeExample('login-start', address), ''],
    ['secure.properties', readmeExample('secure-start', address), readmeExample('secure-client', address)],
  ])('has a setup that works, also after a restart: %s', { timeout: 300_000 }, async (setup, script, client) => {
    await using example = await prepare([setup, 'admin.properties'])
    const { run, here, log, stop } = example
    const launch = async (lines: string) => {
      const launched = await run(
        `exec 2> errors\n${here(lines.replace('--nodes 3', '$& --port 9092'))}\njobs -p >> pids`,
      )
      expect(launched.exitCode, launched.output).toBe(0)
      await until(async () => (await log('rookery')).includes('"serving"'), 'the nodes serve')
    }
    await launch(script)
    const use = readmeExample('login-use', address)
    const used = await run(client + use)
    expect(used.exitCode, used.output).toBe(0)
    expect(used.output).toContain('1 record written to orders')
    expect(used.output).toContain('On group billing this user may read')
    expect((await run(here(`rookery topics list -b ${address}`))).output).toMatch(/requires a login|speaks TLS/)
    expect(await log('rookery')).not.toContain('check this setting')

    await stop()
    await launch(/^rookery start .*/m.exec(script)![0])
    const again = await run(use)
    expect(again.exitCode, again.output).toBe(0)
  })
})

/** The README's files in a folder, with other ports, and the command rookery; ends what was started when it is disposed of. */
async function prepare(files: readonly string[]) {
  const shell = await openGuideShell()
  // 9092 to 9097 for `--nodes 3`, then the controllers' 9191 and 9192.
  const first = await freePortRange(8)
  const here = (text: string) =>
    text.replace(/\b(?:909[2-7]|919[12])\b/g, (port) => `${first + Number(port) - (port < '9191' ? 9092 : 9185)}`)
  for (const file of files) await writeFile(join(shell.path, file), here(readmeExample(`file=${file}`, address)))
  // The shell that started the nodes is gone, so this one cannot wait for them.
  const stop = () =>
    shell.attempt(
      'for pid in $(cat pids); do kill $pid || true; while kill -0 $pid 2>&1; do sleep 0.05; done; done; rm -f pids *.log',
    )
  return {
    run: shell.attempt,
    here,
    stop,
    log: async (node: string) => await readFile(join(shell.path, `${node}.log`), 'utf8').catch(() => ''),
    async [Symbol.asyncDispose]() {
      await stop()
      await shell[Symbol.asyncDispose]()
    },
  }
}
