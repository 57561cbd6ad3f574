/** The commands of the guides that take long or keep running, as typed. Those that keep running are also restarted. */
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { type Broker, startBroker, startCluster } from '../../src/index.ts'
import { openGuideShell } from '../support/manual/guide-shell.ts'
import { inlineCommand, readmeExample } from '../support/manual/readme.ts'
import { BrokerProcess } from '../support/processes/broker-process.ts'
import { freePorts } from '../support/processes/free-ports.ts'
import type { RunningProgram } from '../support/processes/programs.ts'

const timeout = 600_000
const patient = { timeout: 60_000, interval: 200 }

const shellOf = ({ bootstrapServers }: { readonly bootstrapServers: string }) =>
  openGuideShell({ KAFKA_BOOTSTRAP_SERVERS: bootstrapServers })

async function valuesOf(broker: Broker): Promise<(string | null | undefined)[]> {
  return (await broker.records('orders')).map(({ valueText }) => valueText)
}

async function interrupt(program: RunningProgram): Promise<void> {
  program.kill('SIGINT')
  const { exitCode, output } = await program.ended()
  expect([0, 130], output).toContain(exitCode)
}

test('sizing: a search finds a rate, and a second run is compared with a first', { timeout }, async () => {
  await using broker = await startBroker({ storage: 'temporary' })
  await using shell = await shellOf(broker)
  const measure = readmeExample('bench-measure', '').replace('kafka-1:9092', broker.bootstrapServers)
  await shell.run(measure.replace('rookery bench', '$& --duration 1s'))
  expect(await readFile(join(shell.path, 'bench.html'), 'utf8')).toContain('<svg')

  // This run replaces the page of the first.
  const compare = readmeExample('bench-compare', '').replaceAll('rookery bench', '$& --duration 1s --rate 100')
  expect(await shell.run(compare)).toMatch(/^fixed +before\.json /m)
  expect(await readFile(join(shell.path, 'bench.html'), 'utf8')).toContain('before.json')
  expect(await shell.run('rookery topics list')).not.toContain('rookery-bench')
})

test('sizing: a run loses nothing when a broker is killed, and its page shows the failover', { timeout }, async () => {
  await using cluster = await startCluster({ nodes: 3 })
  await using shell = await shellOf(cluster)
  const bench = shell.start(readmeExample('bench-failover', '').replace('2m', '10s').replace('\n', ' --json'))
  await bench.until(({ stderr }) => stderr.includes('warm-up'), 'the measurement begins', timeout)
  await cluster.nodes[2]!.kill()
  const { exitCode, stdout, output } = await bench.ended(timeout)
  expect(exitCode, output).toBe(0)
  const { records, leaderChanges } = JSON.parse(stdout)
  expect(records).toMatchObject({ lost: 0, duplicated: 0 })
  expect(leaderChanges).toContainEqual(expect.objectContaining({ broker: 3 }))
  expect(await readFile(join(shell.path, 'failover.html'), 'utf8')).toContain('<svg')
})

test('backup and move: a planned move, and the way back', { timeout }, async () => {
  await using source = await startBroker({ topics: ['orders'] })
  await using target = await startBroker()
  await using shell = await shellOf(target)
  const here = (command: string) => command.replace('old:9092', source.bootstrapServers)
  const follow = async (value: string) => {
    await source.produce('orders', { value })
    const mirror = shell.start(here(inlineCommand('rookery mirror run --from old:9092 --defaults')))
    await expect.poll(() => valuesOf(target), patient).toContain(value)
    return mirror
  }
  expect(await shell.run(here(inlineCommand('rookery mirror check --from old:9092')))).toContain('0 problems')
  await interrupt(await follow('tea'))
  const mirror = await follow('latte')
  const status = here(inlineCommand('rookery mirror status --from old:9092'))
  expect(await shell.run(status)).toMatch(/^orders +following /m)
  const application = shell.start(
    `rookery consume orders --group billing --from beginning -b ${source.bootstrapServers}`,
  )
  await application.until(({ stdout }) => stdout.includes('latte'), 'the application reads')
  const promotion = shell.start(here(inlineCommand('rookery mirror promote --from old:9092')))
  await promotion.until(({ stderr }) => stderr.includes('Waiting'), 'the promotion waits')
  await interrupt(application)
  expect(await promotion.ended()).toMatchObject({ exitCode: 0 })
  expect((await mirror.ended()).stderr).toContain('All topics are promoted')
  expect(await shell.run(status)).toMatch(/^orders +promoted /m)

  await target.produce('orders', { value: 'mocha' })
  expect(await shell.run('rookery consume orders --group billing --exit')).toMatch(/^mocha\n/)
  for (const _ of [1, 2]) await shell.run(here(inlineCommand('rookery mirror back --to old:9092')))
  for (const each of [source, target]) expect(await valuesOf(each)).toEqual(['tea', 'latte', 'mocha'])
  expect(await shell.run(here(inlineCommand('rookery mirror finish --from old:9092')))).toContain('is finished')
})

