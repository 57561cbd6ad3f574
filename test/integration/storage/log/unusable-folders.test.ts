import { mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { raftStorageOnDisk } from '../../../../src/broker/node/index.ts'
import { parseConfig } from '../../../../src/foundation/config/index.ts'
import { createRealPlatform } from '../../../../src/foundation/platform/index.ts'
import { silentLogger } from '../../../../src/foundation/telemetry/index.ts'
import { startNode } from '../../../support/in-process/start-node.ts'
import { BrokerProcess } from '../../../support/processes/broker-process.ts'
import { freePorts } from '../../../support/processes/free-ports.ts'
import { temporaryFolder } from '../../../support/temporary-folder.ts'

type Texts = Readonly<Record<string, string>>

/** Starts a node on the folders and stops it. */
async function run(folders: readonly string[], settings: Texts = {}): Promise<void> {
  const overrides = { 'log.dirs': folders.join(), listeners: 'PLAINTEXT://127.0.0.1:0', ...settings }
  const node = await startNode({
    config: parseConfig({ overrides }),
    platform: createRealPlatform(),
    logger: silentLogger,
    openRaftStorage: raftStorageOnDisk,
  })
  await node.stop()
}

async function clusterSettings(): Promise<Texts> {
  const ports = await freePorts(3)
  return {
    'node.id': '1',
    listeners: `PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:${ports[0]}`,
    'controller.listener.names': 'CONTROLLER',
    'controller.quorum.voters': ports.map((port, i) => `${i + 1}@127.0.0.1:${port}`).join(),
  }
}

async function put(folder: string, files: Texts): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(folder, name)), { recursive: true })
    await writeFile(join(folder, name), text)
  }
}

/** Each file and folder with the time of its last change. */
async function listing(folder: string): Promise<string[]> {
  const names = (await readdir(folder, { recursive: true })).sort()
  return await Promise.all(names.map(async (name) => `${name} ${(await stat(join(folder, name))).mtimeMs}`))
}

const id = 'MkU3OEVBNTcwNTJENDM2Qg'
const header = `#\n#Mon Mar 03 10:00:00 UTC 2025\ncluster.id=${id}\n`
const formatted = {
  'meta.properties': `${header}directory.id=${id}\nnode.id=1\nversion=1\n`,
  'bootstrap.checkpoint': '',
}
const partition = {
  'orders-0/partition.metadata': `version: 0\ntopic_id: ${id}`,
  'orders-0/00000000000000000000.log': '',
}

describe.each([
  ['a KRaft controller', { ...formatted, '__cluster_metadata-0/00000000000000000000.log': '' }, 'Apache Kafka'],
  ['a KRaft broker', { ...formatted, ...partition }, 'Apache Kafka'],
  ['Kafka 3.6', { 'meta.properties': `${header}node.id=1\nversion=1\n` }, 'Apache Kafka'],
  ['Kafka with ZooKeeper', { 'meta.properties': `${header}broker.id=1\nversion=0\n` }, 'Apache Kafka'],
  ['Kafka without its meta.properties', partition, 'Apache Kafka'],
  ['a later version', { 'meta.properties': 'version=3\n' }, 'meta.properties was made by a newer version'],
])('the folder of %s is refused, and nothing is written', (_, files, message) => {
  test.each(['alone', 'as the second of log.dirs', 'in a cluster'])('%s', async (how) => {
    await using parent = await temporaryFolder()
    const folder = join(parent.path, 'data')
    await put(folder, files)
    const before = await listing(parent.path)
    const folders = how === 'alone' ? [folder] : [join(parent.path, 'new'), folder]
    await expect(run(folders, how === 'in a cluster' ? await clusterSettings() : {})).rejects.toThrow(message)
    expect(await listing(parent.path)).toEqual(before)
  })
})

test('a folder that kafka-storage formatted, and Kafka never used, is taken', async () => {
  await using folder = await temporaryFolder()
  await put(folder.path, formatted)
  await run([folder.path])
  await expect(run([folder.path])).resolves.toBeUndefined()
})

test.each(['recovery-point-offset-checkpoint', 'log-move-checkpoint'])('a newer %s ends the start', async (name) => {
  await using parent = await temporaryFolder()
  await put(parent.path, { [`b/${name}`]: '2\n0\n' })
  const folders = [join(parent.path, 'a'), join(parent.path, 'b')]
  await expect(run(folders)).rejects.toThrow(`${name} was made by a newer version`)
})

test.each(['file', 'file/data'])('log.dirs=%s names the file that is in the way', async (name) => {
  await using parent = await temporaryFolder()
  await put(parent.path, { file: '' })
  await expect(run([join(parent.path, name)])).rejects.toThrow(
    `${join(parent.path, 'file')} is not a directory: it is a file`,
  )
})

test('a node of another container is refused before it touches anything', async () => {
  await using parent = await temporaryFolder()
  const [a, b] = [join(parent.path, 'a'), join(parent.path, 'b')]
  await using first = await BrokerProcess.start({ folder: `${a},${b}` })
  first.program.kill('SIGSTOP')
  for (const folder of [b, a]) {
    // In another PID namespace the holder's process doesn't exist.
    const holder = JSON.parse(await readFile(join(folder, '.lock'), 'utf8'))
    await put(folder, { '.lock': JSON.stringify({ ...holder, pid: 2 ** 22 + 1 }) })
    const data = async () => (await listing(folder)).filter((name) => !/^(\.rookery-lock|__cluster)/.test(name))
    const before = await data()
    await expect(run([folder])).rejects.toThrow(`Directory ${folder} is in use by another process`)
    await expect(run([folder], await clusterSettings())).rejects.toThrow('is in use')
    expect(await data()).toEqual(before)
  }
})

test('a start that fails leaves a clean-shutdown mark only if it found one', async () => {
  await using parent = await temporaryFolder()
  const [clean, unclean] = [join(parent.path, 'a'), join(parent.path, 'b')]
  const markOf = (folder: string) => readFile(join(folder, '.kafka_cleanshutdown'), 'utf8').catch(() => 'none')
  await run([clean])
  const mark = await markOf(clean)
  await put(clean, { '__cluster_metadata-0/quorum-state': 'damaged' })
  await expect(run([clean, unclean])).rejects.toThrow('quorum-state')
  expect([await markOf(clean), await markOf(unclean)]).toEqual([mark, 'none'])
})

test('a system without a LevelDB binary gets one sentence', async () => {
  await using folder = await temporaryFolder()
  // Level's loader picks its binary by this variable.
  const nodeOptions = ['--import', `data:text/javascript,process.env.npm_config_arch='riscv64'`]
  await using broker = new BrokerProcess({ folder: folder.path, nodeOptions })
  const { exitCode, stderr } = await broker.program.ended()
  expect(stderr).toMatch(/^rookery: LevelDB cannot be loaded on .*Alpine on ARM.*\n$/)
  expect(exitCode).toBe(1)
})