test('backup and move: a standby takes writes after its source is gone', { timeout }, async () => {
  await using source = await startBroker({ topics: ['orders'] })
  await using target = await startBroker()
  await using shell = await shellOf(target)
  await source.produce('orders', { value: 'tea' })
  shell.start(`rookery mirror run --from ${source.bootstrapServers}`)
  await expect.poll(() => valuesOf(target), patient).toEqual(['tea'])
  await source.stop()
  await shell.run(`${inlineCommand('rookery mirror promote --force')}\necho latte | rookery produce orders`)
  expect(await valuesOf(target)).toEqual(['tea', 'latte'])
})

test('backup and move: a backup that follows goes on after a restart', { timeout }, async () => {
  await using source = await startBroker({ topics: ['orders'] })
  await using shell = await shellOf(source)
  // test/interop/backup-s3.long.test.ts has a real bucket.
  const command = inlineCommand('rookery backup --to s3://bucket/prefix --follow --metrics 0.0.0.0:9405')
    .replace('s3://bucket/prefix', 'backups')
    .replace('0.0.0.0:9405', '127.0.0.1:0')
  for (const value of ['tea', 'latte']) {
    await source.produce('orders', { value })
    const backup = shell.start(command)
    await backup.until(({ stderr }) => stderr.includes('/metrics'), 'it serves its metrics')
    const url = /http:\S+/.exec(backup.stderr)![0]
    const metrics = async () => await (await fetch(url)).text()
    await expect.poll(metrics, patient).toMatch(/^rookery_backup_copied_bytes_total [1-9]/m)
    await interrupt(backup)
  }
  await using restored = await startBroker({ restore: join(shell.path, 'backups') })
  expect(await valuesOf(restored)).toEqual(['tea', 'latte'])
})

test('schemas: the registry of `rookery start` keeps its schemas over a restart', { timeout }, async () => {
  const [port] = await freePorts(1)
  await using shell = await openGuideShell({ SCHEMA_REGISTRY_URL: `http://localhost:${port}` })
  for (const subject of ['first', 'second']) {
    const broker = shell.start(`${inlineCommand('rookery start --schema-registry')} ${port} --port 0 --http-port 0`)
    await broker.until(({ stdout }) => stdout.includes('"serving"'), 'it serves')
    const add = `echo '"string"' | rookery schemas add ${subject} - --type avro`
    expect(await shell.run(`${add}\nrookery schemas list`)).toMatch(/^first$/m)
    await interrupt(broker)
  }
})

test('runbooks: a node keeps its topics when its metadata log moves', { timeout }, async () => {
  await using shell = await openGuideShell()
  const [folder, metadata] = [join(shell.path, 'data'), join(shell.path, 'metadata')]
  {
    await using node = await BrokerProcess.start({ folder })
    await shell.run(`echo tea | rookery produce orders -b ${node.bootstrapServers}`)
    await node.stop()
  }
  await shell.run(
    readmeExample('runbook-move-metadata', '')
      .replace(/^.*(systemctl|controller-login).*|sudo | -o rookery/gm, '') // this node has no unit, user or logins
      .replaceAll(' /metadata', ` ${metadata}`)
      .replaceAll('/var/lib/rookery/data', folder),
  )
  for (const _ of [1, 2]) {
    await using node = await BrokerProcess.start({ folder, config: { 'metadata.log.dir': metadata } })
    expect(await shell.run(`rookery consume orders --from beginning --exit -b ${node.bootstrapServers}`)).toMatch(
      /^tea$/m,
    )
    await node.stop()
  }
})

test('runbooks: an unclean election gives a partition a leader whose only in-sync replica is dead', {
  timeout,
}, async () => {
  await using cluster = await startCluster({ nodes: 3 })
  await using shell = await shellOf(cluster)
  const [follower, leader] = [cluster.nodes[1]!, cluster.nodes[0]!]
  await shell.run(
    'rookery kafka-topics --create --topic orders --replica-assignment 1:2 --config min.insync.replicas=1 --bootstrap-server $KAFKA_BOOTSTRAP_SERVERS',
  )
  await cluster.produce('orders', { value: 'tea' })
  await follower.stop()
  await cluster.produce('orders', { value: 'latte' })
  await leader.kill()
  await follower.start()
  await expect
    .poll(async () => (await shell.attempt('rookery cluster')).output, patient)
    .toMatch(/orders-0.*offline|offline.*orders-0/is)
  await shell.run(`${inlineCommand('rookery leaders elect --unclean')} --yes`)
  expect(await cluster.waitForLeader('orders', 0, { timeoutMs: 60_000 })).toBe(follower)
  expect(await cluster.records('orders')).toMatchObject([{ valueText: 'tea' }])
})
